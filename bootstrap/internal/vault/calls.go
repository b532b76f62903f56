package vault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/mod/semver"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// Seal is the part of sys/seal-status that the sidecar uses.
type Seal struct {
	Initialised, Sealed bool
	// Removed: the node was removed from its raft cluster and cannot be unsealed.
	Removed bool
	// Threshold and Progress describe the current unseal attempt, and Nonce identifies it.
	Threshold, Progress int
	Nonce               string
	// PreVote is true from Vault 1.18 on. Among such pods, a Raft election cannot make a healthy leader step down.
	PreVote bool
	// Migrating means that the configured seal is not the one that encrypted the data.
	Migrating bool
	// RecoveryKeys means that Vault unseals itself, so that Threshold refers to recovery keys.
	RecoveryKeys bool
	// Cluster is the cluster ID. It is empty while Vault is sealed.
	Cluster string
}

// Keys is the sys/init response. It is the only copy until the keys are stored.
type Keys struct {
	Shares [][]byte // base64, as Vault returned them
	Root   []byte
}

// Wipe overwrites the keys in memory.
func (k *Keys) Wipe() {
	for _, s := range k.Shares {
		clear(s)
	}
	clear(k.Root)
	k.Shares, k.Root = nil, nil
}

// SealStatus returns Vault's seal status.
func (c *Client) SealStatus(ctx context.Context) (Seal, error) {
	s, err := delay.Within(ctx, pollTimeout, c.api.Sys().SealStatusWithContext)
	if err != nil {
		return Seal{}, fmt.Errorf("reading Vault's seal status: %w", err)
	}
	return sealOf(s), nil
}

func sealOf(s *api.SealStatusResponse) Seal {
	return Seal{
		Initialised:  s.Initialized,
		Sealed:       s.Sealed,
		Removed:      s.RemovedFromCluster != nil && *s.RemovedFromCluster,
		Threshold:    s.T,
		Progress:     s.Progress,
		Nonce:        s.Nonce,
		PreVote:      semver.Compare("v"+s.Version, "v1.18.0") >= 0,
		Migrating:    s.Migration,
		Cluster:      s.ClusterID,
		RecoveryKeys: s.RecoverySeal,
	}
}

// Leader is the pod's sys/leader response.
type Leader struct {
	Self    bool
	Address string // of the active Vault's API; empty while there is none
	Applied uint64 // index up to which raft's log is applied; 0 without raft
	Stored  uint64 // last index in this pod's Raft log, which Vault reports as the committed index
}

// Leader queries the pod for the current leader. It fails on a sealed Vault.
func (c *Client) Leader(ctx context.Context) (Leader, error) {
	l, err := delay.Within(ctx, pollTimeout, c.api.Sys().LeaderWithContext)
	if err != nil {
		return Leader{}, fmt.Errorf("reading Vault's leader status: %w", err)
	}
	return Leader{Self: l.IsSelf, Address: l.LeaderAddress, Applied: l.RaftAppliedIndex, Stored: l.RaftCommittedIndex}, nil
}

// Active reports whether the pod's Vault is the leader.
func (c *Client) Active(ctx context.Context) (bool, error) {
	l, err := c.Leader(ctx)
	return l.Self, err
}

// Cluster returns Vault's cluster ID. It fails on a sealed Vault.
func (c *Client) Cluster(ctx context.Context) (string, error) {
	h, err := c.Health(ctx)
	if err == nil && h.Cluster == "" {
		err = errors.New("reading Vault's cluster ID: Vault reports none, so it is sealed or was only just unsealed")
	}
	return h.Cluster, err
}

// StepDown requests that Vault give up leadership. It returns before Vault has done so, and does nothing on a standby.
func (c *Client) StepDown(ctx context.Context, token []byte) error {
	client, err := c.As(token)
	if err != nil {
		return err
	}
	if err := client.Sys().StepDownWithContext(ctx); err != nil {
		return fmt.Errorf("requesting that Vault step down: %w", err)
	}
	return nil
}

// LongestRequest returns for how long the oldest request that Vault is serving has been running, or 0 if there is none.
func (c *Client) LongestRequest(ctx context.Context, token []byte) (time.Duration, error) {
	sent := time.Now()
	var running map[string]struct {
		Start time.Time `json:"start_time"`
	}
	err := c.ReadJSON(ctx, token, "sys/in-flight-req", nil, &running)
	if err != nil {
		return 0, err
	}
	var longest time.Duration
	for _, request := range running {
		longest = max(longest, sent.Sub(request.Start)) // negative for this request
	}
	return longest, nil
}

