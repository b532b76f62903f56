package suites

import (
	"flag"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// releasedFlags are the flags that each release added to a run.
var releasedFlags = map[string]string{
	"587d857": `kubeconfig context namespace target cluster-name profile run-checks seed artifacts keep trials load walk
		custody-endpoint budgets baseline list custody-admin kind-cluster tenant-kubeconfig terraform terraform-mirror prober-image
		ginkgo.label-filter`,
	"9dbfe9e": `profiles accepted evidence key registry metrics-file pushgateway webhook proofs replace-volume`,
}

// TestReleasedFlags finds released flags that the compiled suites or `vaultproof certify` no longer have.
func TestReleasedFlags(t *testing.T) {
	certify := flag.NewFlagSet("certify", flag.ContinueOnError)
	conformance.RegisterFlags(certify)
	for release, names := range releasedFlags {
		for name := range strings.FieldsSeq(names) {
			if flag.Lookup(name) == nil {
				t.Errorf("the suites lack the flag -%s of release %s: restore it", name, release)
			}
			if certify.Lookup(name) == nil {
				t.Errorf("certify lacks the flag -%s of release %s: restore it", name, release)
			}
		}
	}
}
