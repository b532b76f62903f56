package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// checkRequiredObjects verifies that the Secrets and ConfigMaps required by new Vault pods and unsealer pods exist.
// It does not read their contents.
func checkRequiredObjects(ctx context.Context, r *conformance.Case) error {
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	look, err := nextstart.NewLookup(ctx, r.Target.Config)
	if err != nil {
		return r.ObservationError(err)
	}
	lost, err := nextstart.Missing(nextstart.Required(template.Spec, r.Target.Namespace), look)
	r.Unchecked("the objects that Vault pods require", err)
	if len(lost) > 0 {
		return fmt.Errorf("%s %s missing and required for Vault pods to start: running pods are not affected, but the next pod that restarts will stay down; restore the missing data now", strings.Join(lost, ", "), verb(len(lost)))
	}
	return checkUnsealerObjects(ctx, r, look)
}
