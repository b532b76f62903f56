package status

import (
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// probeTimeout bounds the checks for one request. It is shorter than the kubelet's two-second timeout for /readyz.
const probeTimeout = 1500 * time.Millisecond

var (
	certificateDesc = describe("certificate_ttl_seconds", "Seconds until the certificate that Vault serves expires.")
	storageFreeDesc = describe("storage_free_bytes", "Bytes that Vault can still write to its data volume.")
	storageSizeDesc = describe("storage_size_bytes", "Size of Vault's data volume.")
	memoryUsedDesc  = describe("memory_used_bytes", "Memory of Vault's process that the kernel cannot reclaim.")
	memoryLimitDesc = describe("memory_limit_bytes", "Memory limit of Vault's container.")
)

// Vault is the local Vault. Each call must use a new connection, because a reused one keeps its original certificate.
type Vault interface {
	SealStatus(ctx context.Context) (vault.Seal, error)
	Certificate(ctx context.Context) (*x509.Certificate, error)
}

// CatchUp reports how an unsealed Vault lags. *catchup.Gate implements it.
type CatchUp interface {
	Behind(ctx context.Context) error
	Shut()
}

// Process describes Vault's process without querying it. control.Dir implements it.
type Process interface {
	// Loading reports whether Vault is becoming active, and InProgress whether it is handing leadership over.
	Loading() bool
	InProgress() bool
	Memory() (used, limit float64, err error)
}

// Surroundings are checked on each request, in addition to the state machine's status.
type Surroundings struct {
	Vault Vault
	// CatchUp stays closed until Vault has caught up after unsealing.
	CatchUp CatchUp
	// StorageDir is a directory on Vault's data volume, or empty if that is not mounted.
	StorageDir string
	// Process is optional.
	Process Process
	// AutoUnseal means that Vault unseals itself.
	AutoUnseal bool
	// Recovery is optional.
	Recovery Recovery
}

// Recovery reports whether Vault's container may be copying its data to recover the quorum.
type Recovery interface{ RecoveryRequested() bool }

// Surround enables the live checks of /readyz and /metrics.
func (b *Board) Surround(s Surroundings) {
	b.mu.Lock()
	b.around = s
	b.status.Initializing = s.AutoUnseal // until the markers have been read
	b.mu.Unlock()
	b.metrics.registry.MustRegister(s)
}

// unready returns why this pod must not receive traffic: its Vault does not respond over verified TLS, is not unsealed,
// is being initialized or restored, or is a standby that the cluster cannot rely on. Nothing else counts.
// In particular, a key store outage must not take pods out of service.
func (b *Board) unready(ctx context.Context, wait time.Duration) error {
	b.mu.Lock()
	around, restore, initializing := b.around, b.status.Restore, b.status.Initializing
	// While calls to the key store time out, the sidecar can take seconds to notice that a restore has begun.
	wasEmpty := b.status.Answers && !b.status.Initialised
	b.mu.Unlock()
	if around.Vault == nil {
		return errors.New("the sidecar has just started")
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	s, err := around.Vault.SealStatus(ctx)
	// A slow response is not a restart: a restarting Vault refuses connections or comes back sealed.
	if s.Sealed || errors.Is(err, unix.ECONNREFUSED) {
		around.CatchUp.Shut()
	}
	changesRole := around.Process != nil && (around.Process.Loading() || around.Process.InProgress())
	switch {
	case errors.Is(err, context.DeadlineExceeded) && changesRole && !restore && !initializing && !wasEmpty:
		return nil // Vault queues requests, whereas a Service without a ready pod would refuse them
	case err != nil:
		return err
	case !s.Initialised:
		return errors.New("Vault is not initialized")
	case s.Removed:
		return errors.New("Vault was removed from its Raft cluster")
	case s.Sealed:
		return errors.New("Vault is sealed")
	case restore:
		return errors.New("Vault is unsealed for a restore in progress and does not have its data yet")
	case wasEmpty:
		return errors.New("Vault was empty when the sidecar last checked it")
	case initializing:
		return errors.New("Vault has unsealed itself, but its initialization is incomplete")
	}
	poll(ctx, recheckCatchUp, wait, func() bool {
		err = around.CatchUp.Behind(ctx)
		return err == nil
	})
	return err
}

// readyFor is the longest time in which the sidecar's readiness probe fails ten times, unless the sidecar hangs.
const readyFor = 20 * time.Second

func (b *Board) wasReady() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.readyAt = b.now()
}

// wronglyReady reports whether the kubelet may still count the sidecar as ready, although it is not. Vault's startup
// probe then fails, because Vault's container can restart before the kubelet notices.
func (b *Board) wronglyReady(ctx context.Context) bool {
	b.mu.Lock()
	recently := b.now().Sub(b.readyAt) < readyFor
	b.mu.Unlock()
	return recently && b.unready(ctx, 0) != nil
}

// Describe implements prometheus.Collector.
func (s Surroundings) Describe(out chan<- *prometheus.Desc) {
	out <- certificateDesc
	out <- storageFreeDesc
	out <- storageSizeDesc
	out <- memoryUsedDesc
	out <- memoryLimitDesc
}

// Collect implements prometheus.Collector. It omits values that cannot be read.
func (s Surroundings) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64) { out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v) }
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout) // collectors get no context
	defer cancel()
	if leaf, err := s.Vault.Certificate(ctx); err == nil {
		gauge(certificateDesc, time.Until(leaf.NotAfter).Seconds())
	}
	var fs unix.Statfs_t
	err := unix.Statfs(s.StorageDir, &fs)
	if err == nil {
		gauge(storageFreeDesc, float64(fs.Bavail)*float64(fs.Bsize))
		gauge(storageSizeDesc, float64(fs.Blocks)*float64(fs.Bsize))
	}
	if s.Process == nil {
		return
	}
	used, limit, err := s.Process.Memory()
	if err == nil {
		gauge(memoryUsedDesc, used)
		gauge(memoryLimitDesc, limit)
	}
}
