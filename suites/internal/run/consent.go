package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/prompt"
)

// ErrDeclined means that the user did not confirm a run that disrupts Vault. Nothing was changed.
var ErrDeclined = prompt.ErrDeclined

// consent returns nil if the run disrupts nothing, runs on vaultproof's own cluster, or has the user's consent.
func (u *suite) consent(ctx context.Context, opts conformance.Options) error {
	if err := RequireContext(opts); err != nil {
		return err
	}
	if testing.Testing() && !u.command && u.clients.Power == nil {
		logCluster(opts)
	}
	return prompt.Consent(ctx, prompt.Request{
		Yes: opts.Yes, Named: clusterOf(opts).IsUserCluster(), Command: u.command,
		Describe: func() (string, error) {
			p, onKind, err := u.inspect(ctx, opts)
			if err != nil || onKind || len(p.Disruptions) == 0 {
				return "", err // without a plan there is nothing to consent to
			}
			var description strings.Builder
			err = p.Print(&description)
			return description.String(), err
		},
	})
}

// RequireContext is [target.ClusterSelection.RequireContext], unless the options change no cluster or need no kubeconfig.
func RequireContext(o conformance.Options) error {
	profiles, _ := loadProfiles(o.Profiles, conformance.Checks()) // the run reports the error
	if o.List || o.DryRun || usesServiceAccount(o) || slices.Contains(profiles[o.Profile], auditProfile) {
		return nil
	}
	return clusterOf(o).RequireContext()
}

// logCluster names the cluster of a test, which $KUBECONFIG can select without any flag.
func logCluster(opts conformance.Options) {
	config, err := restConfig(opts)
	if err == nil { // the setup reports the error
		slog.Info("testing Vault in your cluster", "context", contextName(opts), "server", config.Host)
	}
}

// RequireProfile guards a cluster other than vaultproof's own against the default profile, which injects every fault. It
// returns an error unless the options have a profile, or select checks that inject no fault or are confirmed. A run
// calls it; call it yourself to report the error before a long setup.
func RequireProfile(o conformance.Options) error {
	return requireProfile(o, (*planner).leftByFilters)
}

// requireProfile gets the checks that would run from running.
func requireProfile(o conformance.Options, running func(*planner) ([]string, error)) error {
	if o.Profile != "" || o.List {
		return nil
	}
	pl, _, err := readOptions(o)
	if err != nil {
		return err
	}
	ids, err := running(pl)
	if err != nil {
		return err
	}
	if len(o.RunChecks) == 0 && o.Tenants.Kubeconfig == "" && len(ids) == len(pl.selection()) {
		return errors.New("choose what to test on your Vault: run `vaultproof audit` (read-only) or `vaultproof failover` " +
			"(faults: all clients of this Vault see outages), or set --profile (Options.Profile in Go) to smoke (no faults) " +
			"or any (faults and hardening)")
	}
	faults := Faults(ids)
	if len(faults) == 0 || o.Yes || o.DryRun {
		return nil
	}
	return fmt.Errorf("the selected checks inject faults (%s), so all clients of this Vault see outages: "+
		"confirm that with --profile or --yes, or see the plan with --dry-run", english.ListFirst(faults, 1))
}

// restConfig loads the kubeconfig that the options select. In a pod without one, it uses the service account.
func restConfig(o conformance.Options) (*rest.Config, error) {
	config, err := loadKubeconfig(o)
	if err != nil {
		return nil, err
	}
	// The default of 5 requests a second would stretch every observation.
	config.QPS, config.Burst = 50, 100
	config.UserAgent = "vaultproof"
	return config, nil
}

func clusterOf(o conformance.Options) target.ClusterSelection {
	return target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
}

// usesServiceAccount reports whether nothing selects a kubeconfig. The current context of ~/.kube/config is never used
// implicitly, because it may be a production cluster.
func usesServiceAccount(o conformance.Options) bool {
	return !clusterOf(o).IsUserCluster() && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == ""
}

func loadKubeconfig(o conformance.Options) (*rest.Config, error) {
	if !usesServiceAccount(o) {
		return clusterOf(o).Config()
	}
	config, err := rest.InClusterConfig()
	if errors.Is(err, rest.ErrNotInCluster) {
		return nil, errors.New("no cluster is selected: pass --kubeconfig FILE or --context NAME, or set $KUBECONFIG")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the service account of this pod (%w): "+
			"mount its token (automountServiceAccountToken), or pass --kubeconfig FILE", err)
	}
	return config, nil
}

// contextName is the context that the run uses; empty in a pod.
func contextName(o conformance.Options) string {
	if usesServiceAccount(o) {
		return ""
	}
	return clusterOf(o).ContextName()
}
