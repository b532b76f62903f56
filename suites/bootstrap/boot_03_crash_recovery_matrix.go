package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/labpod"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// matrixWorkers is the number of cells tested concurrently: enough to keep two CPUs busy without starving Vault.
const matrixWorkers = 16

// crashMatrix returns a complete crash matrix of a build and saves it in the run's directory. The result depends
// only on the binaries, so an existing matrix of the same binaries is reused, wherever it was recorded.
func crashMatrix(ctx context.Context, r *conformance.Case, build string) (lab.Matrix, error) {
	versions, err := r.Target.Versions(ctx)
	if err != nil {
		return lab.Matrix{}, err
	}
	seal, flags := "", []string{"-workers", strconv.Itoa(matrixWorkers)}
	if !sidecar.SealOf(r.Target, r.Traits).ReadsKeys() {
		seal, flags = lab.KMSSeal, append(flags, "-kms")
	}
	if m, path := findMatrix(build, versions.Vault, seal, proofs(r)); path != "" {
		r.Note("reusing the crash matrix of this sidecar build from %s", path)
		return m, saveMatrix(r, m)
	}
	var m lab.Matrix
	raw, err := labpod.Run(ctx, r, "matrix", flags...)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(raw, &m); err != nil {
		return m, fmt.Errorf("reading the crash matrix: %w", err)
	}
	for i := range m.Cells {
		m.Cells[i].Run = r.ID
	}
	return m, saveMatrix(r, m)
}

func saveMatrix(r *conformance.Case, m lab.Matrix) error {
	raw, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encoding the crash matrix: %w", err)
	}
	if err := os.WriteFile(filepath.Join(r.Dir, matrixFile), raw, 0o600); err != nil {
		return fmt.Errorf("saving the crash matrix: %w", err)
	}
	return nil
}

// proofs lists the files that may contain a crash matrix, in increasing order of precedence: those from earlier runs
// in the same artifacts directory, then those in r.Proofs.
func proofs(r *conformance.Case) []string {
	paths, _ := filepath.Glob(filepath.Join(filepath.Dir(r.Dir), "*", matrixFile)) // the patterns are valid
	slices.Sort(paths)                                                             // run directories are named by time
	if r.Proofs == "" {
		return paths
	}
	made, _ := filepath.Glob(filepath.Join(r.Proofs, "*.json"))
	return append(paths, made...)
}

// largestMatrix is the size limit of a crash matrix file, in bytes. A complete matrix is 200 KiB.
const largestMatrix = 16 << 20

// findMatrix returns the latest complete, passing matrix for a sidecar build, a Vault version and a seal.
func findMatrix(build, vault, seal string, paths []string) (found lab.Matrix, path string) {
	for _, path := range slices.Backward(paths) {
		raw, err := bounded.ReadFile(path, largestMatrix)
		var m lab.Matrix
		if err != nil || json.Unmarshal(raw, &m) != nil || m.Lab == unstamped || m.Seal != seal || !matchesVaultVersion(m, vault) {
			continue
		}
		if passed, _ := recoverFromEveryCrash(build).Match(m); passed {
			return m, path
		}
	}
	return lab.Matrix{}, ""
}

// matchesVaultVersion reports whether m was recorded with the given Vault version. m.Vault has the form
// "Vault v1.21.1", optionally followed by a commit.
func matchesVaultVersion(m lab.Matrix, vault string) bool {
	return slices.Contains(strings.Fields(m.Vault), "v"+strings.TrimPrefix(vault, "v"))
}

func cellsTestedBy(run string, m lab.Matrix) (n int) {
	for _, c := range m.Cells {
		if c.Run == run {
			n++
		}
	}
	return n
}

const (
	// sidecarBinary is the sidecar's path in its image.
	sidecarBinary = "/usr/local/bin/bootstrap"
	// execTimeout bounds one command in a container.
	execTimeout = 20 * time.Second
)

// sidecarBuild returns the build ID of the sidecar in the first Vault pod.
func sidecarBuild(ctx context.Context, t *target.Target) (string, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", err
	}
	if len(pods) == 0 {
		return "", errors.New("cannot read the sidecar's build: no Vault pod exists")
	}
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	out, err := kube.Command{
		Namespace: t.Namespace, Pod: pods[0].Name, Container: t.SidecarContainer, Args: []string{sidecarBinary, "version"},
	}.Output(ctx, t.Config, t.Client)
	if err != nil {
		return "", fmt.Errorf("reading the sidecar's build: %w", err)
	}
	return strings.TrimSpace(out), nil
}
