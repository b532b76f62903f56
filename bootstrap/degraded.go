package main

import (
	"errors"
	"net"

	"github.com/vaultproof/vaultproof/bootstrap/internal/degraded"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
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
		Sidecars: map[string]*vault.Client{}, Gate: p.gate, Board: board, Log: o.Log.With("pod", c.pod)}
	var addresses []string
	for pod, peer := range o.Peers {
		client, err := peer.Sidecar(port)
		if err != nil {
			return err
		}
		w.Sidecars[pod], addresses = client, append(addresses, client.Address())
	}
	err := c.control.SetPeers(addresses)
	if err != nil {
		o.Log.Warn("Vault might keep its leadership while this sidecar is down", "pod", c.pod, "error", err.Error())
	}
	w.CanUnseal = p.keyCheck.CanRestart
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
