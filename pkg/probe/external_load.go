package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/load"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// outsideClients is the first client number of the external load. No prober reaches this number.
const outsideClients = 1 << 40

// outsideDial is the dial timeout of the external load, which connects through the API server or a load balancer.
const outsideDial = 2 * time.Second

// OutsideOptions specify how to reach Vault from where the suite runs.
type OutsideOptions struct {
	// Route names the route in measurements.
	Route string
	// Address is the base URL of Vault. Its certificate must be valid for ServerName and is verified with CA.
	Address, ServerName string
	CA                  []byte
	// Token must be allowed to read and write below Mount/data/Prefix.
	Token, Mount, Prefix string
	// Rate is the number of operations started per second.
	Rate float64
	Seed uint64
	// Dial, if set, opens connections instead of dialing Address.
	Dial func(context.Context) (net.Conn, error)
}

// Outside is a load that this process sends from outside the cluster, with its own registers and schedule. Its
// series shows what external clients experience. Outages are not computed from it, because the network path in
// between is not part of Vault.
type Outside struct {
	completed
	load *load.Load
	stop context.CancelFunc
	done chan struct{}
}

// StartOutside starts an external load. The load runs until Stop, even if ctx is canceled.
func StartOutside(ctx context.Context, opts OutsideOptions) (*Outside, error) {
	cfg := wire.Config{
		Address: opts.Address, ServerName: opts.ServerName, CAPEM: opts.CA,
		Token: opts.Token, Mount: opts.Mount, Prefix: opts.Prefix, Seed: opts.Seed, FirstClient: outsideClients,
		Streams: []wire.Stream{{Kind: wire.Register, Route: opts.Route, Rate: opts.Rate}},
	}.WithDefaults()
	err := cfg.Validate()
	if err == nil && (opts.Route == "" || opts.Route == RouteService) {
		err = errors.New("the route needs a name other than that of the Service route")
	}
	if err != nil {
		return nil, fmt.Errorf("configuring the external test load: %w", err)
	}
	o := &Outside{done: make(chan struct{})}
	o.load, err = load.New(cfg, wire.NewTicker(), func(r wire.Record) { o.add(operationOf(r, 0)) })
	if err != nil {
		return nil, fmt.Errorf("preparing the external test load: %w", err)
	}
	if opts.Dial != nil {
		o.load.Through(func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, outsideDial)
			defer cancel()
			return opts.Dial(ctx)
		})
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	o.stop = stop
	go func() {
		defer close(o.done)
		o.load.Run(runCtx)
	}()
	return o, nil
}

// Final stops the load and reads every key, retrying until each read succeeds or ctx is done.
func (o *Outside) Final(ctx context.Context) (history.Final, error) {
	o.Stop()
	final, err := o.load.Final(ctx)
	if err != nil {
		return final, fmt.Errorf("reading the final state of the external test load: %w", err)
	}
	return final, nil
}

// Stop stops the load and waits for operations in flight, for at most the client timeout. It is idempotent.
func (o *Outside) Stop() {
	o.stop()
	<-o.done
}
