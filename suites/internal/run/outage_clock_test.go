package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The environment variables of TestOutageClockAgainstPackets: the kubeconfig of a cluster with Vault and Chaos Mesh,
// and the host:port of its key store, if this machine reaches it at a different address than the pods do.
const (
	clockKubeconfig = "OUTAGE_CLOCK_KUBECONFIG"
	clockCustody    = "OUTAGE_CLOCK_CUSTODY"
)

const (
	// packetError is the allowed median difference between a reported outage and the time for which packets were
	// dropped. A single outage may also differ by the machine's delay at that time: the prober's delay in starting an
	// operation, or Vault's in responding.
	packetError = 20 * time.Millisecond
	// packetRounds is the number of outages. Each is a few milliseconds longer than the previous one, so that they hit
	// every phase of the load's schedule.
	packetRounds = 10
)

// dropScript drops the packets that leave the network namespace of container $1 for TCP port $2, for $3 seconds. It
// prints four times, in µs since 1970: before and after adding the rule, and before and after removing it. Each change
// is prepared in advance and only waits for COMMIT, because starting a program takes tens of milliseconds on a busy
// node. The rule is removed however the script exits. The script prints and exits after a delay, because forwarding
// its output and cleaning up would load the node while the prober reconnects to Vault.
const dropScript = `
for file in $(grep -l "$1" /proc/[0-9]*/cgroup 2>/dev/null); do
  pid=${file#/proc/}; pid=${pid%/cgroup}
  exec nsenter -t "$pid" -n bash -c '
    rule="OUTPUT -p tcp --dport $1 -j DROP"
    trap "iptables -w -D $rule 2>/dev/null" EXIT
    change() {
      exec 3> >(exec iptables-restore -w --noflush)
      printf "*filter\n%s %s\n" "$1" "$rule" >&3
      sleep "$2"
      began=$EPOCHREALTIME
      echo COMMIT >&3
      exec 3>&-
      wait $! || exit 4
      at+="${began/./} ${EPOCHREALTIME/./} "
    }
    change -I 0.5
    change -D "$2"
    trap - EXIT
    sleep 0.5
    echo "$at"' bash "$2" "$3"
done
echo "no process of the container is on this node" >&2
exit 3`

// drop is a period in which packets were dropped. Its start and its end are each known to lie between two times.
type drop struct{ setFrom, setTo, goneFrom, goneTo time.Time }

// parseDrop reads what dropScript prints.
func parseDrop(text string) (drop, error) {
	words := strings.Fields(text)
	if len(words) != 4 {
		return drop{}, fmt.Errorf("the script printed %q, want four instants", strings.TrimSpace(text))
	}
	var at [4]time.Time
	for i, word := range words {
		us, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return drop{}, fmt.Errorf("instant %q is no number of microseconds (is bash older than 5?): %w", word, err)
		}
		at[i] = time.UnixMicro(us)
	}
	return drop{at[0], at[1], at[2], at[3]}, nil
}

// beyond returns the distance of a time from a span, or 0 if it is within the span.
func beyond(at, from, to time.Time) time.Duration { return max(from.Sub(at), at.Sub(to), 0) }

// compare returns the error of a reported outage, beyond the uncertainty of the actual times. slow is the machine's
// delay at either end.
func (d drop) compare(w probe.Window, slow time.Duration) (start, end time.Duration, err error) {
	most := packetError + slow
	start, end = beyond(w.Start, d.setFrom, d.setTo), beyond(w.End, d.goneFrom, d.goneTo)
	if w.Open || w.Start.IsZero() || start > most || end > most {
		err = fmt.Errorf("packets were dropped from %s (within %s) to %s (within %s); reported from %s (off by %s) to %s (off by %s), want within %s: %s",
			d.setTo.Format(time.StampMicro), d.setTo.Sub(d.setFrom), d.goneTo.Format(time.StampMicro), d.goneTo.Sub(d.goneFrom),
			w.Start.Format(time.StampMicro), start, w.End.Format(time.StampMicro), end, most, w.FirstError)
	}
	return start, end, err
}

// realVault returns the Vault that the environment specifies, or skips the test.
func realVault(t *testing.T) *target.Target {
	t.Helper()
	opts := conformance.DefaultOptions()
	opts.Kubeconfig = os.Getenv(clockKubeconfig)
	if opts.Kubeconfig == "" {
		t.Skip(clockKubeconfig + " names no kubeconfig")
	}
	config, err := restConfig(opts)
	if err != nil {
		t.Fatal(err)
	}
	vault, err := target.Find(t.Context(), config, target.Options{CustodyEndpoint: os.Getenv(clockCustody)})
	if err != nil {
		t.Fatal(err)
	}
	return vault
}

