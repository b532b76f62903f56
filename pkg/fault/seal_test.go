package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

func heldEnv(t *testing.T, annotations map[string]string) (*Env, func() (string, bool), func() []Entry) {
	t.Helper()
	pod := &corev1.Pod{Name: "vault-0", Namespace: "vault", Annotations: annotations}
	journal, open := journalled(t)
	env := &Env{Client: fake.NewClientset(pod), Namespace: "vault", Container: "vault", RunID: "r1", Journal: journal}
	return env, func() (string, bool) {
		now, err := env.Client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		held, ok := now.Annotations[HoldAnnotation]
		return held, ok
	}, open
}

func TestHeldSeal(t *testing.T) { synctest.Test(t, testHeldSeal) }

func testHeldSeal(t *testing.T) {
	env, hold, open := heldEnv(t, nil)
	heldFirst := false
	injected, err := (&HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error {
		_, heldFirst = hold()
		return nil
	}}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !heldFirst {
		t.Error("the hold was not there when Vault was sealed")
	}
	if left := open(); len(left) != 1 || left[0].Ref.Kind != KindHold {
		t.Errorf("the journal has %v, want the hold", left)
	}
	// The fake API server's log has no seal message.
	ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := injected.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("a log without the seal: %v, want ErrNoWitness", err)
	}
	if err := injected.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if held, ok := hold(); ok {
		t.Errorf("the hold %q is there still", held)
	}
	if left := open(); len(left) != 0 {
		t.Errorf("the journal still has %v", left)
	}
}

// nodeLogs makes the API server return a log with the node's timestamps, filtered by SinceTime in whole seconds.
func nodeLogs(client *fake.Clientset, log func() string) {
	client.PrependReactor("get", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
		if a.GetSubresource() != "log" {
			return false, nil, nil
		}
		options, given := a.(k8stesting.GenericAction).GetValue().(*corev1.PodLogOptions), ""
		lines := strings.Split(strings.TrimSpace(log()), "\n")
		if options.TailLines != nil {
			lines = lines[len(lines)-int(*options.TailLines):]
		}
		for _, line := range lines {
			at, err := time.Parse(time.RFC3339Nano, strings.Fields(line)[0])
			if err != nil || !options.Timestamps {
				panic("a log without times")
			}
			if options.SinceTime == nil || !at.Before(options.SinceTime.Truncate(time.Second)) {
				given += line + "\n"
			}
		}
		return true, &runtime.Unknown{Raw: []byte(given)}, nil
	})
}

// The local clock may be ahead of or behind the node's, and an earlier seal may have happened in the same second.
func TestSealWitnessUsesTheNodeClock(t *testing.T) { synctest.Test(t, testSealWitnessUsesTheNodeClock) }

func testSealWitnessUsesTheNodeClock(t *testing.T) {
	for seals, want := range map[bool]error{true: nil, false: ErrNoWitness} {
		env, _, _ := heldEnv(t, nil)
		log := "2001-01-01T00:00:01.100000000Z core: vault is sealed\n2001-01-01T00:00:01.200000000Z core: vault is unsealed\n"
		nodeLogs(env.Client.(*fake.Clientset), func() string { return log })
		injected, err := (&HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error {
			if seals {
				log += "2001-01-01T00:00:01.300000000Z core: vault is sealed\n"
			}
			return nil
		}}).Inject(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
		defer cancel()
		if w, err := injected.Witness(ctx); !errors.Is(err, want) {
			t.Errorf("a Vault that sealed itself %v: witness %q (%v), want %v", seals, w.Evidence, err, want)
		}
	}
}

// sys/seal never responds. The seal counts only if the container has terminated Vault and a new process has started.
func TestAVaultThatHangsAsItSeals(t *testing.T) { synctest.Test(t, testAVaultThatHangsAsItSeals) }

