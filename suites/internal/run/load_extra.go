package run

import (
	"context"
	"errors"
	"math"
	"net"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

// outsideRate is the number of operations per second sent from outside the cluster.
const outsideRate = 1

// The names of the external routes in measurements.
const (
	routeIngress = "ingress"
	routeForward = "port-forward"
)

// externalRouteTo returns the tenants' ingress or, if the run may use none, port-forwards to the Vault pods.
func externalRouteTo(ctx context.Context, t *target.Target) (probe.OutsideOptions, error) {
	if !t.Plaintext { // that ingress passes TLS through to Vault
		endpoint, err := tenancy.OpenIngress(ctx, t)
		switch {
		case err == nil && dialIsDenied(ctx, endpoint.Dial): // the documented roles cover only Vault's namespace
		case err == nil:
			return probe.OutsideOptions{
				Route: routeIngress, Address: endpoint.Address, ServerName: endpoint.Host, Dial: endpoint.Dial,
			}, nil
		case !errors.Is(err, tenancy.ErrNoIngress) && !errors.Is(err, ingress.ErrNotDialed):
			return probe.OutsideOptions{}, err
		}
	}
	dial := func(ctx context.Context) (net.Conn, error) {
		pods, err := t.Pods(ctx) // list on every dial, because a Deployment's pod names change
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
	return probe.OutsideOptions{Route: routeForward, Address: t.Address(), ServerName: t.ServerName, Dial: dial}, nil
}

// dialIsDenied reports whether the API server forbids a port-forward. Other errors may be temporary.
func dialIsDenied(ctx context.Context, dial func(context.Context) (net.Conn, error)) bool {
	if dial == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := dial(ctx)
	if err == nil {
		_ = conn.Close() // it carried no data
	}
	return apierrors.IsForbidden(err)
}

// startOutside starts the load from outside the cluster. An error disables only this load.
func (t *traffic) startOutside(ctx context.Context, runID string, seed uint64) error {
	route, err := externalRouteTo(ctx, t.target)
	if err != nil {
		return err
	}
	t.outside, err = probe.StartOutside(ctx, t.outsideOptions(route, runID, seed))
	return err
}

// outsideOptions gives the load a prefix that is unique to the run, because the load assumes that its keys are new.
func (t *traffic) outsideOptions(opts probe.OutsideOptions, runID string, seed uint64) probe.OutsideOptions {
	opts.CA, opts.Token, opts.Mount = t.access.CA, t.access.Token, provision.Name
	opts.Prefix, opts.Rate, opts.Seed = "outside/"+runID, outsideRate, seed
	return opts
}

// ratePerProber is the number of operations per second that each prober of the fleet sends. It is far below the rate
// at which a prober falls behind, and spreads the load over the nodes.
const ratePerProber = 500

// fleetKeys is the number of keys that each prober writes. It is lower than a stalled Vault would require, because
// the keys must be deleted at the end of the run, and Vault deletes them one at a time.
const fleetKeys = 200

// fleetSize returns the number of probers needed for a rate.
func fleetSize(rate int) int { return int(math.Ceil(float64(rate) / ratePerProber)) }

// startExtraLoad starts the additional load of --load. It is not used to measure outages, but its writes are verified
// with all others.
func (t *traffic) startExtraLoad(ctx context.Context, opts probe.Options, rate int) error {
	if rate == 0 {
		return nil
	}
	opts.Rate, opts.Mix = float64(rate), probe.Mix{}
	opts.Keys = fleetKeys
	var err error
	t.fleet, err = probe.StartFleet(ctx, t.target.Config, opts, fleetSize(rate))
	return err
}
