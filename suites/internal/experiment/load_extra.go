package experiment

import (
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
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
func (l *Load) startOutside(ctx context.Context) error {
	if !l.opts.Outside {
		return nil
	}
	route, err := externalRouteTo(ctx, l.target)
	if err != nil {
		return err
	}
	l.outside, err = probe.StartOutside(ctx, l.outsideOptions(route))
	return err
}

// outsideOptions gives the load a prefix that is unique to the run, because the load assumes that its keys are new.
func (l *Load) outsideOptions(opts probe.OutsideOptions) probe.OutsideOptions {
	opts.CA, opts.Token, opts.Mount = l.CA, l.Token, provision.Name
	opts.Prefix, opts.Rate, opts.Seed = "outside/"+l.RunID, outsideRate, l.Seed
	return opts
}

// outsideReadTimeout limits reading the final state of the keys written from outside the cluster.
const outsideReadTimeout = 15 * time.Second

// finishOutside stops the external load and adds the final state of its keys to final. If that state cannot be read,
// the ingress is at fault, not Vault: the operations cannot be verified, so they are omitted with a remark in the report.
func (l *Load) finishOutside(ctx context.Context, final *history.Final) {
	if l.outside == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outsideReadTimeout)
	defer cancel()
	state, err := l.outside.Final(ctx)
	if err != nil {
		l.outside = nil
		l.remark("Reads and writes from outside the cluster are not evaluated, " +
			"because the final state of their keys could not be read: " + err.Error())
		return
	}
	maps.Copy(final.Registers, state.Registers)
}

// ratePerProber is the number of operations per second that each prober of the fleet sends. It is far below the rate
// at which a prober falls behind, and spreads the load over the nodes.
const ratePerProber = 500

// fleetKeys is the number of keys that each prober writes. It is lower than a stalled Vault would require, because
// the keys must be deleted at the end of the run, and Vault deletes them one at a time.
const fleetKeys = 200

// startFleet starts the additional load of --load. It is not used to measure outages, but its writes are verified with
// all others.
func (l *Load) startFleet(ctx context.Context, opts probe.Options) (err error) {
	if l.opts.ExtraRate == 0 {
		return nil
	}
	opts.Rate, opts.Mix, opts.Keys = float64(l.opts.ExtraRate), probe.Mix{}, fleetKeys
	l.fleet, err = probe.StartFleet(ctx, l.target.Config, opts, int(math.Ceil(opts.Rate/ratePerProber)))
	return err
}
