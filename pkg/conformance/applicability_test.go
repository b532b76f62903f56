package conformance

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAdviceNamesTheChartOfTheProduct(t *testing.T) {
	for product, want := range map[string]string{target.ProductOpenBao: "set it in OpenBao's chart", target.ProductVault: "set it in HashiCorp's chart"} {
		r := &Case{Traits: target.Traits{Product: product}}
		if got := r.result(errors.New("set it in HashiCorp's chart"), 0).Reason; got != want {
			t.Errorf("%s: got the reason %q", product, got)
		}
	}
}
