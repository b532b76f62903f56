package keys

import (
	"bytes"
	"context"
	"encoding/base64"
	"slices"
)

// rootKeyMark starts a version of the proof secret that has Vault's encrypted root key, in base64.
const rootKeyMark = "root-key "

// SaveRootKey keeps a value of the entry in which Vault stores its root key. A rekey overwrites that entry before the
// keyring, so a rekey that stops there can be repaired only with the previous value. It is encrypted with the unseal
// keys, and every snapshot contains it too.
func (r *Ring) SaveRootKey(ctx context.Context, entry []byte) error {
	saved, _ := r.SavedRootKeys(ctx) // at worst, it is saved twice
	if slices.ContainsFunc(saved, func(other []byte) bool { return bytes.Equal(entry, other) }) {
		return nil
	}
	err := r.AddShares(ctx, nil) // its mark proves that the next version is ours
	if err != nil {
		return err
	}
	_, err = r.write(ctx, r.ProofID(), base64.StdEncoding.AppendEncode([]byte(rootKeyMark), entry))
	return err
}

// SavedRootKeys returns the values of [Ring.SaveRootKey], newest first. After an error, some may be missing.
func (r *Ring) SavedRootKeys(ctx context.Context) (entries [][]byte, err error) {
	versions, err := r.enabledVersions(ctx, r.ProofID())
	for _, version := range versions {
		encoded, marked := bytes.CutPrefix(version.Payload, []byte(rootKeyMark))
		entry, invalid := base64.StdEncoding.AppendDecode(nil, encoded)
		if marked && invalid == nil {
			entries = append(entries, entry)
		}
	}
	return entries, err
}
