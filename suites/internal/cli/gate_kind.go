package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/gate"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

const kubernetesVersionFlag, rolloutFlag = "kubernetes-version", "rollout"

func (g *gateCall) usesKind() bool {
	return g.usesManifests() && (g.kind.Certify || g.kind.Kubernetes != "")
}

// validateKind checks the flags of the step on kind, and reduces the version of Kubernetes to its minor version.
func (g *gateCall) validateKind() error {
	changed := g.cmd.Flags().Changed
	switch {
	case g.kind.Certify && !g.usesManifests():
		return errors.New("--certify requires --manifests, which it runs on kind; see suites/docs/manifests.md to export yours")
	case changed(kubernetesVersionFlag) && !g.usesManifests():
		return errors.New("--kubernetes-version requires --manifests, which it runs on kind: add them, or omit the flag")
	case changed(kubernetesVersionFlag):
		parsed, err := version.ParseGeneric(g.kind.Kubernetes)
		if err != nil {
			return fmt.Errorf("--kubernetes-version %q is not a version: use one such as %s", g.kind.Kubernetes, images.DefaultKubernetes)
		}
		g.kind.Kubernetes = fmt.Sprintf("%d.%d", parsed.Major(), parsed.Minor())
	}
	if g.usesKind() {
		opts := conformance.DefaultOptions()
		opts.Budgets = g.options.Budgets
		_, err := run.Selected(opts) // reads the file
		return err
	}
	for _, name := range []string{"trials", "budgets", "unseal"} {
		if changed(name) {
			return fmt.Errorf("--%s requires --certify or --kubernetes-version", name)
		}
	}
	if !g.Upgrade.Rollout && (g.Manifests.AllowPrivileged || g.Manifests.KeepSandbox) {
		return errors.New("--allow-privileged and --keep-sandbox require --certify, --kubernetes-version or --rollout")
	}
	return nil
}

// kindOptions returns the options of the run on kind. It has nothing that refers to the user's cluster or Vault.
func (g *gateCall) kindOptions(request gate.KindRun) conformance.Options {
	opts := conformance.DefaultOptions()
	opts.Profile, opts.RunChecks, opts.Acceptances = "failover", request.Checks, g.opts.Check.Acceptances
	opts.Trials, opts.Budgets, opts.Unseal = g.options.Trials, g.options.Budgets, g.options.Unseal
	opts.Namespace, opts.NoSummary = g.kind.Namespace, true
	opts.Out, opts.Artifacts, opts.Verbose = g.stderr, g.Artifacts, g.verbose
	return opts
}

// runOnKind is certify --manifests for the gate.
func (g *gateCall) runOnKind(ctx context.Context, request gate.KindRun) (tested *report.Report, err error) {
	local := *g.Call
	local.options, local.JSON = g.kindOptions(request), false
	local.Out, local.Kind.VaultVersion, local.Kind.KubernetesVersion = g.stderr, request.VaultVersion, g.kind.Kubernetes
	var saved bytes.Buffer
	local.reportOut = &saved
	local.Env, err = local.newEnvironment()
	if err != nil {
		return nil, err
	}
	err = local.Env.WithoutRecreating(ctx, func(env *environment.Environment) error {
		local.Env, local.Kind.Cluster = env, env.Name()
		plan, err := local.planSandbox(local.options)
		if err != nil {
			return err
		}
		s, err := local.newSandbox(ctx, g.kind.Manifests, request.VaultVersion)
		if err != nil {
			return err
		}
		return local.runInSandbox(ctx, s, plan)
	})
	if saved.Len() == 0 {
		return nil, cmp.Or(err, errors.New("the run wrote no report"))
	}
	if err != nil && !errors.As(err, new(coded)) { // the report has the verdict
		slog.Warn("the run on kind did not end cleanly", "reason", err.Error())
	}
	err = json.Unmarshal(saved.Bytes(), &tested)
	return tested, err
}
