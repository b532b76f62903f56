package evidence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// payloadType is the DSSE payload type of an in-toto statement.
const payloadType = "application/vnd.in-toto+json"

// ErrPath means that the path of the evidence cannot be used.
var ErrPath = errors.New("specify another path")

// Prepare removes an earlier run's evidence at path, so that it is not mistaken for the result of a run that writes
// none. If the file is not evidence, Prepare keeps it and returns an error.
func Prepare(path string) error {
	if at, err := os.Stat(filepath.Dir(path)); err != nil || !at.IsDir() {
		return fmt.Errorf("the directory for evidence file %s does not exist: create it, or %w", path, ErrPath)
	}
	text, err := bounded.ReadFile(path, largestEvidence)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var old file
	if err != nil || len(text) > 0 && (json.Unmarshal(text, &old) != nil || old.Statement == "" && old.envelope().PayloadType != payloadType) {
		return fmt.Errorf("refusing to overwrite %s, which is not an evidence file: %w", path, ErrPath)
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("removing the evidence of an earlier run: %w", err)
	}
	return nil
}

// Write writes the signed results of a run that has a verdict to path. If signer is nil, it writes the unsigned
// statement for another tool to sign.
func Write(ctx context.Context, path string, signer dsse.Signer, r *report.Report) error {
	text, err := Statement(r)
	if err == nil && signer != nil {
		text, err = sign(ctx, signer, text)
	}
	if err == nil {
		err = atomicfile.Publish(path, func(w io.Writer) error { _, err := w.Write(append(text, '\n')); return err })
	}
	if err != nil {
		return fmt.Errorf("writing the evidence %s: %w", path, err)
	}
	return nil
}

func sign(ctx context.Context, signer dsse.Signer, statement []byte) ([]byte, error) {
	signing, err := dsse.NewEnvelopeSigner(signer)
	if err != nil {
		return nil, fmt.Errorf("creating the signer: %w", err)
	}
	envelope, err := signing.SignPayload(ctx, payloadType, statement)
	if err != nil {
		return nil, fmt.Errorf("signing: %w", err)
	}
	return json.Marshal(envelope)
}
