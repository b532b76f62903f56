package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

const (
	// responseTimeout is the time allowed for a running pod to respond, and to become active after it is unsealed.
	responseTimeout = time.Minute
	// votersTimeout is the time allowed for all pods to become voters. Autopilot observes a new server for 10 seconds.
	votersTimeout = 3 * time.Minute
	// pollInterval is how often a copy is queried.
	pollInterval = 200 * time.Millisecond
)

// errExited means that the Vault process exited on its own.
var errExited = errors.New("Vault exited during startup")

// refusal is a failure of Vault in a copy. It is a finding, not an error of the rehearsal.
type refusal struct{ Where, What string }

func (r *refusal) Error() string { return r.Where + ": " + r.What }

// servers runs the Vault processes of a copy: in pods, or locally in tests.
type servers interface {
	// client connects to one server, and route is how it does.
	client(name string) (*api.Client, func(), error)
	route(name string) route
	// joinRequest is the body of the request that joins another server to the first.
	joinRequest() map[string]any
	// lastWords returns the errors at the end of a server's log.
	lastWords(ctx context.Context, name string) string
	// logTail returns the end of a server's log, which is not redacted. It is empty if the log cannot be read.
	logTail(ctx context.Context, name string) string
	exited(ctx context.Context, name string) bool
	// reachable returns an error if the platform that runs the servers does not respond.
	reachable(ctx context.Context) error
}

// route is how this process reaches one server of a copy.
type route struct {
	scheme string
	ca     []byte
	dial   func(context.Context) (net.Conn, error)
}

func (r route) client() (*api.Client, func(), error) {
	return standalone.Client(r.ca, r.scheme, r.dial)
}

// raftCopy is a copy as seen through Vault's API.
type raftCopy struct {
	servers
	names []string
	// received means that the snapshot was sent. An earlier failure is not caused by the snapshot.
	received bool
	// size is the size of the snapshot. Each standby receives and loads that much data when it joins.
	size int64
	// standIn implements behavior.StandIns for a pod. It may be nil.
	standIn func(ctx context.Context, pod string, kind behavior.StandIn) (behavior.Endpoint, error)
}

// withClient calls do with a client of one pod.
func (c *raftCopy) withClient(pod, token string, do func(*api.Client) error) error {
	client, done, err := c.client(pod)
	if err != nil {
		return err
	}
	defer done()
	client.SetMaxRetries(0) // retries would hide failures
	client.SetToken(token)
	return do(client)
}

// restore loads the snapshot and forms a cluster of all pods. It returns how long
// clients would have waited until Vault was active again.
func (c *raftCopy) restore(ctx context.Context, o *original, p *past) (open time.Duration, err error) {
	begin := time.Now()
	c.size = p.snapshot.Size()
	for _, pod := range c.names {
		if err := c.awaitAnswer(ctx, pod); err != nil {
			return 0, err
		}
	}
	if err := c.load(ctx, o, p); err != nil {
		return 0, err
	}
	if err := c.reopen(ctx, o.unsealKeys()); err != nil {
		return 0, err
	}
	clusterID, err := c.awaitActive(ctx, "the unsealed Vault becomes active")
	if err != nil {
		return 0, err
	}
	open = time.Since(begin)
	if p.backup {
		if o.clusterID != "" && clusterID != o.clusterID {
			return open, &refusal{"the snapshot", fmt.Sprintf("it belongs to the Vault with cluster ID %s, but this Vault has %s", clusterID, o.clusterID)}
		}
		if p.auditUnknown {
			return open, errAuditUnknown
		}
		p.token, err = c.logIn(ctx, o)
		if err != nil {
			return open, err
		}
	}
	for _, pod := range c.names[1:] {
		if err := c.join(ctx, pod, o.unseal); err != nil {
			return open, err
		}
	}
	return open, c.awaitVoters(ctx, p.token)
}

// until polls a pod until do succeeds. On timeout, it returns the last error as a refusal, unless the cluster failed
// or autopilot deadlocked.
func (c *raftCopy) until(ctx context.Context, limit time.Duration, pod, token, what string, do func(context.Context, *api.Client) error) error {
	retry := kube.Retry{Interval: pollInterval, Timeout: limit, Pending: "no request was sent",
		Permanent: func(err error) bool { return errors.Is(err, errExited) }}
	err := c.withClient(pod, token, func(client *api.Client) error {
		return retry.Do(ctx, func(ctx context.Context) error { return do(ctx, client) })
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errExited):
		return &refusal{"pod " + pod, "Vault exited during startup; " + c.lastWords(ctx, pod)}
	case ctx.Err() != nil:
		return fmt.Errorf("the run timed out while waiting until %s: %w", what, err)
	}
	if gone := c.reachable(ctx); gone != nil {
		return fmt.Errorf("%w: %w", ErrCluster, gone)
	}
	if deadlock := c.deadlock(ctx); deadlock != nil {
		return deadlock
	}
	return &refusal{"pod " + pod, fmt.Sprintf("timed out after %s while waiting until %s: %s; %s", limit, what, errortext.Why(err), c.lastWords(ctx, pod))}
}

