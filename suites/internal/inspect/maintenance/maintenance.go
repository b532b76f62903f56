// Package maintenance determines whether a release of Vault or OpenBao lacks security fixes. It contacts no host.
package maintenance

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// CheckID is the check that reports the warning.
const CheckID = "OPS-22"

// staleAfter is the longest usual time between two minor versions.
const staleAfter = 183 * 24 * time.Hour

// Advice is what to report about a release. At most one field is set, and neither affects a verdict.
type Advice struct {
	// Warning is set if the release line no longer gets security fixes.
	Warning string
	// Note is set if the fixes are in a later release of the same line, or if the table is too old to decide.
	Note string
}

// Of returns the advice for a Vault. There is none for an unknown product or version.
func Of(traits target.Traits, now time.Time) Advice {
	v, err := version.ParseGeneric(traits.Version)
	if err != nil || traits.Product != target.ProductVault && traits.Product != target.ProductOpenBao {
		return Advice{}
	}
	name, releases, source := "Vault", vaultReleases, "https://endoflife.date/hashicorp-vault"
	patches := vaultSecurityPatches
	if traits.Product == target.ProductOpenBao {
		name, releases, source = "OpenBao", openBaoReleases, "https://endoflife.date/openbao"
		patches = openBaoSecurityPatches
	}
	minor, asOf := version.MajorMinor(v.Major(), v.Minor()), retrieved.Format(time.DateOnly)
	// A version that is older than the table ended no later than its first row.
	if i := slices.IndexFunc(releases, func(r release) bool { return version.MustParseGeneric(r.last).AtLeast(minor) }); i >= 0 {
		r := releases[i]
		// A mirror's tag may omit the edition, but only Enterprise has the later patches.
		laterPatch := version.MustParseGeneric(r.last).LessThan(v)
		enterprise := traits.Product == target.ProductVault && (target.IsEnterprise(traits.Version) || laterPatch)
		switch {
		case r.continued && laterPatch:
			// The table does not know this patch, so it may have the fixes.
		case r.continued:
			return Advice{Note: fmt.Sprintf(
				"%s %s lacks the security fixes since %s, which are only in later %d.x releases: upgrade to %s or later",
				name, minor, r.ended, v.Major(), patches[len(patches)-1])}
		case !enterprise:
			return Advice{Warning: fmt.Sprintf("%s %s no longer gets security fixes, because the maintenance of %s ended by %s: upgrade to the newest release (see %s)",
				name, v, minor, r.ended, source)}
		case !r.enterprise:
			return Advice{Warning: fmt.Sprintf("Vault Enterprise %s no longer gets security fixes as of %s, unless your support contract extends them: upgrade to a maintained release (see %s)",
				v, asOf, source)}
		case r.unfixedSince != "":
			return Advice{Note: fmt.Sprintf("Vault Enterprise %s lacks the security fixes of %s, which no %s release lists as of %s: upgrade to %[2]s or later",
				v, r.unfixedSince, minor, asOf)}
		}
	}
	if patch := missingPatch(v, patches); patch != "" {
		return Advice{Note: fmt.Sprintf("%s %s lacks the security fixes of %s: upgrade to the newest %s release",
			name, v, patch, minor)}
	}
	if now.Sub(retrieved) > staleAfter {
		return Advice{Note: fmt.Sprintf("The list of unmaintained releases is from %s: update vaultproof, or look up %s %s at %s", asOf, name, minor, source)}
	}
	return Advice{}
}

// missingPatch returns the security patch of v's minor version if v is older than it, and otherwise an empty string.
func missingPatch(v *version.Version, patches []string) string {
	if len(v.Components()) < 3 {
		return "" // a tag such as 2.2 follows the newest patch
	}
	for _, patch := range patches {
		fixed := version.MustParseGeneric(patch)
		if fixed.Major() == v.Major() && fixed.Minor() == v.Minor() && v.LessThan(fixed) {
			return patch
		}
	}
	return ""
}
