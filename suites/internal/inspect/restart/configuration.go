package restart

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var unparsable = conformance.Cause{ID: "configuration-does-not-parse", Legacy: true}

// ConfigLoads implements OPS-18.
func ConfigLoads(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the configuration")
	files, err := r.Target.ConfigFiles(ctx)
	if err != nil && !target.Denied(err) { // the comparison below warns about a missing permission
		return r.ObservationError(err)
	}
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) })
	product, release, err := runningRelease(ctx, r.Target)
	conformance.Prepare(err)
	r.By("comparing it with the running pods")
	var syntax error
	var config podspec.Config
	defects := Inspect(ctx, r, func(next Next) nextstart.Report {
		config = next.Config()
		strict := next.RejectsDuplicates(product, release)
		syntax = checkSyntax(r, next.Start, files, strict)
		if syntax != nil {
			return nextstart.Report{}
		}
		found := next.CheckConfig(ctx, next.Cluster, next.Live, strict)
		found.Add(next.CheckImage(ctx, r.Target.Client, next.Live).Result)
		return found
	})
	if syntax != nil {
		return r.Proven(syntax)
	}
	g.Expect(defects).To(HaveNoDefects(r))
	if config.Incomplete != nil {
		r.PassesAs("no readable setting prevents the next start")
	}
	return nil
}

// LintConfig evaluates the part of OPS-18 that manifests can decide.
func LintConfig(ctx context.Context, r *conformance.Case) error {
	start, files := conformance.Observe(nextstart.ReadManifests(ctx, r.Target)), conformance.Observe(r.Target.ConfigFiles(ctx))
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) })
	strict := start.RejectsDuplicates(r.Traits.Product, r.Traits.Version)
	if err := checkSyntax(r, start, files, strict); err != nil {
		return err
	}
	return OfNextStart(func(ctx context.Context, next Next) nextstart.Report {
		found := next.CheckConfig(ctx, next.Cluster, next.Live, strict)
		found.Add(next.CheckMigration(ctx, r.Target).Result)
		return found
	})(ctx, r)
}

// startsWith reports whether Vault loads a file of target.ConfigFiles at startup. ConfigMaps may contain other files.
func startsWith(name, text string) bool {
	return !strings.HasPrefix(target.SourceOf(name), "ConfigMap ") || podspec.HasConfigExtension(name) && vaulthcl.IsServerConfig(text)
}

// runningRelease returns the product and the version of the first pod that reports one. The version is empty if none does.
func runningRelease(ctx context.Context, t *target.Target) (product, release string, _ error) {
	traits, err := t.Traits(ctx)
	if err != nil {
		return "", "", err
	}
	states, err := t.State(ctx)
	if err != nil {
		return "", "", err
	}
	for _, s := range states {
		if _, err := version.ParseGeneric(s.Version); err == nil {
			return traits.Product, s.Version, nil
		}
	}
	return traits.Product, "", nil
}

// checkSyntax returns an error for a file that does not load, and warns about one that only a newer Vault rejects.
func checkSyntax(r *conformance.Case, start *nextstart.Start, files map[string]string, strict bool) error {
	err := readable(files, strict)
	if errors.Is(err, nextstart.ErrRepeated) && !strict {
		cause := conformance.Cause{ID: "duplicate-setting", Fix: "Remove the duplicate setting before you upgrade."}
		r.WarnOf(cause, "%v: Vault %s and later fails to start with this configuration", err, start.FirstToRejectDuplicates())
		return nil
	}
	return err
}

// readable checks the syntax of the files. Errors that only a newer Vault rejects have the lowest priority.
func readable(files map[string]string, strict bool) error {
	var repeated error
	for _, name := range slices.Sorted(maps.Keys(files)) {
		err := nextstart.CheckSyntax(files[name])
		if errors.Is(err, nextstart.ErrRepeated) && !strict {
			repeated = fmt.Errorf("%s: %w", target.SourceOf(name), err)
			continue
		}
		if err != nil {
			// Nothing else is evaluated, so an acceptance must end with any change of the files.
			digest := sha256.Sum256([]byte(strings.Join(slices.Sorted(maps.Values(files)), "\n")))
			return unparsable.Of(path.Base(name)).With(fmt.Sprintf("sha256:%x", digest[:4])).Errorf("", "%s will fail to load at the next pod start: %w; running pods are not affected, but every pod that restarts will stay down, so fix it before any restart", target.SourceOf(name), err)
		}
	}
	return repeated
}