func testAVaultThatHangsAsItSeals(t *testing.T) {
	const (
		began   = "2001-01-01T00:00:02.000000000Z core: marked as sealed\n"
		ended   = "2001-01-01T00:00:13.000000000Z " + endedMessage + "\n"
		started = "2001-01-01T00:00:15.000000000Z ==> " + startedMessage + "\n"
	)
	for name, c := range map[string]struct {
		logs     string
		witness  bool
		wantText string
	}{
		"is ended and starts again":    {logs: began + ended + started, witness: true, wantText: endedMessage},
		"is ended and does not return": {logs: began + ended, wantText: "does not contain: " + startedMessage},
		"is ended and waits for its sidecar": {
			logs: began + ended + "2001-01-01T00:00:15.000000000Z " + waitingMessage + "\n", witness: true, wantText: waitingMessage,
		},
		"is not ended": {logs: began, wantText: "hangs while sealing"},
		"never began":  {wantText: "with a hold: no answer"},
	} {
		env, _, _ := heldEnv(t, nil)
		// The same was logged before, and proves nothing.
		log := "2001-01-01T00:00:00.000000000Z " + endedMessage + "\n2001-01-01T00:00:01.000000000Z ==> " + startedMessage + "\n"
		nodeLogs(env.Client.(*fake.Clientset), func() string { return log })
		injected, err := (&HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error {
			log += c.logs
			return errors.New("no answer")
		}}).Inject(t.Context())
		var witness Witness
		if err == nil {
			ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
			witness, err = injected.Witness(ctx)
			cancel()
		}
		if output := fmt.Sprint(witness.Evidence, err); (err == nil) != c.witness || !strings.Contains(output, c.wantText) {
			t.Errorf("a Vault that %s: %q; want a witness: %t, and %q", name, output, c.witness, c.wantText)
		}
	}
}

// The witness of a hanging seal is a line that the stack's supervisor prints.
func TestStackLogsWhenItTerminatesVault(t *testing.T) {
	for file, message := range map[string]string{"requests.go": endedMessage, "prepare.go": waitingMessage} {
		source, err := os.ReadFile("../../bootstrap/internal/supervisor/" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(source), `logf("`+message+`")`) {
			t.Errorf("Vault's container does not log %q", message)
		}
	}
}

func TestHeldSealThatFailsLeavesNoHold(t *testing.T) {
	env, hold, _ := heldEnv(t, nil)
	_, err := (&HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error { return errors.New("denied") }}).Inject(t.Context())
	if err == nil {
		t.Error("a refused seal counts as injected")
	}
	if _, ok := hold(); ok {
		t.Error("the hold stays")
	}
}

func TestForeignHoldIsNotChanged(t *testing.T) {
	env, hold, _ := heldEnv(t, map[string]string{HoldAnnotation: "maintenance until six"})
	sealed := false
	_, err := (&HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error { sealed = true; return nil }}).Inject(t.Context())
	if !errors.Is(err, ErrUnavailable) || sealed {
		t.Errorf("error %v, sealed %t; want ErrUnavailable and nothing done", err, sealed)
	}
	if err := ReleaseHold(t.Context(), env.Client, Ref{Kind: KindHold, Namespace: "vault", Name: "vault-0"}); err != nil {
		t.Error(err)
	}
	if _, ok := hold(); !ok {
		t.Error("an operator's hold was removed")
	}
	if err := ReleaseHold(t.Context(), env.Client, Ref{Kind: KindHold, Namespace: "vault", Name: "gone"}); err != nil {
		t.Errorf("a pod that is gone: %v", err)
	}
}

func TestSealLine(t *testing.T) {
	for log, want := range map[string]bool{
		`{"@level":"info","@message":"vault is sealed","@module":"core"}` + "\n": true,
		"2026-05-01T12:00:00.000Z [INFO]  core: vault is sealed\n":               true,
		`{"@level":"info","@message":"marked as sealed","@module":"core"}`:       false,
		`{"@message":"error","error":"vault is sealed"}`:                         false,
		"": false,
		strings.Repeat("{}\n", 10) + `{"@message":"vault is sealed"}`: true,
	} {
		if line := lineWith(strings.NewReader(log), sealedMessage); (line != "") != want {
			t.Errorf("%q: found %q, want a line: %t", log, line, want)
		}
	}
}
