package bootstrap

import (
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

const (
	// matrixFile is the name of the crash matrix in the run's directory.
	matrixFile = "crash-matrix.json"
	// matrixTimeout limits the crash matrix, which takes five minutes on two idle cores and up to three times as
	// long if a cluster shares them.
	matrixTimeout = 25 * time.Minute
)

var boot03 = conformance.Check{
	ID: "BOOT-03", Area: area, Level: conformance.Must, Concurrency: conformance.OwnVault, Needs: conformance.NeedBootstrap,
	Title:     "a crash during initialization loses no unseal key",
	NotIn:     conformance.ProfileAny,
	Assertion: "if the sidecar is killed at any point of the first start, in any state of the key store, Vault ends up unsealed with all unseal keys stored",
	Source:    "vault-init main.go:239-313; bank-vaults pkg/kv/gcs/gcs.go:41-56",
	Observe: "runs real Vault servers in a separate pod with a failpoint build of this sidecar, which is killed before and after every step and every write to the key store, " +
		"with the key store healthy, denying access, unavailable and slow. Then, using only the stored unseal keys, restarts and unseals Vault for each crash point and generates a root token in the other modes. This runs once per sidecar build; the check compares the deployed build with the recorded result",
	Timeout: matrixTimeout,
	Uses:    conformance.LabImage | conformance.CrashProofs,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The sidecar does not recover from a crash during the first start",
		Impact:  "A cluster whose first start was interrupted must be recreated.",
		Fix:     "Use a released build of the sidecar. crash-matrix.json shows which crash it did not recover from.",
	},
}

var _ = conformance.Assert(boot03, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	requireSidecar(g, r)
	r.By("running or reusing the crash matrix of the deployed sidecar build")
	build := conformance.Observe(sidecarBuild(ctx, r.Target))
	m := conformance.Observe(crashMatrix(ctx, r, build))
	r.Measure("crash_moments_total", float64(len(m.Moments)))
	r.Measure("crash_cells_total", float64(len(m.Cells)))
	r.Measure("crash_cells_of_this_run_total", float64(cellsTestedBy(r.ID, m)))
	r.Measure("crash_cells_kept_total", float64(m.Count(lab.Kept)))
	r.Measure("crash_cells_lost_total", float64(m.Count(lab.Lost)))
	r.Measure("crash_matrix_seconds", m.Seconds)
	r.Measure("crash_matrix_cpu_seconds", m.CPUSeconds)
	g.Expect(m).To(recoverFromEveryCrash(build))
	return nil
})

// unstamped is the build ID of a sidecar that does not come from this project's image build.
const unstamped = "unknown"

// errUnproved means that a crash matrix is no evidence for the sidecar under test.
var errUnproved = new(conformance.Case).Inconclusive("the crash matrix is not conclusive")

// recoverFromEveryCrash verifies that m is a complete matrix of the given sidecar build, and that every crash was recoverable.
func recoverFromEveryCrash(build string) OmegaMatcher {
	return conformance.Matcher(func(m lab.Matrix) error {
		if build == "" || build == unstamped || m.Build != build {
			return fmt.Errorf("%w: the sidecar in the Vault pods was built from %q, but the tested sidecar from %q; rebuild the images and deploy both", errUnproved, build, m.Build)
		}
		err := m.Judge()
		if errors.Is(err, lab.ErrIncomplete) {
			return fmt.Errorf("%w: %w", errUnproved, err)
		}
		if err != nil {
			return fmt.Errorf("%w; all results are in %s", err, matrixFile)
		}
		return nil
	})
}
