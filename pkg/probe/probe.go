// Package probe sends continuous load to Vault and measures its availability. Start runs a prober pod, which sends
// load on a fixed schedule and samples the state of every Vault pod. Watch follows the labels and endpoints in
// Kubernetes. Both write to the timeline, from which Outages, Measure and Phases compute the impact on clients and
// the times of detection, election and routing.
// Not intended for use outside vaultproof.
//
// Outages are measured by register operations through the Service. Other kinds of operations (Mix), other routes
// (DirectRoute, Outside) and additional probers (Fleet) run concurrently. Operations returns all of them, and Latencies
// measures each series separately.
package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Defaults for Options.
const (
	DefaultNamespace = "vaultproof-system"
	DefaultImage     = "vaultproof/prober:v0.13.0" // only in the nodes of the kind cluster, or in the user's registry
	DefaultRate      = 100                         // operations a second
	DefaultMount     = "secret"
)

// Ingress is a proxy in front of Vault: an Ingress, a Gateway or a Route.
type Ingress = wire.Ingress

// Options configure a prober.
type Options struct {
	// Namespace is where the prober runs. It is created if it does not exist.
	Namespace string
	// Image is the prober's image; see [ChooseImage].
	Image string
	// Placement schedules the pod, and has the image that the prober is streamed into.
	Placement kube.Placement
	// RunID labels the created resources. It is required.
	RunID string
	// Avoid lists the nodes that faults will target. The prober prefers any other node.
	Avoid []string
	// Labels and Annotations are added to the pod, for example to make it part of a service mesh.
	Labels, Annotations map[string]string

	// Address is the base URL of Vault for the load, such as https://vault-active.vault.svc:8200. ServerName is the
	// name that its certificate must be valid for; empty means the host of Address. The same name is required of
	// every sampled pod. With an http URL, the pods are also sampled without TLS.
	Address    string
	ServerName string
	// CA are the PEM certificates that Vault's certificate is verified with.
	CA []byte
	// Ingress, if set, carries the load that outages are measured by, in place of Address.
	Ingress *Ingress
	// Token must be allowed to read and write below Mount/data/Prefix. It is sent to the prober through a
	// port-forward and kept only in memory.
	Token string
	// Mount is an existing KV version 2 engine. Prefix is an unused path in it; if empty, one is generated.
	Mount  string
	Prefix string

	// Rate is the number of operations started per second: 0 means DefaultRate, and a negative rate means sampling
	// only. Mix divides it among the kinds of operations. WriteShare is the fraction of register operations that are
	// writes; 0 means half.
	Rate       float64
	Mix        Mix
	WriteShare float64
	// Engines are required for kinds other than registers.
	Engines Engines
	// Ways are additional routes, each with its own rate in addition to Rate.
	Ways []DirectRoute
	// Logins also run in addition to Rate. A prober with a negative Rate and no Ways only logs in, and needs no Token.
	Logins []Login
	// Keys is the number of keys written in rotation; 0 means enough that no write has to wait.
	Keys int
	// Timeout is how long a client waits for a response; 0 means 2 s.
	Timeout time.Duration
	// DialTimeout is how long it waits for a connection; 0 means 500 ms.
	DialTimeout time.Duration
	// Seed determines which keys are read.
	Seed uint64

	// Pods are the Vault pods to sample, and their IPs. SetPods changes them.
	Pods map[string]string
	// PodPort is where Vault listens in them; 0 means 8200.
	PodPort int
	// PodDomain, if set, makes requests to a pod name the host POD.PodDomain, as a service mesh requires.
	PodDomain string

	// Log receives every operation and every change. It is required.
	Log *timeline.Log

	// Set for members of a fleet: the prefix of the key names, the lowest client number, and the ratio of all keys to
	// retained keys (0 retains all).
	name        string
	firstClient int
	oneKeyIn    uint32

	cluster *rest.Config // set by forCluster
	args    []string     // of the prober, in place of "run"
}

// forCluster chooses the image for a cluster.
func (o Options) forCluster(ctx context.Context, config *rest.Config, client kubernetes.Interface) (Options, error) {
	var nodes []corev1.Node
	if o.Image == "" {
		list, err := kube.ListPaged(ctx, client.CoreV1().Nodes().List, metav1.ListOptions{})
		if err != nil {
			return o, fmt.Errorf("listing the nodes for the prober: %w", err)
		}
		nodes = list.Items
	}
	o.cluster, o.Image = config, ChooseImage(o.Image, nodes)
	return o, nil
}

func (o Options) withDefaults() Options {
	o.Namespace = cmp.Or(o.Namespace, o.Placement.Namespace, DefaultNamespace)
	o.Mount = cmp.Or(o.Mount, DefaultMount)
	if o.Prefix == "" {
		o.Prefix = fmt.Sprintf("vaultproof/%s/%d", o.RunID, time.Now().UnixNano())
	}
	o.Rate = cmp.Or(o.Rate, DefaultRate)
	o.Rate = max(o.Rate, 0)
	if u, err := url.Parse(o.Address); err == nil && o.ServerName == "" {
		o.ServerName = u.Hostname()
	}
	return o
}