// errDeadlock means that Vault deadlocked while it stopped autopilot, before a restore or during a step-down. Vault
// holds the lock of the Raft backend while it waits for autopilot, and a periodic update that has just started needs
// the same lock. That depends only on timing, so it is not a finding about the upgrade or the snapshot.
var errDeadlock = errors.New("Vault deadlocked while it stopped autopilot, which can happen with any data on a busy node")

// deadlock returns errDeadlock if a pod began to stop autopilot and logged no later step of the teardown. Call it only
// after a timeout, because a healthy pod passes through that state.
func (c *raftCopy) deadlock(ctx context.Context) error {
	for _, pod := range c.names {
		log := c.logTail(ctx, pod)
		last := func(message string) int { return strings.LastIndex(log, message) }
		if last("stopping raft active node") > max(last("stopping rollback manager"), last("pre-seal teardown complete")) {
			return fmt.Errorf("pod %s: %w: repeat the run", pod, errDeadlock)
		}
	}
	return nil
}

// failed classifies the error of a single request. If Vault neither responded nor exited, the connection or the
// machine is the cause, which says nothing about the upgrade.
func (c *raftCopy) failed(ctx context.Context, pod string, err error, refused refusal) error {
	if response := (*api.ResponseError)(nil); errors.As(err, &response) || c.exited(ctx, pod) {
		return &refused
	}
	return fmt.Errorf("pod %s of the copy did not respond: %w", pod, err)
}

// awaitAnswer waits until Vault responds in a pod. It returns a refusal if Vault exits first.
func (c *raftCopy) awaitAnswer(ctx context.Context, name string) error {
	return c.until(ctx, responseTimeout, name, "", "Vault responds", func(ctx context.Context, client *api.Client) error {
		_, err := client.Sys().SealStatusWithContext(ctx)
		if err == nil {
			return nil
		}
		if c.exited(ctx, name) {
			return errExited
		}
		return err
	})
}

// awaitActive waits until the first pod can serve requests, and returns its cluster ID.
func (c *raftCopy) awaitActive(ctx context.Context, what string) (clusterID string, err error) {
	err = c.until(ctx, loadTimeout(c.size), c.names[0], "", what, func(ctx context.Context, client *api.Client) error {
		health, err := client.Sys().HealthWithContext(ctx)
		switch {
		case err != nil:
			return err
		case health.Sealed:
			return errors.New("Vault is sealed")
		case health.Standby:
			if _, err := c.active(ctx); err != nil {
				return err
			}
		}
		clusterID = health.ClusterID
		return nil
	})
	return clusterID, err
}

// load restores the snapshot into the first pod, which must be initialized for that. Vault responds before it has
// loaded the snapshot. With a Shamir seal it then seals itself, and with auto-unseal it continues with the new data.
func (c *raftCopy) load(ctx context.Context, o *original, p *past) error {
	first := c.names[0]
	return c.withClient(first, "", func(client *api.Client) error {
		client.SetClientTimeout(responseTimeout) // initialization includes a leader election
		// Vault caches the number of keys until it restarts, so it must be the original's.
		request := &api.InitRequest{SecretShares: o.shares, SecretThreshold: o.threshold}
		if o.seal != nil {
			request = &api.InitRequest{RecoveryShares: max(o.shares, 1), RecoveryThreshold: max(o.threshold, 1)}
		}
		made, err := client.Sys().InitWithContext(ctx, request)
		if err != nil {
			return c.failed(ctx, first, err, refusal{"pod " + first, "cannot initialize an empty Vault: " + errortext.Why(err)})
		}
		var own [][]byte
		for _, key := range made.KeysB64 {
			own = append(own, []byte(key))
		}
		if err := c.open(ctx, first, own); err != nil {
			return err
		}
		emptyID, err := c.awaitActive(ctx, "the empty Vault becomes active")
		if err != nil {
			return err
		}
		client.SetToken(made.RootToken)
		c.received = true
		client.SetClientTimeout(0) // a large snapshot is slow; ctx limits it
		//lint:ignore ownership the client has the root token of the empty copy that was initialized above
		if err := client.Sys().RaftSnapshotRestoreWithContext(ctx, p.snapshot.Reader(ctx), true); err != nil {
			return c.failed(ctx, first, err, refusal{"the snapshot", "Vault rejected it: " + errortext.Why(err)})
		}
		sealed := false
		err = c.until(ctx, loadTimeout(c.size), first, "", "the snapshot is loaded", func(ctx context.Context, client *api.Client) error {
			status, err := client.Sys().SealStatusWithContext(ctx)
			if err != nil {
				return err
			}
			sealed = status.Sealed
			if !sealed && (o.seal == nil || status.ClusterID == "" || status.ClusterID == emptyID) {
				return errors.New("Vault has not replaced its data yet")
			}
			return nil
		})
		if err == nil && sealed && o.seal != nil {
			return &refusal{"the snapshot", "Vault sealed itself after loading it, so the seal's key may not decrypt it; " + c.lastWords(ctx, first)}
		}
		return err
	})
}

