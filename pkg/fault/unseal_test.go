package fault

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// unsealingRun is a run with --unseal. It unseals only when the test calls unseal, so it is otherwise like a killed run.
type unsealingRun struct {
	*manualVault
	env  *Env
	keys *target.KeyHolder
}

func (v *manualVault) startRun() *unsealingRun {
	t := v.t
	t.Helper()
	testutil.Must(t, os.MkdirAll(filepath.Join(v.artifacts, "r1"), 0o755))
	journal, err := OpenJournal(filepath.Join(v.artifacts, "r1", JournalFile), "r1")
	testutil.Must(t, err)
	t.Cleanup(func() { journal.Close() })
	vault, err := target.Find(t.Context(), v.config, target.Options{
		Namespace: "vault", File: v.targetFile, KeysFile: v.keysFile, ReadOnly: true,
	})
	testutil.Must(t, err)
	run := &unsealingRun{manualVault: v, env: &Env{
		Client: v.client, Namespace: "vault", Container: "vault", RunID: "r1", Journal: journal, RestartOnlyPod: true,
	}}
	run.keys, err = vault.KeyHolder()
	testutil.Must(t, err)
	testutil.Must(t, run.keys.Prepare(t.Context()))
	_, err = run.env.NewUnsealer(t.Context(), vault, run.keys, v.targetFile)
	testutil.Must(t, err)
	return run
}

func (r *unsealingRun) deletePod() {
	_, err := (&PodDelete{Env: r.env, Pod: "vault-0"}).Inject(r.t.Context())
	testutil.Must(r.t, err)
	r.replacePod(0)
}

func (r *unsealingRun) killContainer() {
	testutil.Must(r.t, r.env.recordChaos(r.t.Context(), r.env.sigkill("kill", "vault-0", "vault")))
	r.restartContainer(0)
}

func (r *unsealingRun) partition() {
	testutil.Must(r.t, r.env.recordChaos(r.t.Context(), r.env.partitionObject("all", []string{"vault-0"}, nil, time.Minute)))
}

// beginCustomCheck returns the function that ends the check.
func (r *unsealingRun) beginCustomCheck() func() error {
	done, err := r.env.RecordAnyDeletions(r.t.Context(), time.Hour)
	testutil.Must(r.t, err)
	return done
}

func (r *unsealingRun) unseal() []*owned.Kept {
	kept, err := owned.Split(r.keys.Finish(r.t.Context()))
	testutil.Must(r.t, err)
	if len(kept) == 0 {
		r.setReady(true, time.Now())
	}
	return kept
}

// expect checks that Vault is unsealed or, if there is a reason, that it stays sealed for that reason.
func (v *manualVault) expect(kept []*owned.Kept, reason string) {
	t := v.t
	t.Helper()
	if got, want := v.sealed(), reason != ""; got != want {
		t.Fatalf("sealed: %t, want %t; kept: %v", got, want, kept)
	}
	if reason == "" && len(kept) == 0 {
		return
	}
	if reason == "" || len(kept) != 1 || !strings.Contains(kept[0].Reason, reason) {
		t.Fatalf("kept %v, want the reason %q", kept, reason)
	}
	if want := "kubectl --context CONTEXT -n vault exec -it vault-0 -c vault -- vault operator unseal"; kept[0].Command != want {
		t.Errorf("the command is %q, want %q", kept[0].Command, want)
	}
}

const (
	byOperator    = "sealed after it had been unsealed"
	beforeRestart = "sealed before its container restarted"
	noEvidence    = "neither its log nor its readiness"
)