// config returns the prober's configuration, which is validated before a pod is created.
func (o Options) config() (wire.Config, error) {
	cfg, err := o.toWire()
	if err == nil && o.Log == nil {
		err = errors.New("the timeline is missing")
	}
	return cfg, err
}

func (o Options) toWire() (wire.Config, error) {
	registers, streams := o.rates()
	cfg := wire.Config{
		Address: o.Address, CAPEM: o.CA, ServerName: o.ServerName, Token: o.Token, Mount: o.Mount, Prefix: o.Prefix,
		Name: o.name, FirstClient: o.firstClient,
		Rate: registers, Streams: slices.Concat(streams, o.directStreams(), o.logins()),
		WriteShare: o.WriteShare, Keys: o.Keys, Timeout: o.Timeout, DialTimeout: o.DialTimeout,
		Seed: o.Seed, Pods: o.Pods, SamplePort: o.PodPort, PodDomain: o.PodDomain, Ingress: o.Ingress,
	}.WithDefaults()
	if o.RunID == "" {
		return cfg, errors.New("the run ID is missing")
	}
	return cfg, cfg.Validate()
}

// Prober is a prober pod and the records collected from it. It is safe for concurrent use.
type Prober struct {
	*completed // of the collector

	opts   Options
	client kubernetes.Interface
	pod    string
	link   *link

	collector *collector
	pods      chan map[string]string // the newest set, not yet sent
	oneIn     atomic.Int64           // last argument of Thin; 0 if it was never called
	// rateChanges keeps the prober's own rate events, so that a trial does not have to search the entire timeline.
	rateChanges timeline.Log
	// keepPod leaves the deletion of the pod to its owner.
	keepPod bool

	halt  context.CancelFunc // stops the background goroutines immediately
	done  sync.WaitGroup
	close sync.Once
	err   error // result of Stop
}

// Start runs a prober pod, waits until it is ready and starts the load. ctx bounds only the startup: the prober runs
// until Stop, even if ctx is canceled. On error nothing is left behind.
func Start(ctx context.Context, config *rest.Config, opts Options) (*Prober, error) {
	opts = opts.withDefaults()
	cfg, err := opts.config()
	if err != nil {
		return nil, fmt.Errorf("configuring the prober: %w", err)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("connecting the prober to the cluster: %w", err)
	}
	if opts, err = opts.forCluster(ctx, config, client); err != nil {
		return nil, err
	}
	pod, err := runPod(ctx, client, opts)
	if err != nil {
		return nil, err
	}
	link, err := forward(config, client, opts.Namespace, pod)
	if err != nil {
		return nil, errors.Join(err, deletePod(ctx, client, opts.Namespace, pod))
	}
	p := &Prober{opts: opts, client: client, pod: pod, link: link, pods: make(chan map[string]string, 1)}
	if err := p.begin(ctx, cfg); err != nil {
		link.close()
		return nil, errors.Join(err, deletePod(ctx, client, opts.Namespace, pod))
	}
	return p, nil
}

// begin synchronizes the clocks and starts the load and the collector.
func (p *Prober) begin(ctx context.Context, cfg wire.Config) error {
	if err := p.link.await(ctx); err != nil {
		return fmt.Errorf("connecting to prober %s: %w", p.pod, err)
	}
	clock, err := syncClock(ctx, p.link)
	if err != nil {
		return fmt.Errorf("reading the clock of the prober %s: %w", p.pod, err)
	}
	// An image without the default client is refused before it sends any load. A current prober has none to stop yet.
	err = p.StopDefaultClient(ctx)
	if !errors.Is(err, errUnsupported) {
		err = p.link.send(ctx, "POST", wire.PathStart, cfg, nil)
	}
	if err != nil {
		// This program has validated the configuration that the prober rejects.
		if (errors.Is(err, errUnsupported) || errors.Is(err, errRejected)) && p.opts.Image != "" {
			err = fmt.Errorf("%w; image %s is probably older than this program and does not support this load: "+
				"use %s (`vaultproof images push` pushes it to your registry), or pass --prober-image none",
				err, p.opts.Image, DefaultImage)
		}
		return fmt.Errorf("starting the prober %s: %w", p.pod, err)
	}
	slog.Info("prober started", "pod", p.pod, "rate", cfg.Rate, "clockError", clock.uncertainty)
	runCtx, halt := context.WithCancel(context.WithoutCancel(ctx))
	p.halt = halt
	p.collector = newCollector(p.link, clock, p.opts.Log)
	p.collector.oneKeyIn = p.opts.oneKeyIn
	p.completed = &p.collector.ops
	p.done.Go(func() { p.collector.records(runCtx) })
	p.done.Go(func() { p.collector.samples(runCtx) })
	p.done.Go(func() { p.sendPods(runCtx) })
	p.done.Go(func() { p.collector.keepTime(runCtx) })
	return nil
}

// Rate returns the number of register operations started per second through the Service. Outages are computed from
// these.
func (p *Prober) Rate() float64 {
	registers, _ := p.opts.rates()
	return registers / float64(max(1, p.oneIn.Load()))
}

