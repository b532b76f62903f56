package standby

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// The logs are from reported startup failures.
func TestDiagnoseLog(t *testing.T) {
	for name, c := range map[string]struct{ log, quoted, remediation string }{
		"a bad page of vault.db": {
			"==> Vault server configuration:\npanic: page 10 already freed\n\ngoroutine 1 [running]:\nmain.main()\n\t/main.go:7\n",
			"panic: page 10 already freed", "delete its PVC and the pod",
		},
		"the token of a transit seal has expired": {
			"Error parsing Seal configuration: Error making API request.\n\nURL: PUT http://vault/v1/transit/encrypt/unseal\nCode: 403. Errors:\n\n* permission denied\n",
			"Error parsing Seal configuration", "renew the seal's credentials",
		},
		"a duplicate setting": {
			"error loading configuration from /vault/config/vault.hcl: The argument \"disable_mlock\" at 3:1 was already set. Each argument can only be defined once\n",
			"disable_mlock", "remove the duplicate setting",
		},
		"an empty pod with a Shamir seal cannot join": {
			"2026-01-06T06:00:00.403Z [INFO]  core: seal configuration missing, not initialized\n" +
				"2026-01-06T06:00:01.000Z [ERROR] core: failed to retry join raft cluster: err=\"failed to read CA file\"\n" +
				"2026-01-06T06:00:02.000Z [INFO]  core: security barrier not initialized\n",
			"failed to read CA file", "retry_join",
		},
		"an empty pod waits":  {"[INFO]  core: seal configuration missing, not initialized\n", "not initialized", ""},
		"something else":      {"starting\npanic: runtime error: index out of range\ngoroutine 1\n", "index out of range", ""},
		"no error in the log": {"starting\nlistening\n", "listening", ""},
	} {
		quoted, remediation := diagnoseLog(c.log)
		if !strings.Contains(quoted, c.quoted) || !strings.Contains(remediation, c.remediation) || (remediation == "") != (c.remediation == "") {
			t.Errorf("%s: %q and %q, want %q and %q", name, quoted, remediation, c.quoted, c.remediation)
		}
	}
	if quoted, _ := diagnoseLog("error " + strings.Repeat("é", 1000)); len([]rune(quoted)) != maxQuoteLength+1 {
		t.Errorf("%d characters of a long line are quoted", len([]rune(quoted)))
	}
	if got := sealedReason(&api.SealStatusResponse{}, "bank-vaults", ""); !strings.Contains(got, "bank-vaults did not unseal it") {
		t.Errorf("a pod that is left sealed: %q", got)
	}
	if got := reason("its container vault ended 4 times", ""); got != "its container vault ended 4 times" {
		t.Errorf("without a log: %q", got)
	}
}

func TestRestartByAProbeIsNotBlamedOnTheUnsealer(t *testing.T) {
	r := &conformance.Case{Log: timeline.New(nil)}
	for i, step := range []struct {
		kind        timeline.Kind
		value, want string
	}{
		{timeline.Exit, "", "bank-vaults did not unseal it"},
		{timeline.Exit, timeline.LivenessProbe, "restarted again before it was unsealed (liveness probe)"},
		{timeline.Seal, "unsealed", "bank-vaults did not unseal it"},
		{timeline.Exit, timeline.LivenessProbe, "bank-vaults did not unseal it"},
	} {
		r.Log.Append(timeline.Event{At: time.Unix(int64(i), 0), Kind: step.kind, Subject: "vault-1", Value: step.value})
		got := sealedReason(&api.SealStatusResponse{}, "bank-vaults", trial.RepeatedExit(r, "vault-1"))
		if !strings.Contains(got, step.want) {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

func podWith(states ...corev1.ContainerStatus) *corev1.Pod {
	return &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: states}}
}

func TestPodStatusDiagnosis(t *testing.T) {
	running := corev1.ContainerStatus{Name: "bootstrap", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	crashed := corev1.ContainerStatus{Name: "vault", RestartCount: 3, State: waiting}
	crashed.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 2}
	mount := corev1.ContainerStatus{Name: "vault", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}}}
	unschedulable := podWith()
	unschedulable.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes are available"}}
	for want, c := range map[string]struct {
		pod   *corev1.Pod
		loops bool
	}{
		"container vault exited 3 times, most recently with exit code 2": {podWith(running, crashed), true},
		"container vault is waiting: ContainerCreating":                  {podWith(running, mount), false},
		"the pod cannot be scheduled: 0/3 nodes are available":           {unschedulable, false},
		"": {podWith(running), false},
	} {
		if got := notRunningReason(c.pod); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q, want %q", got, want)
		}
		if loops := crashLoops(c.pod, nil); loops != c.loops {
			t.Errorf("%q: crash loop %t, want %t", want, loops, c.loops)
		}
	}
}

func TestLogOfAContainerThatJustRestarted(t *testing.T) {
	const denied, starting, unknown = "error parsing Seal configuration: 403", "[INFO] proxy environment", "error: unknown"
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	created := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}
	for name, c := range map[string]struct {
		state                   corev1.ContainerState
		current, previous, want string
	}{
		"the new instance has not started":     {created, "", unknown, unknown},
		"the new instance has not failed yet":  {created, starting, denied, denied},
		"the previous log is already deleted":  {created, unknown, "", unknown},
		"a running Vault has passed the error": {running, starting, denied, starting},
	} {
		status := corev1.ContainerStatus{Name: "vault", State: c.state}
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1}
		logs := map[bool]string{false: c.current, true: c.previous}
		got := relevantLog(podWith(status), "vault", func(previous bool) string { return logs[previous] })
		if got != c.want {
			t.Errorf("%s: the log is %q, want %q", name, got, c.want)
		}
	}
}

// A long-running pod accumulates the restarts from all earlier faults.
func TestKilledPodIsNotAStartupCrash(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	lived := func(d time.Duration) *corev1.ContainerStateTerminated {
		return &corev1.ContainerStateTerminated{StartedAt: metav1.NewTime(at), FinishedAt: metav1.NewTime(at.Add(d))}
	}
	waits := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	for name, c := range map[string]struct {
		restarts         int32
		state            corev1.ContainerState
		last             *corev1.ContainerStateTerminated
		crashesAtStartup bool
	}{
		"exits at each start":    {4, waits, lived(2 * time.Second), true},
		"killed a moment ago":    {9, corev1.ContainerState{Terminated: lived(time.Hour)}, lived(2 * time.Second), false},
		"killed, and waits":      {9, waits, lived(time.Hour), false},
		"runs again":             {4, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, lived(2 * time.Second), false},
		"exited once at startup": {1, waits, lived(2 * time.Second), false},
	} {
		status := corev1.ContainerStatus{Name: "vault", RestartCount: c.restarts, State: c.state}
		status.LastTerminationState.Terminated = c.last
		if got := neverStarts(podWith(status)); got != c.crashesAtStartup {
			t.Errorf("%s: %t, want %t", name, got, c.crashesAtStartup)
		}
	}
}

func TestSealedReasonNamesOnlyWhatTheStatusShows(t *testing.T) {
	for want, seal := range map[string]api.SealStatusResponse{
		"was removed from the Raft cluster":    {RemovedFromCluster: new(true)},
		"has received only 1 of 2 unseal keys": {Progress: 1, T: 2},
		"whether it reached the pod":           {T: 2},
	} {
		if got := sealedReason(&seal, "bank-vaults", ""); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
