// Package vaultversion compares versions of Vault, and finds the image of a version.
package vaultversion

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// IsVersion reports whether a text, such as the tag of an image, is a version.
func IsVersion(text string) bool {
	_, err := version.ParseGeneric(text)
	return err == nil
}

// IsOlder reports whether a is an older version than b. It is false if either is not a version, as in a custom build.
func IsOlder(a, b string) bool {
	versions, err := ParseAll(a, b)
	return err == nil && versions[0].LessThan(versions[1])
}

// NotOlder rejects a downgrade, because Vault does not support the data of a newer version.
func NotOlder(from, to string) error {
	if IsOlder(to, from) {
		return fmt.Errorf("%s is older than this Vault (%s): to roll back, restore a snapshot taken before the upgrade", to, from)
	}
	return nil
}

// NamesImage reports whether --to is an image rather than a version. Its own tag need not be Vault's version.
func NamesImage(to string) bool { return strings.ContainsAny(to, "/:@") }

var (
	// plain matches a version without a suffix.
	plain = regexp.MustCompile(`^v?[0-9.]+$`)
	// edition matches the edition suffix of a HashiCorp image tag, such as 1.21.2-ent or 1.21.2-ubi.
	edition = regexp.MustCompile(`([-.](ent|ubi|hsm|fips)[0-9]*)+$`)
)

// ImageFor returns to if it is an image. Otherwise, it returns the current image with the tag for version to.
func ImageFor(present, to string) (string, error) {
	image := to
	switch {
	case to == "":
		return "", errors.New("--to is required: specify a version, such as --to 2.0.4, or an image")
	case NamesImage(to):
	case present == "":
		return "", errors.New("cannot determine this Vault's image: specify a full image reference with --to")
	default:
		own, tag := kube.SplitTag(present)
		if !strings.HasPrefix(tag, "v") { // official tags have no v prefix
			to = strings.TrimPrefix(to, "v")
		}
		if plain.MatchString(to) {
			to += edition.FindString(tag)
		}
		image = own + ":" + to
	}
	if _, err := name.ParseReference(image); err != nil {
		return "", fmt.Errorf("invalid --to %q: specify a version such as 2.0.4, or a full image reference such as hashicorp/vault:2.0.4", to)
	}
	return image, nil
}

// ParseAll fails unless every release is a version.
func ParseAll(releases ...string) ([]*version.Version, error) {
	parsed := make([]*version.Version, 0, len(releases))
	for _, r := range releases {
		v, err := version.ParseGeneric(r)
		if err != nil {
			return nil, fmt.Errorf("%q is no release of Vault: %w", r, err)
		}
		parsed = append(parsed, v)
	}
	return parsed, nil
}

// Has reports whether release is at or after the entry for its release line in releases. If its line has no entry,
// it must be newer than all entries.
func Has(release *version.Version, releases []string) bool {
	firsts, err := ParseAll(releases...)
	if err != nil || len(firsts) == 0 {
		return false
	}
	newest := firsts[0]
	for _, first := range firsts {
		if first.Major() == release.Major() && first.Minor() == release.Minor() {
			return release.AtLeast(first)
		}
		if newest.LessThan(first) {
			newest = first
		}
	}
	return release.AtLeast(newest)
}
