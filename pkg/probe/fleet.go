package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// memberClients is the size of the range of client numbers reserved for each member of a fleet.
const memberClients = 1 << 24

// maxRetainedRate is the maximum number of operations per second that are retained for an entire fleet. A key is
// retained or dropped with all its operations, since each key is evaluated independently. This lets an overnight
// run fit into memory without reducing the load.
const maxRetainedRate = 200

// Fleet is a load sent by several probers spread over the cluster's nodes, because one prober is limited by its
// CPU. Each prober has its own keys and client numbers, so that their records can be evaluated as one history.
//
// A fleet samples no pods and writes nothing to the timeline: a separate Prober measures outages.
type Fleet struct {
	client  kubernetes.Interface
	opts    Options
	job     *batchv1.Job
	members []*Prober
	close   sync.Once
	err     error // result of Stop
}

// StartFleet runs an indexed Job of size probers, which share opts.Rate, waits until all are ready and starts them.
// opts.Pods, opts.Ways and opts.Log are ignored. ctx bounds only the startup. On error nothing is left behind.
func StartFleet(ctx context.Context, config *rest.Config, opts Options, size int) (*Fleet, error) {
	opts = opts.withDefaults()
	opts.Pods, opts.Ways, opts.Log = nil, nil, nil
	if size < 1 {
		return nil, fmt.Errorf("invalid number of probers %d: must be at least 1", size)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client for the probers: %w", err)
	}
	if opts, err = opts.forCluster(ctx, config, client); err != nil {
		return nil, err
	}
	f := &Fleet{client: client, opts: opts}
	pods, err := f.run(ctx, size)
	if err != nil {
		return nil, err
	}
	for index, pod := range pods {
		member := f.member(index, size)
		link, err := forward(config, client, opts.Namespace, pod)
		if err == nil {
			err = f.join(ctx, &Prober{opts: member, client: client, pod: pod, link: link, pods: make(chan map[string]string, 1), keepPod: true})
		}
		if err != nil {
			return nil, errors.Join(err, f.Stop(context.WithoutCancel(ctx)))
		}
	}
	return f, nil
}

// member returns the options of the prober with the given index.
func (f *Fleet) member(index, size int) Options {
	opts := f.opts
	opts.oneKeyIn = uint32(math.Ceil(opts.Rate / maxRetainedRate))
	opts.Rate /= float64(size)
	opts.Seed += uint64(index)
	opts.name = fmt.Sprintf("p%d", index)
	opts.firstClient = (index + 1) * memberClients
	return opts
}

// join starts a member whose pod is running.
func (f *Fleet) join(ctx context.Context, p *Prober) error {
	cfg, err := p.opts.toWire()
	if err != nil {
		p.link.close()
		return fmt.Errorf("configuring an additional prober: %w", err)
	}
	if err := p.begin(ctx, cfg); err != nil {
		p.link.close()
		return err
	}
	f.members = append(f.members, p)
	return nil
}

// AppendHistory appends the completed operations of every member to ops.
func (f *Fleet) AppendHistory(ops []history.Op) []history.Op {
	for _, p := range f.members {
		ops = p.AppendHistory(ops)
	}
	return ops
}

// Err returns nil, or the reason why the fleet's records are incomplete.
func (f *Fleet) Err() error {
	var errs []error
	for _, p := range f.members {
		if err := p.Err(); err != nil {
			errs = append(errs, fmt.Errorf("prober %s: %w", p.pod, err))
		}
	}
	return errors.Join(errs...)
}

// Final stops the load of every member and reads its final state, as Prober.Final does.
func (f *Fleet) Final(ctx context.Context) (history.Final, error) {
	finals := make([]history.Final, len(f.members))
	errs := make([]error, len(f.members))
	var reading sync.WaitGroup
	for i, p := range f.members {
		reading.Go(func() {
			finals[i], errs[i] = p.Final(ctx)
			if errs[i] != nil {
				errs[i] = fmt.Errorf("prober %s: %w", p.pod, errs[i])
			}
		})
	}
	reading.Wait()
	all := history.Final{Registers: map[string]history.State{}, Journals: map[string][]string{}}
	for i, final := range finals {
		if errs[i] != nil && final.Unread == "" {
			return history.Final{}, errs[i]
		}
		maps.Copy(all.Registers, final.Registers)
		maps.Copy(all.Journals, final.Journals)
		all.Unread = cmp.Or(all.Unread, final.Unread)
	}
	return all, cmp.Or(errs...)
}

// Stop stops the load, fetches the remaining records and deletes the Job. The Job is deleted even if the other steps
// fail. Further calls do nothing and return the same result.
func (f *Fleet) Stop(ctx context.Context) error {
	f.close.Do(func() {
		errs := make([]error, len(f.members)+1)
		var stopping sync.WaitGroup
		for i, p := range f.members {
			stopping.Go(func() { errs[i] = p.Stop(ctx) })
		}
		stopping.Wait()
		errs[len(f.members)] = f.remove(ctx)
		f.err = errors.Join(errs...)
	})
	return f.err
}
