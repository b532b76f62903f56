package fence

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
)

// carrier tracks the local pod's labels in the API server. Only Run's goroutine uses it.
type carrier struct {
	active string            // vault-active as last written or verified; "" if never
	have   map[string]string // as last read or written
	since  time.Time         // when the oldest pending label became pending
}

// seen records the local pod's labels as read.
func (k *carrier) seen(own seen) {
	if own.err == nil {
		k.have = map[string]string{}
		maps.Copy(k.have, own.pod.Labels)
	}
}

// withOtherLabels adds the announced labels other than vault-active. vault-active is written first and separately:
// the others are informational, and a failure to write them must not delay it.
func (f *Fence) withOtherLabels(changes []change, pods map[string]seen, announced registrar.Said) []change {
	own, read := pods[f.o.Pod]
	if !read || own.err != nil {
		return changes
	}
	if slices.ContainsFunc(changes, func(c change) bool { return c.pod.Name == f.o.Pod }) {
		return changes
	}
	to := map[string]string{}
	for key, want := range announced.Labels {
		if key != Label && own.pod.Labels[key] != want {
			to[key] = want
		}
	}
	if len(to) == 0 {
		return changes
	}
	return append(changes, change{own.pod, to})
}

// carried records a write to the local pod, and reports whether Vault announced the change. Restoring a label that
// was already correct once is a repair, not an announced change.
func (f *Fence) carried(c change) bool {
	if f.o.Registration == nil || c.pod.Name != f.o.Pod {
		return false
	}
	maps.Copy(f.carrier.have, c.to)
	to, active := c.to[Label]
	if active && to == f.carrier.active {
		return false
	}
	if active {
		f.carrier.active = to
	}
	return true
}

// reportPending updates /status with the local pod's unwritten labels. active is the desired value of vault-active,
// or "" if unknown.
func (f *Fence) reportPending(active string, announced registrar.Said) {
	if f.o.Registration == nil {
		return
	}
	k := &f.carrier
	want := announced.Labels
	delete(want, Label)
	if active != "" {
		want[Label] = active
	}
	maps.DeleteFunc(want, func(key, value string) bool { return k.have[key] == value })
	switch {
	case len(want) == 0:
		k.since = time.Time{}
		f.o.Registration.Carried(announced.Seq)
	case k.since.IsZero():
		k.since = time.Now()
	}
	f.o.Board.LabelsPending(want, k.since)
}

// published logs announced labels that were written to the API server.
func (f *Fence) published(ctx context.Context, c change, e evidence) {
	attrs := []any{"pod", c.pod.Name, "labels", c.to}
	if _, active := c.to[Label]; active {
		attrs = append(attrs, "evidence", e.text, "waitedMs", time.Since(f.wrongSince[c.pod.Name]).Milliseconds())
		delete(f.wrongSince, c.pod.Name)
	}
	f.o.Log.Log(ctx, slog.LevelInfo, "published this Vault's labels", attrs...)
}
