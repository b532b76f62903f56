package main

import (
	"context"
	"errors"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
)

// checkKeys completes the key check, and makes the snapshots use it.
func (c *config) checkKeys(p *parts) {
	o := p.sidecar
	p.keyCheck.Namespace, p.keyCheck.Peers, p.keyCheck.Control = o.Namespace, o.Peers, c.control
	p.keyCheck.CheckPod = func(ctx context.Context) error { return c.checkRestart(ctx, o.Self) }
	if p.taker != nil {
		p.taker.Opens = p.keyCheck.Opens
	}
}

// checkRestart returns an error if Vault would not start again, or would be held. It also fails without the API server,
// because the Service would not follow a new leader.
func (c *config) checkRestart(ctx context.Context, pod sidecar.Self) error {
	startError := c.control.State().Process.StartError
	if startError != "" {
		return errors.New("a mounted file is invalid: " + startError)
	}
	if pod == nil {
		return nil
	}
	annotations, err := pod.Annotations(ctx)
	if err != nil {
		return err
	}
	_, held := annotations[machine.HoldAnnotation]
	if held {
		return errors.New("it has the annotation " + machine.HoldAnnotation)
	}
	return nil
}