func TestRecoverUnsealsOnlyWhatAKilledRunLeftSealed(t *testing.T) {
	for name, c := range map[string]struct {
		logLevel string
		history  func(*unsealingRun)
		reason   string
	}{
		"the run deleted the pod":      {"info", (*unsealingRun).deletePod, ""},
		"the run killed the container": {"info", (*unsealingRun).killContainer, ""},
		"a custom check deleted it twice": {"info", func(r *unsealingRun) {
			r.beginCustomCheck()
			r.replacePod(0)
			r.unseal()
			r.replacePod(10 * time.Minute)
		}, ""},
		"then its liveness probe restarted it": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.restartContainer(time.Hour)
		}, ""},
		"a partition made it exit": {"info", func(r *unsealingRun) { r.partition(); r.restartContainer(time.Minute) }, ""},
		"only readiness is proof":  {"warn", (*unsealingRun).deletePod, ""},
		"only the log is proof":    {"info", func(r *unsealingRun) { r.deletePod(); r.setReady(true, time.Now()) }, ""},
		"the log was rotated and the sealed pod is Ready": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.setReady(true, time.Now())
			r.rotated = true
		}, noEvidence},
		"an operator sealed it":                    {"info", (*unsealingRun).operatorSeals, noRestart},
		"an operator sealed it during a partition": {"info", func(r *unsealingRun) { r.partition(); r.operatorSeals() }, byOperator},
		"and then its liveness probe restarted it": {"info", func(r *unsealingRun) {
			r.partition()
			r.operatorSeals()
			r.restartContainer(0)
		}, beforeRestart},
		"an operator unsealed the run's pod and sealed it": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.Unseal()
			r.operatorSeals()
		}, byOperator},
		"the same without a log": {"warn", func(r *unsealingRun) { r.deletePod(); r.Unseal(); r.operatorSeals() }, noEvidence},
		"an operator replaced the run's pod": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.replacePod(0)
		}, noRestart},
		"the same, and the events have expired": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.replacePod(time.Hour)
			r.events = nil
		}, noRestart},
		"an operator replaced a pod that the run had unsealed": {"info", func(r *unsealingRun) {
			r.deletePod()
			r.unseal()
			r.replacePod(0)
			r.events = nil
		}, noRestart},
		"an operator replaced a pod whose container the run killed": {"info", func(r *unsealingRun) {
			r.killContainer()
			r.replacePod(0)
		}, noRestart},
	} {
		t.Run(name, func(t *testing.T) {
			v := newManualVault(t, c.logLevel)
			c.history(v.startRun())
			done := v.recover()
			v.expect(done.Kept, c.reason)
			if got, want := len(done.Removed) > 0, c.reason == ""; got != want {
				t.Errorf("reported as undone: %v", done.Removed)
			}
		})
	}
}

// Earlier releases recorded no restarts, so the proof is that the pod restarted while the run held its Lease.
func TestRecoverUnsealsForAnEarlierRelease(t *testing.T) {
	for name, c := range map[string]struct {
		history func(*manualVault)
		reason  string
	}{
		"restarted during the run": {func(v *manualVault) { v.replacePod(2 * time.Second) }, ""},
		"restarted after the run":  {func(v *manualVault) { v.replacePod(time.Minute) }, noRestart},
		"sealed by an operator":    {(*manualVault).operatorSeals, byOperator},
		"without the run's Lease":  {func(v *manualVault) { v.replacePod(2 * time.Second); v.leases = nil }, noRestart},
	} {
		t.Run(name, func(t *testing.T) {
			v := newManualVault(t, "info")
			leaveIn(t, filepath.Join(v.artifacts, "r1", JournalFile), "", Ref{Kind: kindUnseal, Namespace: "vault", Name: v.targetFile})
			v.leases = []coordinationv1.Lease{{ObjectMeta: labelled(claimName, ofARun)}}
			lease := &v.leases[0]
			c.history(v)
			lease.UID, lease.Spec.RenewTime = types.UID(name), new(metav1.NewMicroTime(time.Now().Truncate(time.Second)))
			expiredLeases.Store(lease.UID, renewedAt(lease))
			v.expect(v.recover().Kept, c.reason)
		})
	}
}

