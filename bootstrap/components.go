package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/degraded"
	"github.com/vaultproof/vaultproof/bootstrap/internal/fence"
	"github.com/vaultproof/vaultproof/bootstrap/internal/handover"
	"github.com/vaultproof/vaultproof/bootstrap/internal/hosts"
	"github.com/vaultproof/vaultproof/bootstrap/internal/keycheck"
	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/quorum"
	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// awaitSealedFor bounds the wait during shutdown for Vault's announcement that it is sealed. After a step-down, Vault
// can delay it by ten seconds. Together with the preStop hooks (up to 100 s), this must fit in the grace period.
const awaitSealedFor = 20 * time.Second

// parts are the sidecar's components.
type parts struct {
	sidecar sidecar.Options
	gate    *catchup.Gate
	fence   *fence.Fence // nil if labels are not managed
	// registrar serves Vault's service registration. It is nil if Vault uses the API server directly.
	registrar *registrar.Server
	taker     *snapshot.Taker   // nil if no snapshots are taken
	hosts     *hosts.Updater    // nil if peers are found only through DNS
	tokens    *egress.Metadata  // nil unless Vault gets its token for Cloud KMS from the sidecar
	watcher   *degraded.Watcher // nil if leadership is not moved
	quorum    *quorum.Observer
	keyCheck  *keycheck.Checker
	rotation  rotate.Lock
	store     *custody.Client
	kube      *kube.Client // nil without the Kubernetes API
	close     func()
}

// connect creates and wires the components.
func (c *config) connect(ctx context.Context, board *status.Board, used func(), log *slog.Logger) (parts, error) {
	hcl, err := policies.Load("") // the provisioner reads --policy-dir, so that a bad file stops only it
	if err != nil {
		return parts{}, err
	}
	own, err := c.Vault()
	if err != nil {
		return parts{}, err
	}
	fresh, err := own.Fresh()
	if err != nil {
		return parts{}, err
	}
	peers, err := c.Peers(c.pod, c.peers)
	if err != nil {
		return parts{}, err
	}
	gate := &catchup.Gate{Own: own, Log: log}
	for _, peer := range peers {
		gate.Peers = append(gate.Peers, peer)
	}
	board.Surround(status.Surroundings{Vault: fresh, CatchUp: gate, StorageDir: c.storageDir, Process: c.control,
		AutoUnseal: c.KMSKey != "", Recovery: c.control})
	board.WatchCA(c.VaultCA, c.publishedCA)
	markers, err := c.markers()
	if err != nil {
		return parts{}, err
	}
	store, err := c.Custody(ctx)
	if err != nil {
		return parts{}, err
	}
	ring := &keys.Ring{Store: store, Prefix: c.Prefix, Shares: c.shares, Used: used}
	client, kubeErr := kube.New(kube.FromEnv(c.kubeTokenFile, os.LookupEnv))
	// The claim contains no secret, so reading it is no reason to re-execute.
	currentUser := func() keys.User { return c.User(&keys.Ring{Store: store, Prefix: c.Prefix}, c.pod, client) }
	user := currentUser()
	taker, err := c.snapshots.taker(own, ring, user.Holder, board, log)
	if err != nil {
		_ = store.Close()
		return parts{}, err
	}
	n, _ := ordinal(c.pod) // checked by parse
	p := parts{gate: gate, taker: taker, close: func() { _ = store.Close() }, sidecar: sidecar.Options{
		Pod: c.pod, Ordinal: n, Shares: c.shares, Threshold: c.threshold,
		Vault: own, Peers: peers, Ring: ring, Markers: markers, Log: log, CustodyFailed: board.CustodyFailed, TokensLast: board.TokensLast,
		Provisioner: &provision.Provisioner{Vault: own, Ring: ring, Policies: hcl, PolicyDir: c.policyDir,
			Period: c.period, HandoverPeriod: c.handoverPeriod, MaxAge: c.maxAge,
			AuditFiles: connect.List(c.auditFiles), KeepRoot: c.keepRoot, Snapshots: c.snapshots.on(), Pod: c.pod, Holder: user.Holder, Copy: c.Copy, Log: log},
		Claim: &takeover.Watcher{User: currentUser, Dir: markers, Board: board, Log: log.With("pod", c.pod)},
		Stop:  c.control.Restart,
	}}
	p.store, p.kube, p.rotation = store, client, rotate.LockIn(c.control)
	p.sidecar.Rotation = p.rotation
	p.keyCheck = &keycheck.Checker{Vault: own, Board: board,
		Verifier: keycheck.Verifier{Ring: ring, Log: log.With("pod", c.pod)}}
	p.quorum = &quorum.Observer{Pod: c.pod, Vault: own, Peers: peers, Kube: client, Control: c.control}
	p.sidecar.LostPeers = p.quorum.LostPeers
	switch {
	case kubeErr == nil:
		p.sidecar.Self, p.sidecar.HoldFile = &ownPod{client: client, name: c.pod}, filepath.Join(os.TempDir(), "hold")
		p.sidecar.Namespace, p.sidecar.Provisioner.Namespace = client.Namespace(), client.Namespace()
		p.sidecar.Holder = keys.Holder(c.pod, client.Namespace(), client.Cluster())
		p.hosts = c.hostsUpdater(client, log)
		pods := slices.AppendSeq([]string{c.pod}, maps.Keys(peers))
		err = c.labels(&p, client, fence.Options{Pod: c.pod, Pods: pods, Kube: client, Self: own,
			Peers: fence.Askers(peers), Board: board, Log: log})
	case c.registrar != "":
		err = fmt.Errorf("cannot forward Vault's service registration labels to the API server (leave --registrar-listen empty to disable forwarding): %w", kubeErr)
	default:
		logNoKubernetes(ctx, log, c.pod, kubeErr)
	}
	if err == nil {
		err = c.autoUnseal(ctx, &p)
	}
	if err == nil {
		c.checkKeys(&p)
		err = c.watchLeader(&p, fresh, board)
	}
	if err != nil {
		p.close()
		return parts{}, err
	}
	if p.registrar != nil {
		role := &handover.Role{Control: c.control, Log: log.With("pod", c.pod)}
		for _, peer := range peers {
			role.Peers = append(role.Peers, peer)
		}
		p.registrar.Role = role
		p.sidecar.Reload = c.control.Reload
	}
	return p, nil
}

