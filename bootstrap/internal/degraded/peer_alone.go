package degraded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// The routes for the supervisor of a peer whose sidecar is down.
const (
	AloneRoute    = "POST " + control.AlonePath
	StepDownRoute = "POST " + control.StepDownPath
)

// ServeAlone records that a peer has no sidecar, and succeeds if this pod could take over. The request is not
// authenticated, and can only delay this pod's candidacy by a fraction of a second.
func (w *Watcher) ServeAlone(out http.ResponseWriter, request *http.Request) {
	err := w.Control.SetPeerAlone()
	if err == nil {
		_, err = w.followedLeader(request.Context())
	}
	if err != nil {
		http.Error(out, err.Error(), http.StatusServiceUnavailable)
	}
}

// ServeStepDown requests the step-down of the leader. The request is not authenticated, so it must come from the
// leader's pod, and this sidecar tests whether the leader's is down. That alone would also hold during a re-execution.
func (w *Watcher) ServeStepDown(out http.ResponseWriter, request *http.Request) {
	source, _, _ := net.SplitHostPort(request.RemoteAddr) // set by net/http
	err := w.replaceLeader(request.Context(), source)
	if err != nil {
		http.Error(out, err.Error(), http.StatusServiceUnavailable)
	}
}

// followedLeader returns an error unless the local Vault is a standby that keeps running.
func (w *Watcher) followedLeader(ctx context.Context) (vault.Leader, error) {
	leader, err := delay.Within(ctx, slow, w.Vault.Leader)
	if err == nil && (leader.Self || w.Control.StopBegun()) {
		err = errors.New("this pod is active or stopping")
	}
	return leader, err
}

func (w *Watcher) replaceLeader(ctx context.Context, source string) error {
	locked := w.replacing.TryLock()
	if !locked {
		return errors.New("another step-down is in progress")
	}
	defer w.replacing.Unlock()
	leader, err := w.followedLeader(ctx)
	if err != nil {
		return err
	}
	address, err := url.Parse(leader.Address)
	if err != nil {
		return fmt.Errorf("reading the leader's address: %w", err)
	}
	pod := cmp.Or(connect.PodOf(address), address.Host)
	if w.Peers[pod] == nil {
		return fmt.Errorf("the leader %q is not one of the peers", leader.Address)
	}
	ip, _ := w.Peers[pod].LostConnections(ctx, 1, slow)
	if ip != source {
		return fmt.Errorf("the request is not from the leader's pod, %s", pod)
	}
	_, err = delay.Within(ctx, fast, w.Sidecars[pod].Certificate)
	if err == nil {
		return fmt.Errorf("the sidecar of %s responds", pod)
	}
	token, err := delay.Within(ctx, moveTimeout, func(ctx context.Context) ([]byte, error) {
		return w.Ring.Get(ctx, w.Ring.Handover())
	})
	if err != nil {
		return err
	}
	defer clear(token)
	// This waits while the leader loads. A standby would forward the step-down to its successor.
	leader, err = w.Peers[pod].Leader(ctx)
	if err != nil {
		return err
	}
	if !leader.Self {
		return fmt.Errorf("%s is not active", pod)
	}
	err = w.Peers[pod].StepDown(ctx, token)
	if err == nil {
		w.Log.Warn("moving leadership away from a pod whose sidecar is down", "leader", pod)
	}
	return err
}