func TestLiveRunUnsealsOnlyWhatItRestarted(t *testing.T) {
	for name, c := range map[string]struct {
		history func(*unsealingRun)
		reason  string
	}{
		"the run deleted the pod twice": {func(r *unsealingRun) { r.deletePod(); r.unseal(); r.deletePod() }, ""},
		"and did not wait in between":   {func(r *unsealingRun) { r.deletePod(); r.deletePod() }, ""},
		"the container crashed":         {func(r *unsealingRun) { r.restartContainer(0) }, ""},
		"a custom fault deleted the pod": {func(r *unsealingRun) {
			testutil.Must(r.t, r.env.RecordDeletion(r.t.Context(), func(corev1.Pod) bool { return true }))
			r.replacePod(0)
		}, ""},
		"a custom check deleted the pod twice": {func(r *unsealingRun) {
			end := r.beginCustomCheck()
			r.replacePod(0)
			r.expect(r.unseal(), "")
			r.replacePod(0)
			testutil.Must(r.t, end())
		}, ""},
		"a custom check deleted the pod after a fault": {func(r *unsealingRun) {
			r.beginCustomCheck()
			r.killContainer()
			r.expect(r.unseal(), "")
			r.replacePod(0)
		}, ""},
		"a custom check deleted the sealed replacement": {func(r *unsealingRun) {
			r.beginCustomCheck()
			r.replacePod(0)
			r.replacePod(0)
		}, ""},
		"an operator sealed it, and a custom check deleted it": {func(r *unsealingRun) {
			r.operatorSeals()
			r.beginCustomCheck()
			r.replacePod(0)
		}, noRestart},
		"an operator replaced the pod of a finished custom check": {func(r *unsealingRun) {
			end := r.beginCustomCheck()
			r.replacePod(0)
			testutil.Must(r.t, end())
			r.expect(r.unseal(), "")
			r.replacePod(0)
		}, noRestart},
		"an operator deleted the pod": {func(r *unsealingRun) { r.replacePod(0) }, noRestart},
		"an operator deleted it during a declared kill": {func(r *unsealingRun) {
			testutil.Must(r.t, r.env.RecordDeletion(r.t.Context(), func(corev1.Pod) bool { return true }))
			r.killContainer()
			r.replacePod(0)
		}, noRestart},
		"an operator sealed it, and the run deleted it": {func(r *unsealingRun) { r.operatorSeals(); r.deletePod() }, noRestart},
		"an operator sealed it, and it restarted":       {func(r *unsealingRun) { r.operatorSeals(); r.restartContainer(0) }, beforeRestart},
		"an operator was faster than the run":           {func(r *unsealingRun) { r.deletePod(); r.Unseal(); r.operatorSeals() }, byOperator},
	} {
		t.Run(name, func(t *testing.T) {
			run := newManualVault(t, "info").startRun()
			c.history(run)
			run.expect(run.unseal(), c.reason)
		})
	}
}

func TestNextRunLeavesAPodThatWasSealedBeforeIt(t *testing.T) {
	v := newManualVault(t, "info")
	v.replacePod(0)
	run := v.startRun()
	run.restartContainer(0)
	run.expect(run.unseal(), noRestart)
	run.deletePod()
	run.expect(run.unseal(), noRestart)
}

// Vault also seals itself when it gets SIGTERM.
func TestGracefulExitIsNotAnOperatorsSeal(t *testing.T) {
	run := newManualVault(t, "info").startRun()
	<-run.Terminate()
	run.restartContainer(0)
	if !strings.Contains(run.previous, sealingMessage) {
		t.Fatalf("Vault did not log %q", sealingMessage)
	}
	run.expect(run.unseal(), "")
}

func TestEachPodOfADeploymentReplacesOneDeletedPod(t *testing.T) {
	existing := []types.UID{"a", "b"}
	u := &Unsealer{managed: map[types.UID]bool{}, restarts: []restart{
		{UID: "a", Deleted: true, Existing: existing}, {UID: "b", Deleted: true, Existing: existing},
	}}
	first, second := &corev1.Pod{UID: "c"}, &corev1.Pod{UID: "d"}
	u.settle(first, "1")
	u.settle(first, "2")
	if len(u.restarts) != 1 || !u.restarts[0].precedes(second) {
		t.Fatalf("after one replacement, the records are %v", u.restarts)
	}
	u.settle(second, "3")
	if len(u.restarts) != 0 {
		t.Errorf("after both replacements, the records are %v", u.restarts)
	}
}

func TestACustomCheckMayReplaceThePodOfADeploymentRepeatedly(t *testing.T) {
	u := &Unsealer{managed: map[types.UID]bool{}, restarts: []restart{
		{UID: "a", Deleted: true, Existing: []types.UID{"a"}, repeats: true},
	}}
	for _, uid := range []types.UID{"b", "c"} {
		replacement := &corev1.Pod{UID: uid, Name: "vault-" + string(uid)}
		if len(u.restarts) != 1 || !u.restarts[0].precedes(replacement) {
			t.Fatalf("before replacement %s, the records are %v", uid, u.restarts)
		}
		u.settle(replacement, string(uid))
	}
}

func TestRecoverUsesTheKeysFileOfAKilledRun(t *testing.T) {
	for name, withTargetFile := range map[string]bool{"with a target file": true, "without one": false} {
		t.Run(name, func(t *testing.T) {
			v := newManualVault(t, "info")
			v.keysFile = filepath.Join(filepath.Dir(v.targetFile), "shares")
			testutil.WriteFile(t, v.targetFile, "namespace: vault\nstatefulSet: vault\ntls: {plaintext: true}\n")
			if !withTargetFile {
				v.targetFile = ""
			}
			v.startRun().deletePod()
			v.expect(v.recover().Kept, "")
		})
	}
}
