package ops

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
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

var ops18 = conformance.Check{
	ID: "OPS-18", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the configuration will load at the next start",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateAlways,
	Assertion: "Vault's current configuration will load at the next start, and a restart keeps the image, storage, seal, listener and Raft identity that the pods run with",
	Source:    "hashicorp/vault#31634: both a chart and its user set disable_mlock, and the next restart failed; devantler-tech/platform#1982: the ConfigMap named another storage than the pods ran on",
	Observe:   "parses the configuration and the variables of the pod template as Vault does, or the template that an init container writes the configuration from; applies Vault's startup rules for types, required settings, values and mlock; compares them with sys/seal-status, the Raft configuration, and the files and variables that the pods started with; compares each pod's image with that of its replacement and of the other pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The configuration will break the next restart",
		Impact:  "Vault is running with the configuration that it loaded earlier. Any pod that restarts will fail to start, or start without its data or its clients.",
		Fix:     "Fix or revert the reported setting before any pod restarts. Changing the storage or the seal requires a migration.",
	},
}

var unparsable = conformance.Cause{ID: "configuration-does-not-parse", Legacy: true}

var _ = conformance.Assert(ops18, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the configuration")
	files, err := r.Target.ConfigFiles(ctx)
	if err != nil && !walk.Denied(err) { // the comparison below warns about a missing permission
		return r.ObservationError(err)
	}
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) })
	product, release, err := runningRelease(ctx, r.Target)
	conformance.Prepare(err)
	r.By("comparing it with the running pods")
	var syntax error
	var config podspec.Config
	defects := inspectNextRestart(ctx, r, func(next nextRestart) nextstart.Report {
		config = next.Config()
		strict := next.RejectsDuplicates(product, release)
		syntax = checkSyntax(r, next.Start, files, strict)
		if syntax != nil {
			return nextstart.Report{}
		}
		found := next.CheckConfig(ctx, next.cluster, next.live, strict)
		found.Add(next.CheckImage(ctx, r.Target.Client, next.live).Result)
		return found
	})
	if syntax != nil {
		return r.Proven(syntax)
	}
	g.Expect(defects).To(haveNoRestartDefects(r))
	if config.Incomplete != nil {
		r.PassesAs("no readable setting prevents the next start")
	}
	return nil
})

var _ = conformance.Lint(ops18, conformance.Static{
	Body: staticConfig, Remaining: "the differences from the running configuration",
	Settings: append([]string{
		"storage", "ha_storage", "listener", "seal", "service_registration", "retry_join", "node_id", "VAULT_RAFT_NODE_ID", "cluster_addr", "VAULT_CLUSTER_ADDR", "VAULT_DISABLE_MLOCK", "tls_cipher_suites",
		"accessModes", "runAsUser", "image",
	}, nextstart.ValidatedSettings()...),
})

func staticConfig(ctx context.Context, r *conformance.Case) error {
	start, files := conformance.Observe(nextstart.ReadManifests(ctx, r.Target)), conformance.Observe(r.Target.ConfigFiles(ctx))
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) })
	strict := start.RejectsDuplicates(r.Traits.Product, r.Traits.Version)
	if err := checkSyntax(r, start, files, strict); err != nil {
		return err
	}
	return ofNextStart(func(ctx context.Context, next nextRestart) nextstart.Report {
		return next.CheckConfig(ctx, next.cluster, next.live, strict)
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
		r.Warn("%v: Vault %s and later fails to start with this configuration", err, start.FirstToRejectDuplicates())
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