// TestOutageClockAgainstPackets drops the load's packets on a real cluster, for periods that are known to the
// millisecond, and compares them with the reported outages. The node must share this machine's clock, as with kind.
func TestOutageClockAgainstPackets(t *testing.T) {
	vault := realVault(t)
	ctx := t.Context()
	s := given{opts: conformance.DefaultOptions(), seed: 1, runID: "clock", dir: t.TempDir(), log: timeline.New(nil), target: vault}.runner()
	traffic, err := s.load.newTraffic(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.load.traffic.close(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
	})
	if err := traffic.Flow(ctx, 2*probe.Lag); err != nil {
		t.Fatal(err)
	}
	var errs []time.Duration
	for round := range packetRounds {
		length := 1500*time.Millisecond + time.Duration(round)*3*time.Millisecond
		d, err := dropPackets(ctx, vault, s.load.traffic.Pod(), length)
		if err != nil {
			t.Fatal(err)
		}
		if err := traffic.Flow(ctx, probe.Lag+probe.Calm); err != nil {
			t.Fatal(err)
		}
		events := s.recorder.log.Events()
		w := probe.Outage(events, d.setFrom.Add(-probe.Calm), time.Now())
		const near = 50 * time.Millisecond
		late := max(s.load.traffic.Lateness(d.setFrom.Add(-near), d.setTo.Add(near)), s.load.traffic.Lateness(d.goneFrom.Add(-near), w.End.Add(near)))
		answered := firstAnswer(events, d.goneTo)
		start, end, err := d.compare(w, max(late, answered))
		if err != nil {
			t.Error(err)
		}
		errs = append(errs, max(start, end))
		t.Logf("dropped for %s, reported %s; the beginning is off by %s beyond %s, the end by %s beyond %s; the prober was late by %s, the first answer took %s, the clock is known within %s",
			d.goneTo.Sub(d.setTo), w.Length(), start, d.setTo.Sub(d.setFrom), end, d.goneTo.Sub(d.goneFrom), late, answered, s.load.traffic.ClockError())
	}
	slices.Sort(errs)
	t.Logf("errors of %d outages: %s", packetRounds, errs)
	if median := errs[packetRounds/2]; median > packetError {
		t.Errorf("the median error is %s, want %s at most", median, packetError)
	}
}

// firstAnswer returns the duration of the first successful operation that started at or after from. The events must be
// in chronological order.
func firstAnswer(events []timeline.Event, from time.Time) time.Duration {
	for _, e := range events {
		if e.Kind == timeline.Operation && e.OK && !e.At.Before(from) {
			return e.End().Sub(e.At)
		}
	}
	return 0
}

// dropPackets drops what the prober sends to Vault, through Chaos Mesh's daemon on its
// node.
func dropPackets(ctx context.Context, vault *target.Target, prober string, length time.Duration) (drop, error) {
	pod, err := vault.Client.CoreV1().Pods(probe.DefaultNamespace).Get(ctx, prober, metav1.GetOptions{})
	if err != nil {
		return drop{}, fmt.Errorf("reading the prober's pod: %w", err)
	}
	var id string
	for _, c := range pod.Status.ContainerStatuses {
		_, id, _ = strings.Cut(c.ContainerID, "://")
	}
	daemon, err := daemonOn(ctx, vault, pod.Spec.NodeName)
	if err != nil {
		return drop{}, err
	}
	printed, err := kube.Command{
		Namespace: daemon.Namespace, Pod: daemon.Name, Container: daemon.Spec.Containers[0].Name,
		Args: []string{"sh", "-c", dropScript, "sh", id, strconv.Itoa(target.VaultPort), strconv.FormatFloat(length.Seconds(), 'f', 3, 64)},
	}.Output(ctx, vault.Config, vault.Client)
	if err != nil {
		return drop{}, fmt.Errorf("dropping the packets of the prober: %w", err)
	}
	return parseDrop(printed)
}

func daemonOn(ctx context.Context, vault *target.Target, node string) (*corev1.Pod, error) {
	pods, err := vault.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{
		LabelSelector: "app.kubernetes.io/component=chaos-daemon", FieldSelector: "spec.nodeName=" + node,
	})
	if err != nil {
		return nil, fmt.Errorf("looking for Chaos Mesh's daemon on node %s: %w", node, err)
	}
	for i := range pods.Items {
		if target.PodReady(&pods.Items[i]) {
			return &pods.Items[i], nil
		}
	}
	return nil, errors.New("no daemon of Chaos Mesh is ready on node " + node + ": install it, and let it tolerate the taints of the services node")
}

func TestDropsAreCompared(t *testing.T) {
	d, err := parseDrop("1000000 1004000 2000000 2004000 \n")
	if err != nil {
		t.Fatal(err)
	}
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	for name, test := range map[string]struct {
		window probe.Window
		slow   time.Duration
		start  time.Duration
		wrong  bool
	}{
		"right":        {probe.Window{Start: at(1002), End: at(2002)}, 0, 0, false},
		"late start":   {probe.Window{Start: at(1014), End: at(2002)}, 0, 10 * time.Millisecond, false},
		"early":        {probe.Window{Start: at(970), End: at(2002)}, 0, 30 * time.Millisecond, true},
		"late end":     {probe.Window{Start: at(1002), End: at(2025)}, 0, 0, true},
		"slow machine": {probe.Window{Start: at(1002), End: at(2025)}, 2 * time.Millisecond, 0, false},
		"open":         {probe.Window{Start: at(1002), End: at(2002), Open: true}, 0, 0, true},
		"none":         {probe.Window{}, 0, 0, true},
	} {
		start, _, err := d.compare(test.window, test.slow)
		if (err != nil) != test.wrong || test.start != 0 && start != test.start {
			t.Errorf("%s: off by %s, %v", name, start, err)
		}
	}
	for _, text := range []string{"", "1 2 3", "1 2 3 4N"} {
		if _, err := parseDrop(text); err == nil {
			t.Errorf("%q was read as a drop", text)
		}
	}
}
