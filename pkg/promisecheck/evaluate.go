package promisecheck

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Judgement is the result of evaluating a run.
type Judgement struct {
	// Verdict is NotCertified if a guarantee was violated, otherwise Inconclusive if there are Gaps, otherwise Certified.
	Verdict report.Verdict
	// Gaps are the reasons why the run does not prove what it should.
	Gaps []string
	// Promises lists all guarantees, including those that were not tested.
	Promises []Promise
	// Losses are the acknowledged writes that were lost.
	Losses []history.Loss
	// Linear is porcupine's verdict. It can visualize the key with the violation.
	Linear history.Result
	// StaleOnResume counts the stale reads that are no violation, because of [history.StepDownGrace].
	StaleOnResume int
	// Advice replaces the parts of RES-10's remediation that it sets. It may be nil.
	Advice *report.Advice
}

// Promise is a guarantee that Vault gives its clients.
type Promise struct {
	// ID names its violations in measurements, such as lost_writes.
	ID string
	// Text states the guarantee in a few words.
	Text string
	// Judged is the number of items evaluated, and Of describes them. With no items, a guarantee is neither violated nor
	// proven.
	Judged int
	Of     string
	// Broken describes each violation.
	Broken []string
}

// Judge evaluates a run. It first checks that there is enough evidence for a meaningful result. The deadline of ctx bounds
// the linearizability check; whatever is undecided by then is a gap.
func Judge(ctx context.Context, run Run) Judgement {
	var j Judgement
	j.Gaps = gaps(run)
	run.Ops = run.withoutExpired()
	j.writes(run)
	current := run.current()
	if ops := history.WithoutResumed(current.Ops, run.Events); len(ops) < len(current.Ops) {
		j.StaleOnResume = len(history.Stale(current.Ops, nil)) - len(history.Stale(ops, nil))
		current.Ops = ops
	}
	j.order(ctx, current)
	j.decryptions(run)
	j.grants(run, current.Ops)
	j.cluster(run)
	switch {
	case len(j.Broken()) > 0:
		j.Verdict = report.NotCertified
		j.Advice = j.advise(run.Events)
	case len(j.Gaps) > 0:
		j.Verdict = report.VerdictInconclusive
	default:
		j.Verdict = report.Certified
	}
	return j
}

// Durability finds the lost writes that the history of an unfinished run already proves. It cannot prove that none was
// lost.
func Durability(ops []history.Op) (j Judgement) {
	j.writes(Run{Ops: ops, Final: &history.Final{Unread: "the run stopped early"}})
	return j
}

// Broken returns the guarantees that were violated.
func (j Judgement) Broken() []Promise {
	var broken []Promise
	for _, p := range j.Promises {
		if len(p.Broken) > 0 {
			broken = append(broken, p)
		}
	}
	return broken
}

// Draw writes a page that visualizes the non-linearizable key to dir, and returns its path. The path is empty if every key
// is linearizable.
func (j Judgement) Draw(dir string) (string, error) {
	if j.Linear.Verdict != history.Violation {
		return "", nil
	}
	path := filepath.Join(dir, history.PictureFile)
	return path, j.Linear.Visualize(path)
}

func (j *Judgement) gap(format string, args ...any) {
	j.Gaps = append(j.Gaps, fmt.Sprintf(format, args...))
}

func (j *Judgement) promise(p Promise, found []history.Anomaly) {
	for _, f := range found {
		p.Broken = append(p.Broken, f.Text)
	}
	j.Promises = append(j.Promises, p)
}

const lostWrites = "lost_writes"

// writes compares the acknowledged writes with the final state.
func (j *Judgement) writes(run Run) {
	durable := Promise{ID: lostWrites, Text: "acknowledged writes are not lost", Of: "acknowledged writes and entries"}
	invented := Promise{ID: "invented_entries", Text: "journals contain only entries that a client appended", Of: "entries"}
	acknowledged := count(run.Ops, history.OK, history.Write, history.Append)
	if acknowledged == 0 {
		j.gap("no write was acknowledged, so durability was not tested")
	}
	final := history.Final{Unread: run.unread()}
	if op, lost := run.lostAccess(); lost && history.MountMissing(op.Error) {
		final.Unread = "" // no key exists
		durable.Broken = []string{"the load's secrets engine was lost with all its keys: " + rejectedSince(op)}
	} else if run.Final != nil {
		final = *run.Final
	}
	if final.Unread != "" {
		j.gap("the final state of the keys was not read completely, so lost writes may be undetected: %s", final.Unread)
	}
	j.Losses = history.Lost(run.Ops, final)
	for _, l := range j.Losses {
		durable.Broken = append(durable.Broken, l.String())
	}
	if final.Unread == "" || len(durable.Broken) > 0 {
		durable.Judged = acknowledged
	}
	j.promise(durable, nil)
	if run.Final == nil {
		return
	}
	for _, entries := range run.Final.Journals {
		invented.Judged += len(entries)
	}
	if sent(run.Ops, history.Append) && count(run.Ops, history.OK, history.Append) == 0 {
		j.gap("no journal entry was acknowledged, so journals were not tested")
	}
	found, err := history.Invented(run.Ops, run.Final.Journals)
	if err != nil {
		j.gap("%v", err)
	}
	j.promise(invented, found)
}

