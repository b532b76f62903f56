package quorum

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

const pollEvery = 250 * time.Millisecond

var errUndecided = errors.New("cannot withdraw the request, so the recovery may still take place: see the log of the container vault")

type recovery struct {
	Observer
	consent  []string
	peerWait time.Duration
	dir      *storage.Dir
	resumed  bool // an interrupted command has left its request
	log      *slog.Logger
}

// Main is the subcommand recover-quorum. It accepts the sidecar's flags and variables that locate the Vault pods.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	r := &recovery{log: log}
	var o connect.Options
	fs := flag.NewFlagSet("bootstrap recover-quorum", flag.ContinueOnError)
	o.Flags(fs)
	lost := fs.String("lost-pods", "", "all other pods, separated by commas; accepts the loss of writes that only they had")
	fs.StringVar(&r.Pod, "pod-name", "", "name of this pod, which must have the data")
	peers := fs.String("peers", "", "comma-separated HTTPS addresses of all Vault pods, by host name")
	dir := fs.String("storage-dir", "", "the sidecar's directory on Vault's data volume")
	r.Control.Flag(fs)
	token := fs.String("kube-token-file", kube.DefaultTokenFile, "file with the Kubernetes API token")
	fs.DurationVar(&r.peerWait, "peer-wait", time.Minute, "how long to wait for pods that are starting")
	timeout := fs.Duration("timeout", 30*time.Minute, "timeout for the entire recovery, including the copy of the data")
	failpoint.Flags(fs)
	err := connect.Parse(fs, args, env)
	if err != nil {
		return err
	}
	r.consent = connect.List(*lost)
	var peersErr, dirErr error
	r.Vault, err = o.Vault()
	r.Peers, peersErr = o.Peers(r.Pod, *peers)
	r.dir, dirErr = storage.Open(*dir)
	err = errors.Join(err, peersErr, dirErr)
	if err != nil {
		return err
	}
	r.Kube, _ = kube.New(kube.FromEnv(*token, env)) // a refusal reports its absence
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	return r.run(ctx)
}

func (r *recovery) run(ctx context.Context) error {
	initialized, _, err := r.Vault.InitStatus(ctx)
	if err == nil && !initialized { // waiting for this pod would not help
		return fmt.Errorf("this command did not change the data: %w", Decide(Facts{Unfit: ErrEmpty}, r.consent))
	}
	r.log.Info("checking that the other volumes are gone", "pod", r.Pod, "peerWait", r.peerWait.String())
	start := time.Now()
	_ = vault.Await(ctx, pollEvery, func(context.Context) (bool, error) {
		err = r.decide(ctx)
		starting := time.Since(start) < r.peerWait && (errors.Is(err, ErrUnproven) || errors.Is(err, ErrSurvivor))
		return !starting && !errors.Is(err, errElecting), nil
	})
	if err == nil {
		err = r.request(ctx)
	}
	if errors.Is(err, errUndecided) {
		return err
	} else if err != nil && !errors.Is(err, errRecovering) {
		return fmt.Errorf("this command did not change the data: %w", err)
	}
	failpoint.Hit("quorum-accepted")
	r.log.Info("the data is copied to /vault/data/before-recovery-*; waiting for Vault to become active")
	err = vault.Await(ctx, pollEvery, r.Vault.Active)
	if err != nil {
		return fmt.Errorf("Vault is not active yet, but recovers as soon as it is unsealed, so do not bring back the old "+
			"volumes; see /status and Vault's log: %w", err)
	}
	r.log.Info("quorum recovered: Vault is active, and the other pods join it automatically", "pod", r.Pod)
	return nil
}

func (r *recovery) decide(ctx context.Context) error {
	f := r.observe(ctx)
	r.resumed = r.Control.RecoveryRequested()
	if r.resumed && !f.Active { // Vault was fit, and may now be down for the copy
		f = Facts{Peers: r.peers(ctx)}
	}
	_, marked, err := r.dir.Fresh()
	if marked {
		err = errors.New("its initialization or restore is incomplete")
	}
	f.Unfit = errors.Join(f.Unfit, err)
	return Decide(f, r.consent)
}

// request returns nil once the supervisor has copied the data and accepted the request.
func (r *recovery) request(ctx context.Context) error {
	release, err := r.dir.Lock()
	if err != nil {
		return fmt.Errorf("another recovery or a restore may be running, see this pod's log: %w", err)
	}
	defer func() { _ = release() }()
	r.log.Info("the other volumes are gone; restarting Vault to copy its data", "pod", r.Pod, "lostPods", r.consent)
	err = r.Control.RequestRecovery()
	if err != nil {
		return err
	}
	failpoint.Hit("quorum-requested")
	if r.Control.RecoveryRequested() {
		err = r.Control.Restart()
	}
	failpoint.Hit("quorum-restarting")
	if err == nil || r.resumed { // the supervisor does not listen while it copies
		err = r.renew(ctx)
	}
	accepted, withdrawErr := r.Control.WithdrawRecovery()
	if withdrawErr != nil {
		return fmt.Errorf("%w: %w", errUndecided, withdrawErr)
	} else if accepted {
		return nil
	}
	return err
}

// renew keeps the request valid. It returns the reason for ending that, which may be that the supervisor has accepted it.
func (r *recovery) renew(ctx context.Context) error {
	for {
		err := proveGone(r.peers(ctx))
		if ctx.Err() != nil {
			return fmt.Errorf("waiting for the copy: %w. Increase --timeout for a large Vault", ctx.Err())
		}
		switch {
		case err == nil:
			err = r.Control.RenewRecovery()
		case errors.Is(err, ErrUnproven) && r.Control.RecoveryRequested():
			err = nil // a pod does not respond while it starts with its new volume, so the last proof stands until it expires
		}
		if err != nil {
			return err
		}
		delay.Sleep(ctx, pollEvery)
	}
}
