package nextstart

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// Running is the state of the running pods. Its zero value is a Vault that does not run, such as one that exists only as
// manifests. It holds credentials, so it must not be logged or stored.
type Running struct {
	pods   []running
	traits target.Traits
	// clientCA and serverName are used to verify the pods' certificates.
	clientCA   []byte
	serverName string
	// listeners are from sys/config/state/sanitized, if the active pod has no copy of its configuration.
	listeners vaulthcl.Blocks
	// stateErr and serversErr are the failed requests for that state and for the Raft configuration.
	stateErr, serversErr error
}

// Reader calls do with a client of the active pod that may read Vault's configuration.
type Reader func(do func(*api.Client) error) error

// Observe queries all pods. A pod that does not respond is not an error.
func (s *Start) Observe(ctx context.Context, t *target.Target, traits target.Traits, read Reader) (*Running, error) {
	states, err := t.State(ctx)
	if err != nil {
		return nil, err
	}
	live := &Running{pods: make([]running, len(states)), traits: traits, clientCA: t.CA, serverName: t.ServerName}
	var wait sync.WaitGroup
	for i, state := range states {
		wait.Go(func() { live.pods[i] = s.observePod(ctx, t, state) })
	}
	wait.Wait()
	responding := live.responding()
	for _, pod := range responding {
		pod.onlyCopy = len(responding) == 1
	}
	if current := live.current(); current.active && len(current.config.Listeners) == 0 {
		err := read(func(c *api.Client) error {
			state, err := c.Logical().ReadWithContext(ctx, "sys/config/state/sanitized")
			if err == nil && state != nil {
				current.raftPath, live.listeners = parseSanitized(state.Data)
			}
			return err
		})
		if err != nil {
			live.stateErr = vaultFailed("read sys/config/state/sanitized", err)
		}
	}
	if live.current().active && traits.Unknown[target.TraitServers] != "" {
		if live.traits.Servers, err = t.RaftServers(ctx); err != nil {
			live.serversErr = vaultFailed("read the Raft configuration", err)
		}
	}
	return live, ctx.Err()
}

func (s *Start) observePod(ctx context.Context, t *target.Target, state target.PodState) running {
	r := running{pod: state.Pod, vault: kube.Container(state.Pod.Spec, t.Container)}
	switch {
	case state.Err != nil:
		r.err = podFailed(&r, state.Err)
	case !state.Initialized:
		r.err = fmt.Errorf("pod %s is not initialized", state.Pod.Name)
	default:
		r = readPod(ctx, t, state.Pod)
	}
	if r.err == nil {
		r.active = state.IsSelf
		r.readEnvironment(ctx, s.Variables(s.Vault()))
	}
	if !t.Plaintext {
		r.chain, r.chainErr = t.ServedChain(ctx, state.Pod.Name, execTimeout)
		if r.chainErr != nil {
			r.chainErr = podFailed(&r, r.chainErr)
		}
	}
	return r
}

func parseSanitized(state map[string]any) (raftPath string, listeners vaulthcl.Blocks) {
	storage, _ := state["storage"].(map[string]any)
	settings, _ := storage[raft].(map[string]any)
	raftPath, _ = settings["path"].(string)
	entries, _ := state["listeners"].([]any)
	for _, entry := range entries {
		fields, _ := entry.(map[string]any)
		config, _ := fields["config"].(map[string]any)
		one := vaulthcl.Block{Attributes: vaulthcl.Attributes{}, Name: "listener", Type: fmt.Sprint(fields["type"])}
		for name, value := range config {
			one.Attributes[name] = fmt.Sprint(value)
		}
		listeners = append(listeners, one)
	}
	return raftPath, listeners
}

// printVariables prints the values of the variables in its arguments, with a NUL after each. A command that is executed
// in a container gets the environment that the container started with.
const printVariables = `for n; do eval "v=\${$n-}"; printf '%s\0' "$v"; done`

// shellName matches the names that printVariables can evaluate safely.
var shellName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// readEnvironment reads the variables whose running value the pod's spec does not show.
func (r *running) readEnvironment(ctx context.Context, next []podspec.Variable) {
	var names []string
	for _, v := range next {
		if v.Source.Name != "" && v.Err == nil {
			names = append(names, v.Name)
		}
	}
	for _, e := range r.vault.Env {
		if _, fromObject := podspec.EnvReference(e, ""); fromObject {
			names = append(names, e.Name)
		}
	}
	if len(r.vault.EnvFrom) > 0 { // a key may have been removed from the object
		names = append(names, decisiveVariables()...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !shellName.MatchString(name) })
	if len(names) == 0 {
		return
	}
	out, err := r.shell(ctx, printVariables, names...)
	values := strings.Split(out, "\x00")
	if err != nil || len(values) != len(names)+1 {
		r.execErr = execFailed(r, err)
		return
	}
	r.environment = map[string]string{}
	for i, name := range names {
		r.environment[name] = values[i]
	}
}

// responding returns the initialized pods that could be queried.
func (live *Running) responding() []*running {
	var all []*running
	for i := range live.pods {
		if live.pods[i].err == nil {
			all = append(all, &live.pods[i])
		}
	}
	return all
}

// current returns the active pod, or else any that responds. If no pod responds, the result has an error.
func (live *Running) current() *running {
	all := live.responding()
	if len(all) == 0 {
		return &running{err: errNotRunning}
	}
	return all[max(0, slices.IndexFunc(all, func(r *running) bool { return r.active }))]
}

// named returns the pod with a name. If that pod does not exist, the result has an error.
func (live *Running) named(name string) *running {
	for i := range live.pods {
		if live.pods[i].pod.Name == name {
			return &live.pods[i]
		}
	}
	return &running{err: errors.New("pod " + name + " does not exist")}
}

// started returns when Vault's container was started; zero if it does not run.
func (r *running) started() time.Time { return podspec.ContainerStart(&r.pod, r.vault.Name) }

func (live *Running) podObjects() (all []corev1.Pod) {
	for _, one := range live.pods {
		all = append(all, one.pod)
	}
	return all
}

// hasConfig reports whether config is the pod's entire configuration.
func (r *running) hasConfig() bool {
	return len(r.mounted) == 0 && r.config.incomplete == nil && len(r.config.Storage) > 0
}
