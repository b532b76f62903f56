package snapshot

import (
	"errors"
	"io"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// versionPrefix precedes each version of Vault that has been active with the data. Storage keys are not encrypted.
const versionPrefix = "core/versions/"

// VaultVersion returns the newest version of Vault that has used the data of an archive, or nil if none is recorded.
func VaultVersion(archive io.ReaderAt) (newest *version.Version, err error) {
	done := errors.New("past the versions")
	err = Entries(archive, func(e Entry) error {
		name, isVersion := strings.CutPrefix(e.Key(), versionPrefix)
		if !isVersion && name > versionPrefix {
			return done
		}
		v, invalid := version.ParseGeneric(name)
		if isVersion && invalid == nil && (newest == nil || newest.LessThan(v)) {
			newest = v
		}
		return nil
	})
	if errors.Is(err, done) {
		err = nil
	}
	return newest, err
}
