package ops

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/expiry"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// The sizes from which loading at startup deserves a warning: each takes about a second or more.
const (
	manyMounts   = 500
	manyEntities = 10_000
	manyFiles    = 20_000
)

// warnAboutSlowStart looks for what a pod must process before it serves requests.
func warnAboutSlowStart(ctx context.Context, r *conformance.Case, leases float64) {
	var result assess.Result
	var certificates int
	r.Unchecked("what else slows down a start", walk.Read(ctx, r, func(c *api.Client) error {
		result, certificates = expiry.Reader{Client: c, Rand: r.Rand, Now: time.Now()}.StoredCertificates(ctx)
		return nil
	}))
	result.Add(loadedAtUnseal(r.Size()))
	template, err := r.Target.Template(ctx)
	result.Unchecked("whether a start changes the owner of every file", err)
	if why, directories := recursiveChown(template.Spec, r.Target.Container); why != "" {
		files := countFiles(ctx, r, directories)
		if r.Traits.Storage == "file" { // it has a file for each entry
			files = max(files, int(leases)+certificates)
		}
		if files >= manyFiles {
			result.Warn("the volumes of Vault have at least %d files, and %s: a start takes longer with each file; use fsGroupChangePolicy: OnRootMismatch instead", files, why)
		}
	}
	_ = result.Record(r) // it has no defects
}

// loadedAtUnseal evaluates what a new active pod loads into memory.
func loadedAtUnseal(size report.Size) (result assess.Result) {
	if mounts := size.TotalMounts(); mounts >= manyMounts {
		result.Warn("Vault has %d secrets engines and auth methods, and a new active pod sets up each before it serves requests: remove unused mounts, or share one between tenants", mounts)
	}
	if entities := size.Counts[report.Entities]; entities >= manyEntities {
		result.Warn("Vault has %d identity entities, and a new active pod loads all of them before it serves requests: delete unused ones, and let auth roles reuse aliases", entities)
	}
	return result
}

var recursiveCommand = regexp.MustCompile(`\b(chown|chmod|chgrp) +(-\w*R|--recursive)`)

// recursiveChown returns what visits every file of the persistent volumes at a pod's start, and their mount paths.
func recursiveChown(spec corev1.PodSpec, container string) (why string, directories []string) {
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if recursiveCommand.MatchString(strings.Join(slices.Concat(c.Command, c.Args), " ")) {
			why = "container " + c.Name + " changes the owner or mode of each at every start"
		}
		for _, m := range c.VolumeMounts {
			// A volume from volumeClaimTemplates is not in the template.
			if c.Name == container && !slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name && v.PersistentVolumeClaim == nil }) {
				directories = append(directories, path.Clean(m.MountPath))
			}
		}
	}
	if s := spec.SecurityContext; s != nil && s.FSGroup != nil && (s.FSGroupChangePolicy == nil || *s.FSGroupChangePolicy == corev1.FSGroupChangeAlways) {
		why = "fsGroup makes the kubelet change the owner of each whenever it mounts them"
	}
	return why, directories
}

// countFiles counts up to manyFiles in the active pod. It returns 0 if the run cannot run a command there.
func countFiles(ctx context.Context, r *conformance.Case, directories []string) int {
	if len(directories) == 0 || r.Target.ReadsOnly() {
		return 0
	}
	var out strings.Builder
	active, err := r.Target.Active(ctx)
	if err == nil {
		err = command{script: fmt.Sprintf(`find "$@" -xdev 2>/dev/null | head -n %d | wc -l`, manyFiles), args: directories, stdout: &out}.run(ctx, r.Target, active.Pod.Name)
	}
	if err != nil {
		r.Note("the files on Vault's volumes were not counted: %v", err)
	}
	count, _ := strconv.Atoi(strings.TrimSpace(out.String()))
	return count
}
