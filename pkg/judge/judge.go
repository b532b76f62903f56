package judge

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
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
	j.writes(run)
	current := run.current()
	j.order(ctx, current)
	j.grants(current)
	j.cluster(run)
	switch {
	case len(j.Broken()) > 0:
		j.Verdict = report.NotCertified
	case len(j.Gaps) > 0:
		j.Verdict = report.VerdictInconclusive
	default:
		j.Verdict = report.Certified
	}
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

func (j *Judgement) promise(p Promise, found []history.Finding) {
	for _, f := range found {
		p.Broken = append(p.Broken, f.Text)
	}
	j.Promises = append(j.Promises, p)
}

// writes compares the acknowledged writes with the final state.
func (j *Judgement) writes(run Run) {
	kept := Promise{ID: "lost_writes", Text: "acknowledged writes are not lost", Of: "acknowledged writes and entries"}
	none := Promise{ID: "invented_entries", Text: "journals contain only entries that a client appended", Of: "entries"}
	acknowledged := count(run.Ops, history.OK, history.Write, history.Append)
	switch {
	case acknowledged == 0:
		j.gap("no write was acknowledged, so durability was not tested")
	case run.Final == nil:
		j.gap("the final state of the keys was not read, so lost writes cannot be detected")
	default:
		kept.Judged = acknowledged
		j.Losses = history.Lost(run.Ops, *run.Final)
		for _, l := range j.Losses {
			kept.Broken = append(kept.Broken, l.String())
		}
	}
	j.promise(kept, nil)
	if run.Final == nil {
		return
	}
	for _, entries := range run.Final.Journals {
		none.Judged += len(entries)
	}
	found, err := history.Invented(run.Ops, run.Final.Journals)
	if err != nil {
		j.gap("%v", err)
	}
	j.promise(none, found)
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
	if reads == 0 && run.oldReads() == "" { // otherwise fresh reads are not guaranteed
		j.gap("no read succeeded, so stale reads cannot be detected")
	}
	j.promise(Promise{
		ID: "stale_reads", Text: "reads do not return stale data", Of: "reads", Judged: reads,
	}, history.Stale(run.Ops, run.Events))
}

// grants evaluates decryptions, tokens and leases.
func (j *Judgement) grants(run Run) {
	j.promise(Promise{
		ID: "wrong_plaintexts", Text: "decryption returns the original plaintext", Of: "decryptions", Judged: count(run.Ops, history.OK, history.Decrypt),
	}, history.Undecryptable(run.Ops))
	j.promise(Promise{
		ID: "lost_grants", Text: "tokens and leases stay valid until they expire or are revoked", Of: "tokens and leases",
		Judged: count(run.Ops, history.OK, history.Issue),
	}, history.Gone(run.Ops))
	j.promise(Promise{
		ID: "undead_grants", Text: "revoked tokens and leases stay revoked", Of: "revocations", Judged: count(run.Ops, history.OK, history.Revoke),
	}, history.SurvivedRevocation(run.Ops))
}

// cluster evaluates the state that the pods reported, if they were sampled. Only some tokens may read the raft term.
func (j *Judgement) cluster(run Run) {
	sampled := slices.ContainsFunc(run.Events, func(e timeline.Event) bool { return e.Kind == timeline.Leader })
	one, samples := history.Clusters(run.Events)
	if sampled && samples == 0 {
		j.gap("no pod reported its cluster_id, so a second cluster cannot be detected")
	}
	j.promise(Promise{ID: "other_clusters", Text: "the cluster_id never changes", Of: "responses", Judged: samples}, one)
	back, samples := history.Indexes(run.Events)
	if sampled && samples == 0 && run.onRaft() {
		j.gap("no pod reported its raft index, so a decrease cannot be detected")
	}
	j.promise(Promise{ID: "index_regressions", Text: "a pod's raft index never decreases", Of: "responses", Judged: samples}, back)
	back, samples = history.Terms(run.Events)
	j.promise(Promise{ID: "term_regressions", Text: "the raft term never decreases", Of: "responses", Judged: samples}, back)
}

// count counts the operations of some kinds with an outcome.
func count(ops []history.Op, outcome history.Outcome, kinds ...history.Kind) int {
	n := 0
	for i := range ops {
		for _, kind := range kinds {
			if ops[i].Outcome == outcome && ops[i].Kind == kind {
				n++
			}
		}
	}
	return n
}