// reopen unseals the first pod after it has sealed itself. Vault reports that it is sealed before it has stopped
// Raft and its background tasks, so reopen waits for that.
//
// The copy must not reach the original. Until its own election it takes the active node in the snapshot for its leader,
// and if that node replies that the copy is not a member, the copy shuts down permanently.
func (c *raftCopy) reopen(ctx context.Context, keys [][]byte) error {
	if len(keys) == 0 {
		return nil
	}
	if err := c.until(ctx, responseTimeout, c.names[0], "", "Vault finishes sealing", func(ctx context.Context, client *api.Client) error {
		_, err := client.Sys().ResetUnsealProcessWithContext(ctx) // blocks while Vault seals
		return err
	}); err != nil {
		return err
	}
	if err := pause(ctx, vaultclient.PortRelease); err != nil {
		return err
	}
	return c.open(ctx, c.names[0], keys)
}

// loadTimeout is the time allowed to load a snapshot: one minute, plus one per GiB.
func loadTimeout(size int64) time.Duration {
	return time.Minute + time.Duration(size>>20)*time.Minute/1024
}

// open unseals a pod.
func (c *raftCopy) open(ctx context.Context, pod string, shares [][]byte) error {
	return c.withClient(pod, "", func(client *api.Client) error {
		client.SetClientTimeout(loadTimeout(c.size)) // the last key starts Raft, which opens the data
		if _, err := vaultclient.Unseal(ctx, client.Sys(), shares); err != nil {
			why := fmt.Sprintf("cannot be unsealed with the original Vault's unseal keys: %s; %s", errortext.Why(err), c.lastWords(ctx, pod))
			return c.failed(ctx, pod, err, refusal{"pod " + pod, why})
		}
		return nil // a joining pod unseals only after the active pod admits it
	})
}

// join makes an empty pod a standby of the first.
func (c *raftCopy) join(ctx context.Context, pod string, shares [][]byte) error {
	if err := c.until(ctx, responseTimeout, pod, "", "the pod joins the cluster", func(ctx context.Context, client *api.Client) error {
		_, err := client.Logical().WriteWithContext(ctx, "sys/storage/raft/join", c.joinRequest())
		return err
	}); err != nil {
		return err
	}
	if err := c.open(ctx, pod, shares); err != nil {
		return err
	}
	return c.until(ctx, loadTimeout(c.size), pod, "", "the standby is unsealed", func(ctx context.Context, client *api.Client) error {
		status, err := client.Sys().SealStatusWithContext(ctx)
		if err == nil && status.Sealed {
			return errors.New("Vault is sealed")
		}
		return err
	})
}

// awaitVoters waits until autopilot reports all pods as healthy voters.
func (c *raftCopy) awaitVoters(ctx context.Context, token string) error {
	return c.until(ctx, votersTimeout, c.names[0], token, "all pods are Raft voters", func(ctx context.Context, client *api.Client) error {
		state, err := client.Sys().RaftAutopilotStateWithContext(ctx)
		if err == nil && (state == nil || !state.Healthy || len(state.Voters) != len(c.names)) {
			return fmt.Errorf("autopilot reports: %v", state)
		}
		return err
	})
}

// leadership is one period in which a pod is active.
type leadership struct {
	pod   string
	since int64 // Unix nanoseconds on the pod's clock
}

// active finds the pod that is active now.
func (c *raftCopy) active(ctx context.Context) (leadership, error) {
	for _, name := range c.names {
		var leader *api.LeaderResponse
		err := c.withClient(name, "", func(client *api.Client) (err error) {
			leader, err = client.Sys().LeaderWithContext(ctx)
			return err
		})
		if err == nil && leader.IsSelf {
			return leadership{name, leader.ActiveTime.UnixNano()}, nil
		}
	}
	return leadership{}, errors.New("no pod of the copy is active")
}
