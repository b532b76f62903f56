package maintenance

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAdvice(t *testing.T) {
	const vault, bao = target.ProductVault, target.ProductOpenBao
	for _, c := range []struct {
		product, version string
		years            int // since the table was written
		warning, note    string
	}{
		{vault, "0.11.6", 0, "by October 2022", ""},
		{vault, "1.9.2", 5, "by October 2022", ""},
		{vault, "1.21", 0, "by April 2026", ""},
		{vault, "1.21.4", 0, "by April 2026", ""},
		{vault, "1.21.4+ent", 0, "", "security fixes of 1.21.14"},
		{vault, "1.21.12", 0, "", "security fixes of 1.21.14"},
		{vault, "1.21+ent", 0, "", ""},
		{vault, "1.20.17+ent", 0, "", "no 1.20 release lists"},
		{vault, "1.21.14", 0, "", ""},
		{vault, "1.19.0+ent.hsm", 0, "", "security fixes of 1.19.25"},
		{vault, "1.19.25+ent", 0, "", ""},
		{vault, "1.19.25+ent", 1, "", "update vaultproof"},
		{vault, "1.16.20+ent", 0, "support contract", ""},
		{vault, "2.0.4", 0, "", "later 2.x releases"},
		{vault, "2.1.0", 0, "", "upgrade to 2.2.3 or later"},
		{vault, "2.1.2+ent", 0, "", "since October 2026"},
		{vault, "2.1.3+ent", 0, "", ""},
		{vault, "2.2.2", 1, "", "security fixes of 2.2.3"},
		{vault, "2.2", 0, "", ""},
		{vault, "2.2.3", 0, "", ""},
		{vault, "2.6.0", 0, "", ""}, // not OpenBao's patch
		{vault, "9.0.0-rc1", 0, "", ""},
		{vault, "9.0.0", 1, "", "update vaultproof"},
		{bao, "2.0.4", 0, "OpenBao 2.0.4 no longer", ""},
		{bao, "2.6.5", 0, "", "security fixes of 2.6.6"},
		{bao, "2.6.6", 0, "", ""},
		{bao, "2.7.2", 0, "", "OpenBao 2.7.2 lacks the security fixes of 2.7.4"},
		{bao, "2.7.4", 0, "", ""},
		{vault, "", 1, "", ""},
		{"", "1.9.2", 0, "", ""},
	} {
		got := Of(target.Traits{Product: c.product, Version: c.version}, retrieved.AddDate(c.years, 0, 0))
		for _, text := range [][2]string{{got.Warning, c.warning}, {got.Note, c.note}} {
			if !strings.Contains(text[0], text[1]) || text[1] == "" && text[0] != "" {
				t.Errorf("%+v: got %+v", c, got)
			}
		}
	}
}

// A minor version that is in neither table would get no advice.
func TestEveryMinorVersionUpToTheNewestGetsAdvice(t *testing.T) {
	for product, patches := range map[string][]string{
		target.ProductVault: vaultSecurityPatches, target.ProductOpenBao: openBaoSecurityPatches,
	} {
		newest := version.MustParseGeneric(patches[len(patches)-1])
		var releases []string
		for minor := range newest.Minor() {
			releases = append(releases, fmt.Sprintf("%d.%d.0", newest.Major(), minor))
		}
		if product == target.ProductVault {
			for minor := range 22 {
				releases = append(releases, fmt.Sprintf("1.%d.0", minor), fmt.Sprintf("1.%d.0+ent", minor))
			}
		}
		for _, release := range releases {
			got := Of(target.Traits{Product: product, Version: release}, retrieved)
			if got == (Advice{}) {
				t.Errorf("%s %s gets no advice, although %s is released", product, release, newest)
			}
		}
	}
}
