// Package maintenance determines whether a release of Vault or OpenBao still gets security fixes. It contacts no host.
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
	// Note is set if the fixes are in a later minor version of the same line, or if the table is too old to decide.
	Note string
}

// Of returns the advice for a Vault. There is none for an unknown product or version.
func Of(traits target.Traits, now time.Time) Advice {
	v, err := version.ParseGeneric(traits.Version)
	if err != nil || traits.Product != target.ProductVault && traits.Product != target.ProductOpenBao {
		return Advice{}
	}
	name, releases, source := "Vault", vaultReleases, "https://endoflife.date/hashicorp-vault"
	if traits.Product == target.ProductOpenBao {
		name, releases, source = "OpenBao", openBaoReleases, "https://endoflife.date/openbao"
	}
	minor, asOf := version.MajorMinor(v.Major(), v.Minor()), retrieved.Format(time.DateOnly)
	// A version that is older than the table ended no later than its first row.
	if i := slices.IndexFunc(releases, func(r release) bool { return version.MustParseGeneric(r.last).AtLeast(minor) }); i >= 0 {
		r := releases[i]
		// A mirror's tag may omit the edition, but only Enterprise has the later patches.
		enterprise := traits.Product == target.ProductVault &&
			(target.IsEnterprise(traits.Version) || version.MustParseGeneric(r.last).LessThan(v))
		switch {
		case r.continued:
			return Advice{Note: fmt.Sprintf("%s %s lacks the security fixes since %s, which are only in later %d.x releases",
				name, minor, r.ended, v.Major())}
		case !enterprise:
			return Advice{Warning: fmt.Sprintf("%s %s no longer gets security fixes, because the maintenance of %s ended by %s: upgrade to the newest release (see %s)",
				name, v, minor, r.ended, source)}
		case !r.enterprise:
			return Advice{Warning: fmt.Sprintf("Vault Enterprise %s no longer gets security fixes as of %s, unless your support contract extends them: upgrade to a maintained release (see %s)",
				v, asOf, source)}
		}
	}
	if now.Sub(retrieved) > staleAfter {
		return Advice{Note: fmt.Sprintf("The list of unmaintained releases is from %s: update vaultproof, or look up %s %s at %s", asOf, name, minor, source)}
	}
	return Advice{}
}
