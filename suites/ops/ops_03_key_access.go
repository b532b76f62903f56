package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

var ops03 = conformance.Check{
	ID: "OPS-03", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the last hour has no unexpected read of an unseal key",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "the key store logs every read of an unseal key, and each read matches the unsealing or the failover of a Vault pod, the sidecar's check or rotation of the keys, a restore drill or the test runner",
	Source:    "Secret Manager audit logging (AccessSecretVersion is DATA_READ); Vault does not audit sys/unseal",
	Observe: "correlates the last hour of the key store's access log with the periods in the sidecar logs from when Vault was found sealed until \"vault unsealed\"; the runner reads a key itself as a positive control. " +
		"With a Cloud KMS seal, unsealing explains no read of a recovery key. " +
		"Reads by deleted pods cannot be correlated, so only the principal is checked for reads older than the newest pod's log. It applies only to the test Secret Manager, because vaultproof does not read Cloud Audit Logs",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Access to the unseal keys cannot be accounted for",
		Impact:  "An unauthorized party may have the unseal keys.",
		Fix: "A rotation replaces the unseal keys and the stack's tokens, so copies of them stop working. Compare the " +
			"reported reads with known operator activity. If a read remains unexplained, rotate the keys.",
		Example: "kubectl --context CONTEXT exec -n NAMESPACE service/vault-active -c bootstrap -- /usr/local/bin/bootstrap rotate\n",
	},
}

const (
	// reach is how far back the check looks.
	reach = time.Hour
	// skew is the tolerated clock skew between the key store and the nodes.
	skew = 5 * time.Second
	// access is the API method that reads a secret.
	access = "AccessSecretVersion"
)

var _ = conformance.Assert(ops03, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.CustodySwitch == nil {
		r.NotTested("reads of the unseal keys were not checked: review the %s calls for the secrets %s-%s* in the key store's audit log (on Google Cloud, the Data Access logs)",
			access, r.Target.CustodyPrefix, target.ShareSecret)
		return r.NotApplicable("only the test Secret Manager provides its access log, through --custody-admin")
	}
	if r.Target.SidecarContainer == "" {
		return r.Skip("the pods of StatefulSet %s have no bootstrap container", r.Target.StatefulSet)
	}
	r.By("reading an unseal key as a positive control")
	requested := time.Now()
	clear(conformance.Observe(r.Target.Secret(ctx, target.ShareSecret+"0")))
	r.By("correlating the key store's access log with the sidecar logs")
	// The access log is read first, so that the sidecar logs also explain a read that another check causes meanwhile.
	calls, err := r.CustodySwitch.Calls(ctx, requested.Add(-reach))
	if err != nil {
		return r.ObservationError(fmt.Errorf("reading the key store's access log: %w", err))
	}
	j := conformance.Observe(readKeyAccessLogs(ctx, r.Target, sidecar.SealOf(r.Target, r.Traits), requested))
	var seen keyReads
	defer func() { // also after a failed assertion
		r.Measure("share_reads_total", float64(seen.reads))
		r.Measure("share_reads_joined_total", float64(seen.matched))
		r.Measure("share_reads_refused_total", float64(seen.refused))
	}()
	j.calls = calls
	g.Expect(j).To(explainEveryKeyRead(&seen))
	if seen.uncorrelated > 0 {
		r.Omit("the reason for %s by Vault's service account, before the newest pod's log begins",
			english.Count(seen.uncorrelated, "read"))
	}
	return nil
})

// keyAccessLogs correlates the key store's access log with the sidecar logs.
type keyAccessLogs struct {
	project       string // another project can have secrets of the same names
	prefix        string // name prefix of this Vault's secrets
	vault, runner string // principals, namespace/account
	requested     time.Time
	calls         []fault.CustodyCall
	pods          []sealedPeriods
	drills        []span // periods in which a restore drill ran
}

func readKeyAccessLogs(ctx context.Context, t *target.Target, seal sidecar.Seal, requested time.Time) (*keyAccessLogs, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	j := &keyAccessLogs{
		project: t.CustodyProject, prefix: t.CustodyPrefix, requested: requested,
		vault:  t.Namespace + "/" + cmp.Or(template.Spec.ServiceAccountName, "default"),
		runner: target.SystemNamespace + "/" + target.RunnerAccount,
	}
	for _, pod := range pods {
		closed, err := readSealedPeriods(ctx, t, &pod, !seal.ReadsKeys())
		if err != nil {
			return nil, err
		}
		j.pods = append(j.pods, closed)
	}
	if seal.ReadsKeys() {
		j.drills, err = drillTimes(ctx, t)
	}
	return j, err
}

// known returns the time from which the logs of all pods are available. An earlier unseal may belong to a deleted pod.
func (j *keyAccessLogs) known() time.Time {
	var latest time.Time
	for _, p := range j.pods {
		if p.from.IsZero() {
			return j.requested // the log is empty
		}
		latest = timeline.Later(latest, p.from)
	}
	return latest
}

// keyReads counts the successful reads of unseal keys, those that match an unseal, those that are older than the
// logs, and the denied reads.
type keyReads struct{ reads, matched, uncorrelated, refused int }

// explainEveryKeyRead correlates the logs, and counts the reads in seen. The runner's own read is the positive
// control: without it, an empty access log proves nothing.
func explainEveryKeyRead(seen *keyReads) OmegaMatcher {
	return conformance.Matcher(func(j *keyAccessLogs) error {
		var control bool
		known := j.known()
		for _, call := range j.calls {
			isKey := call.Project == j.project && strings.HasPrefix(call.Secret, j.prefix+"-"+target.ShareSecret)
			if call.Method != access || !isKey {
				continue
			}
			if call.Code != "OK" {
				seen.refused++
				continue
			}
			seen.reads++
			switch who := principal(call.Principal); {
			case who == j.runner:
				control = control || !call.At.Before(j.requested.Add(-skew))
			case who != j.vault:
				return fmt.Errorf("the key store's access log shows a read of %s by %q at %s; only Vault's service account %s and the runner %s should read unseal keys", call.Secret, call.Principal, stamp(call.At), j.vault, j.runner)
			case j.unsealing(call.At):
				seen.matched++
			case call.At.After(known):
				return fmt.Errorf("the key store's access log shows a read of %s by %s at %s, when the sidecar logs show no sealed Vault pod and no restore drill was running; every read must match an unseal operation (Vault does not audit sys/unseal)", call.Secret, who, stamp(call.At))
			default:
				seen.uncorrelated++
			}
		}
		if !control {
			return fmt.Errorf("the runner read %s-%s0 at %s, but the read is missing from the key store's access log (%d entries); enable DATA_READ audit logging for Secret Manager", j.prefix, target.ShareSecret, stamp(j.requested), len(j.calls))
		}
		return nil
	})
}

// unsealing reports whether a pod was sealed or a restore drill was running at the given time.
func (j *keyAccessLogs) unsealing(at time.Time) bool {
	holds := func(s span) bool { return s.holds(at) }
	sealed := func(p sealedPeriods) bool { return slices.ContainsFunc(p.spans, holds) }
	return slices.ContainsFunc(j.drills, holds) || slices.ContainsFunc(j.pods, sealed)
}

// principal normalizes a caller to namespace/account.
func principal(s string) string {
	if rest, ok := strings.CutPrefix(s, "system:serviceaccount:"); ok {
		return strings.Replace(rest, ":", "/", 1)
	}
	return s
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
