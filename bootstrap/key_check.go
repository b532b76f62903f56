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
	p.keyCheck.CheckHold = func(ctx context.Context) error { return checkHold(ctx, o.Self) }
	if p.taker != nil {
		p.taker.Opens = p.keyCheck.Opens
	}
}

// checkHold also fails without the API server, because the Service would not follow a new leader.
func checkHold(ctx context.Context, pod sidecar.Self) error {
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
