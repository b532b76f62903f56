package conformance

import (
	"context"
	"errors"
	"net"

	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/internal/provision"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

// outsideRate is how many operations a second come from outside the cluster.
const outsideRate = 1

// The ways from outside, as they are called in what is measured.
const (
	routeIngress = "ingress"
	routeForward = "port-forward"
)

// entrance is a way to Vault from where the suite runs.
type entrance struct {
	route, address, serverName string
	dial                       func(context.Context) (net.Conn, error)
}

// entranceTo finds the way: the tenants' door or, where there is none, port-forwards to
// Vault's pods.
func entranceTo(ctx context.Context, t *target.Target) (entrance, error) {
	if !t.Plaintext { // that ingress passes TLS through to Vault
		door, err := tenancy.OpenDoor(ctx, t)
		switch {
		case err == nil:
			return entrance{route: routeIngress, address: door.Address, serverName: door.Host, dial: door.Dial}, nil
		case !errors.Is(err, tenancy.ErrNoDoor) && !errors.Is(err, ingress.ErrNotDialed):
			return entrance{}, err
		}
	}
	dial := func(ctx context.Context) (net.Conn, error) {
		pods, err := t.Pods(ctx) // each time: a Deployment's pods change their names
		errs := []error{err, errors.New("no Vault pod is reachable")}
		for i := range pods {
			if !target.PodReady(&pods[i]) {
				continue
			}
			conn, err := t.DialPod(ctx, pods[i].Name, t.Port())
			if err == nil {
				return conn, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
	return entrance{route: routeForward, address: t.Address(), serverName: t.ServerName, dial: dial}, nil
}

// startOutside starts the load from outside the cluster. Its error leaves the load
// out and nothing else.
func (t *Traffic) startOutside(ctx context.Context, runID string, seed uint64) error {
	e, err := entranceTo(ctx, t.target)
	if err != nil {
		return err
	}
	t.outside, err = probe.StartOutside(ctx, t.outsideOptions(e, runID, seed))
	return err
}

// outsideOptions has the load write where no other run does: it takes its keys for new.
func (t *Traffic) outsideOptions(e entrance, runID string, seed uint64) probe.OutsideOptions {
	return probe.OutsideOptions{
		Route: e.route, Address: e.address, ServerName: e.serverName, CA: t.access.CA, Dial: e.dial,
		Token: t.access.Token, Mount: provision.Name, Prefix: "outside/" + runID, Rate: outsideRate, Seed: seed,
	}
}
