package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

var _ = conformance.Recorder(ops08, recordLogs)

// recordLogs records the secrets in the logs, from their first line until the end of the run.
func recordLogs(ctx context.Context, r *conformance.Case, secrets []leak.Needle) conformance.MonitorResult {
	r.Log.Append(timeline.Search{Missing: []string{"the logs to their end"}}.Event(timeline.Logs)) // if the run is interrupted
	follower, err := newLogFollower(ctx, r, storedkeys.Searchable(secrets))
	if err != nil {
		r.Log.Append(timeline.Search{Missing: []string{"the logs: " + bounded.Sentence(err)}}.Event(timeline.Logs))
		return func(context.Context, *conformance.Case) error { return nil }
	}
	follower.watch()
	return func(ctx context.Context, r *conformance.Case) error {
		follower.stop(ctx)
		follower.recordCoverage(r, nil)
		return nil
	}
}

// recordCoverage records which logs a stopped follower has read. incomplete is another reason why they do not suffice.
func (f *logFollower) recordCoverage(r *conformance.Case, incomplete error) {
	search := timeline.Search{During: !f.since.IsZero(), Since: f.coveredSince()}
	var lost []string
	for _, u := range f.unread {
		// A fault may destroy a log, but one that still exists must be readable.
		if u.source.role.handlesKeys() && !logRemoved(u.err) {
			search.Missing = append(search.Missing, u.source.logs()+": "+bounded.Sentence(u.err))
		} else {
			lost = append(lost, u.source.String())
		}
	}
	lost = slices.Compact(slices.Sorted(slices.Values(lost)))
	if len(lost) > 0 {
		search.Omitted = []string{fmt.Sprintf("the end of some logs (%d), such as %s", len(lost), strings.Join(lost[:min(len(lost), 5)], ", "))}
	}
	read, vault, unsealer := map[string]bool{}, false, false
	for _, log := range f.logs {
		read[log.name], vault = true, vault || log.source.role == vaultPod && log.bytes > 0
		unsealer = unsealer || log.source.named || log.source.role == unsealerPod && r.Traits.UnsealerHidden
		if log.source.role.handlesKeys() && len(log.unread) > 0 {
			search.Missing = append(search.Missing, fmt.Sprintf("a part of %s: %s", log.source.logs(), log.unread[0]))
		}
	}
	switch named := r.Traits.UnsealerWorkload; {
	case len(search.Missing) > 0:
	case incomplete != nil:
		search.Missing = []string{"all logs of Vault's pods: " + bounded.Sentence(incomplete)}
	case !vault:
		search.Missing = []string{"the logs of Vault's pods, because none was found"}
	case !unsealer && named.Name != "":
		search.Missing = []string{"the log of the unsealer, because no pod of " + named.String() + " has one"}
	case !unsealer && r.Traits.UnsealerHidden:
		search.Missing = []string{"the log of the unsealer, because it was not found; " +
			"set unsealer to KIND NAMESPACE/NAME in the --target file"}
	}
	for _, gap := range slices.Concat(search.Missing, search.Omitted) {
		r.NotTested("the run did not search %s", gap)
	}
	if !slices.ContainsFunc(f.needles, func(n leak.Needle) bool { return n.Kind == leak.UnsealKey }) {
		search.Omitted = append(search.Omitted, "the values of the keys, which were searched for by format and context")
		r.NotTested("unseal keys, recovery keys and root tokens that the run was not given were searched for by format and context, not by value; " +
			"to search for the keys by value, pass --keys-file")
	}
	warnAboutPossibleSecrets(r, f.logs)
	search.Read = len(read)
	r.Log.Append(search.Event(timeline.Logs))
}

// coveredSince returns the time from which the log of every Vault server was read.
func (f *logFollower) coveredSince() (latest time.Time) {
	starts := map[string][]time.Time{} // by pod
	for _, log := range f.logs {
		if s := log.source; s.role == vaultPod && s.container == f.run.Target.Container && !log.first.IsZero() {
			// The watch also covers the time before the first line of a new pod.
			starts[s.pod] = append(starts[s.pod], log.first, cmp.Or(f.since, log.first))
		}
	}
	for _, times := range starts {
		latest = timeline.Later(latest, slices.MinFunc(times, time.Time.Compare))
	}
	return latest
}