// rejectedSince explains the result of [history.LostAccess].
func rejectedSince(first history.Op) string {
	return fmt.Sprintf("Vault has rejected every read since %s (%s), so it has returned with older data, "+
		"unless an operator removed the load's resources",
		time.Unix(0, first.Return).UTC().Format("15:04:05.000"), first.Error)
}

// order evaluates the order of reads and writes.
func (j *Judgement) order(ctx context.Context, run Run) {
	linear := Promise{ID: "linear_violations", Text: "reads and writes of each key are linearizable", Of: "operations on keys"}
	var err error
	j.Linear, err = history.Linearizable(ctx, run.Ops)
	switch {
	case err != nil:
		j.gap("%v", err)
	case j.Linear.Verdict == history.Undecided:
		j.gap("%s", j.Linear.Info)
	case j.Linear.Verdict == history.Violation:
		linear.Broken = []string{j.Linear.Info + "; see " + history.PictureFile}
	}
	linear.Judged = j.Linear.Ops
	j.promise(linear, nil)
	reads := count(run.Ops, history.OK, history.Read)
	switch {
	case reads > 0, run.oldReads() == history.OfAll: // a secondary does not guarantee fresh reads
	case run.oldReads() == history.OfStandbys:
		j.gap("no read is known to have been served by the active pod, so stale reads cannot be detected: " +
			"set enable_response_header_hostname = true")
	default:
		j.gap("no read succeeded, so stale reads cannot be detected")
	}
	j.promise(Promise{
		ID: "stale_reads", Text: "reads do not return stale data", Of: "reads", Judged: reads,
	}, history.Stale(run.Ops, run.Events))
}

// decryptions evaluates the transit operations.
func (j *Judgement) decryptions(run Run) {
	decrypted := count(run.Ops, history.OK, history.Decrypt)
	if decrypted == 0 && sent(run.Ops, history.Encrypt, history.Decrypt) {
		j.gap("no decryption succeeded, so a lost transit key cannot be detected")
	}
	j.promise(Promise{
		ID: "wrong_plaintexts", Text: "decryption returns the original plaintext", Of: "decryptions", Judged: decrypted,
	}, history.Undecryptable(run.Ops))
}

// cluster evaluates the state that the pods reported, if they were sampled. Only some tokens may read the raft term.
func (j *Judgement) cluster(run Run) {
	sampled := slices.ContainsFunc(run.Events, func(e timeline.Event) bool { return e.Kind == timeline.Leader })
	otherClusters, samples := history.Clusters(run.Events)
	if sampled && samples == 0 {
		j.gap("no pod reported its cluster_id, so a second cluster cannot be detected")
	}
	j.promise(Promise{ID: "other_clusters", Text: "the cluster_id never changes", Of: "responses", Judged: samples}, otherClusters)
	regressions, samples := history.Indexes(run.Events)
	if sampled && samples == 0 && run.onRaft() {
		j.gap("no pod reported its raft index, so a decrease cannot be detected")
	}
	j.promise(Promise{ID: "index_regressions", Text: "a pod's raft index never decreases", Of: "responses", Judged: samples}, regressions)
	regressions, samples = history.Terms(run.Events)
	j.promise(Promise{ID: "term_regressions", Text: "the raft term never decreases", Of: "responses", Judged: samples}, regressions)
}

// sent reports whether the load included one of the kinds. It omits those that the token cannot set up, and the report
// has a remark about them.
func sent(ops []history.Op, kinds ...history.Kind) bool {
	return slices.ContainsFunc(ops, func(op history.Op) bool { return slices.Contains(kinds, op.Kind) })
}

// count counts the operations of some kinds with an outcome.
func count(ops []history.Op, outcome history.Outcome, kinds ...history.Kind) int {
	n := 0
	for i := range ops {
		if ops[i].Outcome == outcome && slices.Contains(kinds, ops[i].Kind) {
			n++
		}
	}
	return n
}
