package upgrade

import (
	"fmt"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The built-in changes cover upgrades between these release lines of Vault.
var (
	oldestListed = version.MajorMinor(1, 16)
	newestListed = version.MajorMinor(2, 2)
)

// unlistedID is the check that is inconclusive for an upgrade that the built-in changes do not cover.
const unlistedID = "unlisted-changes"

var unlistedCheck = Change{ID: unlistedID, Title: "the list of changes covers this product and these versions", Effect: EffectClients}

// involvesOpenBao reports whether the built-in changes, which have Vault's version numbers, do not apply.
func (r *Result) involvesOpenBao() bool {
	return r.Product == target.ProductOpenBao || r.ToProduct == target.ProductOpenBao
}

// blindSpot explains why the built-in changes do not cover an upgrade; it is empty if they do. A test pod that works
// does not close the gap, because it has neither the data nor the clients of this Vault.
func (r *Result) blindSpot(from, to *version.Version) string {
	reason := r.uncovered(from, to)
	if reason == "" {
		return ""
	}
	return reason + "; review the release notes and test the upgrade on a copy, then list " + unlistedID + " in the --accepted file"
}

// uncovered names the product or the version that the built-in changes do not cover; it is empty if there is none.
func (r *Result) uncovered(from, to *version.Version) string {
	switch {
	case r.Product == r.ToProduct && to.EqualTo(from):
		return ""
	case r.involvesOpenBao():
		return "the list of changes does not cover OpenBao"
	case from.LessThan(oldestListed):
		return fmt.Sprintf("the list of changes starts at Vault %s, and this Vault runs %s", oldestListed, from)
	case newestListed.LessThan(version.MajorMinor(to.Major(), to.Minor())):
		return fmt.Sprintf("the list of changes ends at Vault %s, and the new version is %s", newestListed, to)
	}
	return ""
}

// productIn returns the product in an image. current is the product in the running image, whose name may be misleading.
func productIn(image, running, current string) string {
	repository := func(image string) string {
		name, _ := kube.SplitTag(image)
		return path.Base(name)
	}
	switch name := repository(image); {
	case name == repository(running):
		return current
	case strings.Contains(name, target.ProductOpenBao):
		return target.ProductOpenBao
	case strings.Contains(name, target.ProductVault):
		return target.ProductVault
	}
	return current
}

func productName(product string) string {
	if product == target.ProductOpenBao {
		return "OpenBao"
	}
	return "Vault"
}
