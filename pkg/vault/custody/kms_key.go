package custody

import (
	"fmt"
	"regexp"
)

// KMSHost is the host name of Cloud KMS.
const KMSHost = "cloudkms.googleapis.com"

// KMSKey identifies a Cloud KMS key. The zero value is no key.
type KMSKey struct{ Project, Location, Ring, Name string }

var kmsKeyName = regexp.MustCompile(
	`^projects/([a-z0-9][a-z0-9.:-]{0,99})/locations/([a-z0-9-]{1,63})/keyRings/([\w-]{1,63})/cryptoKeys/([\w-]{1,63})$`)

// ParseKMSKey parses the resource name of a key.
func ParseKMSKey(name string) (KMSKey, error) {
	parts := kmsKeyName.FindStringSubmatch(name)
	if parts == nil {
		return KMSKey{}, fmt.Errorf("%.200q is not the name of a Cloud KMS key: use "+
			"projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY, without a version", name)
	}
	return KMSKey{Project: parts[1], Location: parts[2], Ring: parts[3], Name: parts[4]}, nil
}

// String returns the resource name.
func (k KMSKey) String() string {
	return fmt.Sprintf("projects/%s/locations/%s/keyRings/%s/cryptoKeys/%s", k.Project, k.Location, k.Ring, k.Name)
}

// SealStanza returns the part of Vault's configuration that seals with the key.
func (k KMSKey) SealStanza() string {
	return fmt.Sprintf(`seal "gcpckms" {
  project    = %q
  region     = %q
  key_ring   = %q
  crypto_key = %q
}
`, k.Project, k.Location, k.Ring, k.Name)
}