// ReadJSON decodes the response to a GET request for a path under /v1.
func (c *Client) ReadJSON(ctx context.Context, token []byte, path string, query map[string][]string, into any) error {
	client, err := c.As(token)
	if err != nil {
		return err
	}
	response, err := client.Logical().ReadRawWithDataWithContext(ctx, path, query)
	if response != nil {
		defer response.Body.Close()
	}
	if err == nil {
		err = response.DecodeJSON(into)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// Init initializes Vault. It ignores cancellation, because the response is the only copy of the keys.
func (c *Client) Init(ctx context.Context, shares, threshold int) (*Keys, error) {
	return c.initialize(ctx, &api.InitRequest{SecretShares: shares, SecretThreshold: threshold})
}

// InitAutoUnseal is Init for a Vault that unseals itself. The keys are recovery keys.
func (c *Client) InitAutoUnseal(ctx context.Context, shares, threshold int) (*Keys, error) {
	return c.initialize(ctx, &api.InitRequest{RecoveryShares: shares, RecoveryThreshold: threshold})
}

func (c *Client) initialize(ctx context.Context, request *api.InitRequest) (*Keys, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), initTimeout)
	defer cancel()
	r, err := c.api.Sys().InitWithContext(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("initializing Vault: %w", err)
	}
	shares, returned := request.SecretShares, r.KeysB64
	if request.RecoveryShares > 0 {
		shares, returned = request.RecoveryShares, r.RecoveryKeysB64
	}
	if len(returned) != shares || r.RootToken == "" {
		return nil, fmt.Errorf("initializing Vault: requested %d unseal keys and a root token, got %d keys (root token: %t)",
			shares, len(returned), r.RootToken != "")
	}
	keys := &Keys{Root: []byte(r.RootToken)}
	for _, k := range returned {
		keys.Shares = append(keys.Shares, []byte(k))
	}
	return keys, nil
}

// ResetUnseal discards the unseal keys submitted so far.
func (c *Client) ResetUnseal(ctx context.Context) (Seal, error) {
	return c.unseal(ctx, []byte(`{"reset":true}`), "resetting the unseal attempt")
}

// Submit submits one base64 unseal key. On a pod that is joining Raft, the last key returns only after the join, hence
// the longer timeout.
func (c *Client) Submit(ctx context.Context, share []byte) (Seal, error) {
	quoted, err := json.Marshal(string(share))
	if err != nil {
		return Seal{}, fmt.Errorf("encoding an unseal key: %w", err)
	}
	body := append(append([]byte(`{"key":`), quoted...), '}')
	defer clear(body)
	defer clear(quoted)
	return c.unseal(ctx, body, "submitting an unseal key")
}

func (c *Client) unseal(ctx context.Context, body []byte, doing string) (Seal, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req := c.api.NewRequest(http.MethodPut, "/v1/sys/unseal")
	req.BodyBytes = body
	//lint:ignore SA1019 the typed call keeps the share in a string, which cannot be wiped
	resp, err := c.api.RawRequestWithContext(ctx, req)
	if err != nil {
		return Seal{}, fmt.Errorf("%s: %w", doing, err)
	}
	defer resp.Body.Close()
	var s api.SealStatusResponse
	if err := resp.DecodeJSON(&s); err != nil {
		return Seal{}, fmt.Errorf("%s: reading Vault's response: %w", doing, err)
	}
	return sealOf(&s), nil
}

// Health is the part of sys/health that labels and snapshots need.
type Health struct {
	Initialised, Sealed bool
	Active, PerfStandby bool // both false on a standby or sealed Vault
	Version             string
	Cluster             string // cluster ID; empty while sealed
}

// Health queries the pod's sys/health. Vault delays the response while it becomes active or joins Raft.
func (c *Client) Health(ctx context.Context) (Health, error) {
	h, err := delay.Within(ctx, pollTimeout, c.api.Sys().HealthWithContext)
	if err != nil {
		return Health{}, fmt.Errorf("reading Vault's health status: %w", err)
	}
	open := h.Initialized && !h.Sealed && (h.RemovedFromCluster == nil || !*h.RemovedFromCluster)
	return Health{Initialised: h.Initialized, Sealed: h.Sealed, Active: open && !h.Standby && !h.PerformanceStandby,
		PerfStandby: h.PerformanceStandby, Version: h.Version, Cluster: h.ClusterID}, nil
}
