package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/shutdown"
)

var ops37 = conformance.Check{
	ID: "OPS-37", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault receives SIGTERM and has time to shut down",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault receives SIGTERM when its pod is deleted, and has time to shut down",
	Source:    "hashicorp/vault-helm#29: a shell kept SIGTERM from Vault, so every deletion ended in SIGKILL",
	Observe:   "parses the command of Vault's container and the mounted script that it runs, and reads the preStop hook, the stop signal and terminationGracePeriodSeconds; it cannot read a script in the image",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault is killed instead of shut down",
		Impact:  "Each rollout or drain aborts the requests in progress, and the active pod does not release its lock, so clients wait for a failover.",
		Fix:     "Start Vault with exec as the last command, and make terminationGracePeriodSeconds longer than the preStop hook.",
		Example: "exec vault server -config=/vault/config/vault.hcl\n",
	},
}

var (
	signalNotForwarded = conformance.Cause{ID: "sigterm-not-forwarded"}
	wrongStopSignal    = conformance.Cause{ID: "wrong-stop-signal", Fix: "Stop Vault with SIGTERM."}
	noTimeToStop       = conformance.Cause{ID: "grace-period-too-short", Fix: "Set terminationGracePeriodSeconds to at least 5 seconds more than the preStop hook takes."}
)

const onlyGracePeriod = "Vault has time to shut down"

var _ = conformance.Assert(ops37, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	failure, hidden := checkStop(ctx, r)
	if err := nextstart.RequestFailure(hidden); err != nil {
		r.Unchecked("the script that starts Vault", err)
	} else if hidden != nil {
		r.PassesAs(onlyGracePeriod)
		r.NotTested("could not check whether SIGTERM reaches Vault: %v", hidden)
	}
	return failure
})

var _ = conformance.Lint(ops37, conformance.Static{
	Body: nextstart.UnlessHidden(checkStop), Remaining: "the entrypoint of the image",
	Settings: []string{"terminationGracePeriodSeconds", "stopSignal", "args", "command", "preStop"},
})

func checkStop(ctx context.Context, r *conformance.Case) (failure, hidden error) {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	vault, hook := start.Vault(), shutdown.PreStopOf(start)
	var failures []error
	if hook.Kills {
		failures = append(failures, wrongStopSignal.With("preStop").Errorf("", "the preStop hook sends SIGKILL, so Vault cannot shut down"))
	}
	if l := vault.Lifecycle; l != nil && l.StopSignal != nil && *l.StopSignal != corev1.SIGTERM && *l.StopSignal != corev1.SIGINT && !hook.Signals {
		failures = append(failures, wrongStopSignal.With(string(*l.StopSignal)).Errorf("", "the stopSignal is %s, but Vault shuts down only on SIGTERM and SIGINT", *l.StopSignal))
	}
	switch grace := time.Duration(*cmp.Or(start.Spec.TerminationGracePeriodSeconds, new(int64(corev1.DefaultTerminationGracePeriodSeconds)))) * time.Second; {
	case grace <= time.Second:
		failures = append(failures, noTimeToStop.With("terminationGracePeriodSeconds").Errorf("", "terminationGracePeriodSeconds is %.0f, so the kubelet sends SIGKILL at most 2 seconds after SIGTERM, whether or not Vault has shut down", grace.Seconds()))
	case hook.Delay >= grace:
		failures = append(failures, noTimeToStop.With("preStop").Errorf("", "the preStop hook sleeps for %s, but terminationGracePeriodSeconds is %.0f, so the kubelet aborts the hook and sends SIGKILL 2 seconds after SIGTERM", hook.Delay, grace.Seconds()))
	}
	if !hook.Signals && len(vault.Command) == 0 && !podspec.OfficialImage.MatchString(vault.Image) {
		r.PassesAs(onlyGracePeriod)
		r.Omit("whether the entrypoint of image %s forwards SIGTERM", vault.Image)
	}
	if !hook.Signals && len(vault.Command) > 0 { // the entrypoint of the official images forwards signals
		var why string
		why, hidden = shutdown.SignalBlocker(slices.Concat(vault.Command, vault.Args), start.FileAt)
		if why != "" {
			failures = append(failures, signalNotForwarded.Errorf("", "SIGTERM does not reach Vault, because the shell in the command of container %s %s, and no preStop hook signals Vault: each deletion ends in SIGKILL; start Vault with exec", vault.Name, why))
		}
	}
	return errors.Join(failures...), hidden
}
