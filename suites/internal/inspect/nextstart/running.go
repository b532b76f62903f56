package nextstart

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// execTimeout limits a command in a running pod.
const execTimeout = 10 * time.Second

var errNotRunning = errors.New("no initialized Vault pod responds")

// running is the state of an initialized pod.
type running struct {
	err    error // set if no pod could be queried
	pod    corev1.Pod
	vault  corev1.Container
	status api.SealStatusResponse
	// declared means that the pod exists only in manifests.
	declared bool
	// onlyCopy means that no other pod has a copy of the data.
	onlyCopy bool
	// config has the files that the pod loaded and that cannot have changed since.
	config stanzas
	// mounted are the --config paths that config lacks, because the kubelet updates their files.
	mounted []string
	// raftPath is from sys/config/state/sanitized; empty if that is not available.
	raftPath string
	// execErr explains why config or environment is empty.
	execErr error
	// shell runs a script in Vault's container.
	shell func(ctx context.Context, script string, args ...string) (string, error)

	// Only [Start.Observe] sets the following fields.

	active bool
	// chain has the certificates that the pod serves, and chainErr explains why it is empty.
	chain    []*x509.Certificate
	chainErr error
	// environment has the values that the container started with, for the variables that come from objects.
	environment map[string]string
}

// readRunning queries the active pod, or else any initialized one.
func readRunning(ctx context.Context, t *target.Target) running {
	states, err := t.State(ctx)
	if err != nil {
		return running{err: requestFailed("list pods", err)}
	}
	states = slices.DeleteFunc(states, func(s target.PodState) bool { return s.Err != nil || !s.Initialized })
	if len(states) == 0 {
		return running{err: errNotRunning}
	}
	pod := states[max(0, slices.IndexFunc(states, func(s target.PodState) bool { return s.IsSelf }))].Pod
	r := readPod(ctx, t, pod)
	r.onlyCopy = len(states) == 1
	if _, known := r.config.Storage.OfType(raft).Last(); !known && r.status.StorageType == raft {
		if state, err := t.ReadPrivilegedOn(ctx, pod.Name, "sys/config/state/sanitized"); err == nil {
			r.raftPath, _ = parseSanitized(state.Data)
		}
	}
	return r
}

// readPod reads the seal status and the configuration of a pod.
func readPod(ctx context.Context, t *target.Target, pod corev1.Pod) running {
	r := running{pod: pod, vault: kube.Container(pod.Spec, t.Container)}
	client, done, err := t.Pod(ctx, pod.Name)
	if err != nil {
		r.err = podFailed(&r, err)
		return r
	}
	defer done()
	status, err := client.Sys().SealStatusWithContext(ctx)
	if err != nil {
		r.err = vaultFailed("read sys/seal-status from pod "+pod.Name, err)
		return r
	}
	r.status, r.shell = *status, shellIn(t, pod)
	r.readConfig(ctx)
	return r
}

func shellIn(t *target.Target, pod corev1.Pod) func(context.Context, string, ...string) (string, error) {
	return func(ctx context.Context, script string, args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, execTimeout)
		defer cancel()
		return t.ExecOutput(ctx, pod.Name, append([]string{"sh", "-c", script, "sh"}, args...)...)
	}
}

// printFiles prints the configuration at the paths in its arguments, with a NUL after each file.
const printFiles = `for p; do for f in "$p" "$p"/*.hcl "$p"/*.json; do if [ -f "$f" ]; then cat "$f"; printf '\0'; fi; done; done`

// readConfig reads the configuration files that were written at startup, as HashiCorp's chart and bank-vaults do. Files
// that are mounted from an object are useless here, because the kubelet updates them, except with subPath.
func (r *running) readConfig(ctx context.Context) {
	named, implied, _ := podspec.ConfigPaths(strings.Join(slices.Concat(r.vault.Command, r.vault.Args), " ") + "\n")
	var paths []string
	for _, at := range slices.Concat(implied, named) {
		if mount, _ := podspec.MountOf(r.vault, at); mount != nil && mount.SubPath == "" && podspec.VolumeNamed(r.pod.Spec, mount.Name).EmptyDir == nil {
			r.mounted = append(r.mounted, at)
		} else {
			paths = append(paths, at)
		}
	}
	if len(paths) == 0 {
		return
	}
	out, err := r.shell(ctx, printFiles, paths...)
	if err != nil {
		r.execErr = execFailed(r, err)
		return
	}
	var c podspec.Config
	for text := range strings.SplitSeq(out, "\x00") {
		c.Files = append(c.Files, podspec.File{Data: []byte(text)})
	}
	r.config = parse(c)
}

// setting returns the running value of a setting that a variable overrides. It returns false if that is unknown.
func (r *running) setting(all vaulthcl.Blocks, kind string, s setting) (string, bool) {
	if value := r.environment[s.variable]; value != "" {
		return value, true
	}
	for _, e := range slices.Backward(r.vault.Env) {
		if e.Name == s.variable {
			return e.Value, e.ValueFrom == nil && podspec.Literal(e.Value)
		}
	}
	one, known := all.OfType(kind).Last()
	return one.Attributes[s.name], known
}
