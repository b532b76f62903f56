package lint

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// startupChecks fail if a new pod would not start, find its data or join its peers. A patch may weaken anything else.
var startupChecks = []string{"OPS-11", "OPS-17", "OPS-18", "OPS-21", "OPS-23", "OPS-26", "OPS-34"}

// Startup implements installer.StartupChecker.
type Startup struct{}

// CheckStartup returns the findings of the startup checks as one error.
func (Startup) CheckStartup(ctx context.Context, manifests []byte) error {
	set, err := manifest.Parse("the patched objects", manifests)
	if err != nil {
		return err
	}
	b, err := evaluate(ctx, set, target.File{})
	if err != nil {
		return fmt.Errorf("checking the patched objects: %w", err)
	}
	var problems []string
	for _, f := range b.Findings {
		if f.Severity == Error && slices.Contains(startupChecks, f.Check) {
			problems = append(problems, fmt.Sprintf("%s (%s)", f.Message, f.Check))
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("correct the patches, because Vault cannot run with them: %s", strings.Join(problems, "; "))
	}
	return nil
}
