package fault

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestAKernelThatCannotPartitionIsDetected(t *testing.T) {
	bin := t.TempDir()
	const program = `case " $* " in *" $UNSUPPORTED "*) printf "no\ntable\n" >&2; exit 1 ;; esac`
	for name, script := range map[string]string{"unshare": `shift; exec "$@"`, "ipset": program, "iptables": program} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	daemon := daemonAt("n")
	daemon.Spec.Containers = []corev1.Container{{Name: "chaos-daemon"}}
	env := &Env{Client: fake.NewClientset(pod, daemon), Namespace: "vault"}
	env.commands = func(_ context.Context, c kube.Command) (string, error) { return shell(t, c.Args[2]), nil }
	// The last row shows that an updated kernel is accepted.
	for _, c := range []struct{ unsupported, want string }{
		{"INPUT", "of legacy iptables (no table)"},
		{"list:set", "lacks the ipset type list:set"}, {"--match-set", "lacks the iptables match"}, {"nothing", ""},
	} {
		t.Setenv("UNSUPPORTED", c.unsupported)
		probed := env.ProbeSharedKernel(t.Context())
		_, partitioned := env.victims(t.Context(), []string{pod.Name})
		for _, err := range []error{probed, partitioned} {
			if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("without %s: got %v, want %q", c.unsupported, err, c.want)
			}
		}
	}
}
