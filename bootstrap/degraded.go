package main

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/degraded"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// watchLeader adds the watcher for a degraded Vault. Only the registrar learns when Vault is loading.
func (c *config) watchLeader(p *parts, fresh *vault.Client, board *status.Board) error {
	o := p.sidecar
	if p.registrar == nil || len(o.Peers) != degraded.Peers {
		return nil
	}
	_, port, _ := net.SplitHostPort(c.listen) // the status server reports an invalid address
	w := &degraded.Watcher{Pod: c.pod, Vault: fresh, Peers: o.Peers, Control: c.control, Ring: o.Ring,
		Gate: p.gate, Board: board, Log: o.Log.With("pod", c.pod)}
	for _, peer := range o.Peers {
		client, err := peer.Sidecar(port)
		if err != nil {
			return err
		}
		w.Sidecars = append(w.Sidecars, client)
	}
	w.Threshold.Store(int64(o.Threshold))
	w.CanUnseal = func(ctx context.Context) error {
		if o.AutoUnseal == nil && board.Keys().Result == status.KeysInvalid {
			return errors.New("the unseal keys in the key store do not match it")
		}
		return canUnseal(ctx, o, int(w.Threshold.Load()))
	}
	w.TakesSnapshot = func() bool { return p.taker != nil && p.taker.Busy() }
	w.MayMove = func() error {
		if !c.moveLeader {
			return errors.New("MOVE_LEADER is false")
		}
		if p.rotation.Running() {
			return rotate.ErrRunning
		}
		return nil
	}
	p.watcher, p.gate.Examined = w, true
	return nil
}

// canUnseal also fails without the API server, because the Service would not follow a new leader.
func canUnseal(ctx context.Context, o sidecar.Options, threshold int) error {
	annotations, err := o.Self.Annotations(ctx)
	if err != nil {
		return err
	}
	_, held := annotations[machine.HoldAnnotation]
	if held {
		return errors.New("it has the annotation " + machine.HoldAnnotation)
	}
	if o.AutoUnseal != nil {
		return o.AutoUnseal.Key.Check(ctx)
	}
	defer o.Log.Info("tested the unseal keys") // explains the reads to OPS-03
	opener := &seal.Opener{Shares: o.Ring, N: o.Shares}
	defer opener.Wipe()
	return opener.Fetch(ctx, threshold, time.Now())
}
