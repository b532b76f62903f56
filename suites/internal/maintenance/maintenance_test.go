package maintenance

import (
	"strings"
	"testing"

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
		{vault, "1.21.4+ent", 0, "", ""},
		{vault, "1.21.12", 0, "", ""},
		{vault, "1.19.0+ent.hsm", 0, "", ""},
		{vault, "1.19.0+ent", 1, "", "update vaultproof"},
		{vault, "1.16.20+ent", 0, "support contract", ""},
		{vault, "2.0.4", 0, "", "later 2.x releases"},
		{vault, "9.0.0-rc1", 0, "", ""},
		{vault, "9.0.0", 1, "", "update vaultproof"},
		{bao, "2.0.4", 0, "OpenBao 2.0.4 no longer", ""},
		{bao, "2.7.2", 0, "", ""},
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