// Thin reduces the register operations through the Service to one in n. An n of 1 restores the full rate.
func (p *Prober) Thin(ctx context.Context, n int) error {
	if err := p.link.send(ctx, "PUT", wire.PathThin, wire.Thin{OneIn: n}, nil); err != nil {
		return fmt.Errorf("reducing the prober's load to one in %d operations: %w", n, err)
	}
	p.oneIn.Store(int64(n))
	change := timeline.Event{At: time.Now(), Kind: timeline.Rate, Value: strconv.FormatFloat(p.Rate(), 'f', -1, 64)}
	p.rateChanges.Append(change)
	p.opts.Log.Append(change)
	return nil
}

// RateDuring returns the rate that the prober kept up throughout a span. It is lower than [Prober.Rate] if the load
// was raised during the span.
func (p *Prober) RateDuring(span timeline.Span) float64 {
	return min(p.Rate(), timeline.LowestRate(p.rateChanges.Events(), span))
}

// Pod is the name of the prober's pod.
func (p *Prober) Pod() string { return p.pod }

// ClockError returns the maximum error of the prober's timestamps relative to the suite's clock.
func (p *Prober) ClockError() time.Duration { return p.collector.clock.uncertainty }

// Lateness returns the longest delay with which the prober itself started an operation due in [from, to), because
// its node was too busy. Measurements in that period may be off by up to that much. Delays up to 5 ms are ignored.
func (p *Prober) Lateness(from, to time.Time) time.Duration {
	p.collector.mu.Lock()
	defer p.collector.mu.Unlock()
	var worst time.Duration
	for _, l := range p.collector.late {
		if !l.due.Before(from) && l.due.Before(to) {
			worst = max(worst, l.by)
		}
	}
	return worst
}

// Err returns nil, or the reason why the prober's records are incomplete: it has been unreachable for 10 s, or it
// dropped entries.
func (p *Prober) Err() error { return p.collector.problem(time.Now()) }

// SetPods replaces the pods to sample, by name and IP. It returns before the prober has received them.
func (p *Prober) SetPods(pods map[string]string) {
	for {
		select {
		case p.pods <- pods:
			return
		default:
		}
		select {
		case <-p.pods: // discard the outdated set
		default:
		}
	}
}

// sendPods sends each new set of pods to the prober, retrying until the prober accepts it.
func (p *Prober) sendPods(ctx context.Context) {
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	for {
		var pods map[string]string
		select {
		case pods = <-p.pods:
		case <-ctx.Done():
			return
		}
		for p.link.send(ctx, "PUT", wire.PathPods, pods, nil) != nil {
			select {
			case <-retry.C:
			case pods = <-p.pods:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Final stops the load and reads every key and journal, retrying until each read succeeds or ctx is done. Call it
// after the cluster has recovered and before Stop. Keys that do not exist are omitted from the result.
//
// If the load has stopped but its state is incomplete, Final returns an error and a result in which Unread is set. The
// history can then still be evaluated.
func (p *Prober) Final(ctx context.Context) (history.Final, error) {
	// Another prober may have used up the time.
	if err := p.link.send(context.WithoutCancel(ctx), "POST", wire.PathStop, nil, nil); err != nil {
		return history.Final{}, fmt.Errorf("stopping the load to read the final state of every key: %w", err)
	}
	path := wire.PathFinal
	if deadline, ok := ctx.Deadline(); ok { // leave time for the response
		path += "?" + url.Values{wire.QueryTimeout: {(time.Until(deadline) / 10 * 9).String()}}.Encode()
	}
	final := history.Final{Registers: map[string]history.State{}}
	err := p.link.send(ctx, "POST", path, nil, &final)
	switch {
	case err != nil:
		final.Unread = err.Error()
	case final.Unread != "":
		err = errors.New(final.Unread)
	default:
		return final, nil
	}
	return final, fmt.Errorf("reading the final state of every key: %w", err)
}

// Stop stops the load, fetches the remaining records and deletes the pod. The pod is deleted even if the other steps
// fail. Further calls do nothing and return the same result.
func (p *Prober) Stop(ctx context.Context) error {
	p.close.Do(func() {
		err := p.link.send(ctx, "POST", wire.PathStop, nil, nil)
		if err == nil {
			err = p.collector.drain(ctx)
		}
		if err != nil {
			err = fmt.Errorf("fetching the prober's final records: %w", err)
		}
		p.halt()
		p.done.Wait()
		p.link.close()
		if !p.keepPod {
			err = errors.Join(err, deletePod(ctx, p.client, p.opts.Namespace, p.pod))
		}
		p.err = err
	})
	return p.err
}

// Lag is the longest delay with which an operation reaches the timeline: its timeout plus the poll interval.
const Lag = 3 * time.Second

// Flow lets the load run for d, and then fetches the prober's latest results. It returns an error if they are
// incomplete.
func (p *Prober) Flow(ctx context.Context, d time.Duration) error {
	if timeline.Sleep(ctx, d) != nil {
		return fmt.Errorf("running the test load for %s: %w", d, ctx.Err())
	}
	p.collector.refresh(ctx)
	return p.Err()
}