// hostsUpdater returns nil without --hosts-file.
func (c *config) hostsUpdater(client *kube.Client, log *slog.Logger) *hosts.Updater {
	if c.hostsFile == "" {
		return nil
	}
	u := &hosts.Updater{Path: c.hostsFile, Pod: c.pod, Peers: map[string]string{}, Address: client.Address, Log: log}
	for _, address := range connect.List(c.peers) {
		peer, _ := url.Parse(address) // checked by Peers
		if pod := connect.PodOf(peer); pod != "" && pod != c.pod {
			u.Peers[pod] = peer.Hostname()
		}
	}
	return u
}

// labels creates the fence and the registrar, as configured. With fencing disabled, the fence labels only this pod.
func (c *config) labels(p *parts, client *kube.Client, o fence.Options) (err error) {
	if c.registrar != "" {
		o.Registration = registrar.NewMemory()
		p.registrar = &registrar.Server{Namespace: client.Namespace(), Pod: c.pod, Memory: o.Registration, Log: o.Log}
		p.sidecar.Teardown = &sidecar.Teardown{InactiveSince: o.Registration.InactiveSince, End: c.control.QuitHung, RoleChange: c.control}
	}
	switch {
	case !c.fence && p.registrar == nil:
		return nil
	case !c.fence:
		o.Pods, o.Peers = []string{c.pod}, nil
	}
	p.fence, err = fence.New(o)
	return err
}

// listenToVault serves Vault's service registration until ctx is done.
func (c *config) listenToVault(ctx context.Context, s *registrar.Server) error {
	if err := c.access.Prepare(); err != nil {
		return err
	}
	return podtls.Server{Address: c.registrar, CertFile: c.access.Pair, KeyFile: c.access.Pair, What: "Vault's service registration", Flag: "--registrar-listen",
		Log: s.Log, Shared: true}.Serve(ctx, s)
}

// awaitSealed keeps the registrar up until a stopping Vault has announced that it is sealed, so that its label is
// published.
func (c *config) awaitSealed(ctx context.Context, s *registrar.Server) {
	if !c.control.Stopping(ctx) || c.control.State().Handover == control.HandoverStuck {
		return // only the sidecar is being stopped, or Vault was killed
	}
	bounded, cancel := context.WithTimeout(ctx, awaitSealedFor)
	defer cancel()
	s.Memory.Drain(bounded)
}

// logNoKubernetes logs the features that are disabled without the Kubernetes API. Unsealing still works.
func logNoKubernetes(ctx context.Context, log *slog.Logger, pod string, err error) {
	level := slog.LevelWarn
	if errors.Is(err, kube.ErrAbsent) {
		level = slog.LevelInfo
	}
	log.Log(ctx, level, "not using the Kubernetes API: hold annotations are ignored, labels are not corrected, and this pod cannot restart itself",
		"pod", pod, "reason", err.Error())
}

// markers opens the storage marker directory, if one is configured.
func (c *config) markers() (*storage.Dir, error) {
	if c.storageDir == "" {
		return nil, nil
	}
	return storage.Open(c.storageDir)
}

// ownPod implements sidecar.Self for this pod.
type ownPod struct {
	client *kube.Client
	name   string
}

// Annotations implements sidecar.Self.
func (p *ownPod) Annotations(ctx context.Context) (map[string]string, error) {
	pod, err := p.client.Pod(ctx, p.name)
	if err != nil {
		return nil, fmt.Errorf("reading this pod: %w", err)
	}
	return pod.Annotations, nil
}

// RemoveAnnotations implements sidecar.Self.
func (p *ownPod) RemoveAnnotations(ctx context.Context, annotations map[string]string) error {
	return p.client.RemoveAnnotations(ctx, p.name, annotations)
}

// Delete implements sidecar.Self. It cannot hit a replacement pod, because a StatefulSet creates that only after this
// one is gone.
func (p *ownPod) Delete(ctx context.Context) error {
	if err := p.client.Restart(ctx, p.name); err != nil {
		return fmt.Errorf("restarting this pod: %w", err)
	}
	return nil
}
