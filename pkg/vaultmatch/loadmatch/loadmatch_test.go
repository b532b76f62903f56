package loadmatch

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// begin is the start time of the test loads.
var begin = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// reads returns a load of one read every 10 ms for 10 s. Each takes 3 ms. Starting at 4 s, reads fail for the given
// number of milliseconds.
func reads(failing float64) Load {
	load := Load{Events: []timeline.Event{{At: begin, Kind: timeline.Leader, Subject: "vault-0", Value: "active"}}}
	for ms := 0.0; ms < 10_000; ms += 10 {
		e := timeline.Event{At: begin.Add(time.Duration(ms) * time.Millisecond), Kind: timeline.Operation, Subject: "read", Value: "vault-0", OK: true, LatencyMS: 3}
		if ms >= 4000 && ms < 4000+failing {
			e.OK, e.Value, e.Detail = false, "", "connection refused"
		}
		load.Events = append(load.Events, e)
	}
	return load
}

// writes returns a load with one acknowledged write and one acknowledged append, and the given final state.
func writes(value string, entries ...string) Load {
	return Load{
		Ops: []history.Op{
			{Client: 1, Kind: history.Write, Key: "k1", Value: "a", Version: 1, Call: 1, Return: 2, Outcome: history.OK, Pod: "vault-0"},
			{Client: 2, Kind: history.Append, Key: "j1", Value: "e1", Call: 1, Return: 2, Outcome: history.OK, Pod: "vault-0"},
			{Client: 3, Kind: history.Append, Key: "j1", Value: "e2", Call: 1, Return: 2, Outcome: history.Unknown},
		},
		Final: &history.Final{Registers: map[string]history.State{"k1": {Version: 1, Value: value}}, Journals: map[string][]string{"j1": entries}},
	}
}

func TestMatchers(t *testing.T) {
	slow := reads(0)
	slow.Events[500].LatencyMS = 250
	gap := reads(0)
	gap.Events = append(gap.Events[:300:300], gap.Events[500:]...)
	final := writes("a", "e1")
	final.Final = nil
	for name, c := range map[string]struct {
		assert      func(gomega.Gomega)
		wantMessage string // empty if the assertion holds
	}{
		"all writes are there": {func(g gomega.Gomega) { g.Expect(writes("a", "e1").Writes()).To(LoseNoWrite()) }, ""},
		"no loss, negated":     {func(g gomega.Gomega) { g.Expect(writes("a", "e1").Writes()).NotTo(LoseNoWrite()) }, "all 2 acknowledged writes were present at the end"},
		"a write is lost":      {func(g gomega.Gomega) { g.Expect(writes("b", "e1").Writes()).To(LoseNoWrite()) }, "1 of 2 acknowledged writes were lost, want none: key k1, version 1"},
		"an entry is lost":     {func(g gomega.Gomega) { g.Expect(writes("a", "e2").Writes()).To(LoseNoWrite()) }, "j1, entry e1"},
		"nothing was written":  {func(g gomega.Gomega) { g.Expect(reads(0).Writes()).To(LoseNoWrite()) }, "Vault acknowledged no write"},
		"nothing was compared": {func(g gomega.Gomega) { g.Expect(Writes{}).To(LoseNoWrite()) }, "Vault acknowledged no write"},
		"no final state":       {func(g gomega.Gomega) { g.Expect(final.Writes()).NotTo(LoseNoWrite()) }, "the final state was not read"},

		"all are quick":          {func(g gomega.Gomega) { g.Expect(reads(0).Answers()).To(AnswerWithin(5 * time.Millisecond)) }, ""},
		"all are quick, negated": {func(g gomega.Gomega) { g.Expect(reads(0).Answers()).NotTo(AnswerWithin(time.Second)) }, "all 1000 operations succeeded within 1s"},
		"one is slow":            {func(g gomega.Gomega) { g.Expect(slow.Answers()).To(AnswerWithin(200 * time.Millisecond)) }, "1 of 1000 operations did not succeed within 200ms, want none; the first, a read scheduled for 12:00:04.990, took 250ms"},
		"two fail":               {func(g gomega.Gomega) { g.Expect(reads(20).Answers()).To(AnswerWithin(time.Second)) }, "2 of 1000 operations did not succeed within 1s, want none; the first, a read scheduled for 12:00:04.000, failed after 3ms: connection refused"},
		"the timeline itself":    {func(g gomega.Gomega) { g.Expect(reads(0).Events).To(AnswerWithin(time.Second)) }, ""},
		"no operations":          {func(g gomega.Gomega) { g.Expect([]timeline.Event{}).To(AnswerWithin(time.Second)) }, "has no operations"},

		"no outage":            {func(g gomega.Gomega) { g.Expect(reads(0).Outages()).To(RecoverWithin(time.Second)) }, ""},
		"no outage, negated":   {func(g gomega.Gomega) { g.Expect(reads(0).Outages()).NotTo(RecoverWithin(time.Second)) }, "there was no outage"},
		"a short one":          {func(g gomega.Gomega) { g.Expect(reads(2000).Outages()).To(RecoverWithin(2 * time.Second)) }, ""},
		"a short one, negated": {func(g gomega.Gomega) { g.Expect(reads(2000).Outages()).NotTo(RecoverWithin(2 * time.Second)) }, "the longest outage lasted 2s, starting at 12:00:04.000"},
		"a long one":           {func(g gomega.Gomega) { g.Expect(reads(2000).Outages()).To(RecoverWithin(time.Second)) }, "an outage began at 12:00:04.000 and lasted 2s, want at most 1s; 200 operations failed, first error: read: connection refused"},
		"one without end":      {func(g gomega.Gomega) { g.Expect(reads(6000).Outages()).To(RecoverWithin(time.Minute)) }, "requests were still failing when the load ended, 5.993s after the first failure at 12:00:04.000"},
		"a pause":              {func(g gomega.Gomega) { g.Expect(gap.Outages()).To(RecoverWithin(time.Minute)) }, "no operation was scheduled between 12:00:02.980 and 12:00:04.990"},
		"no load":              {func(g gomega.Gomega) { g.Expect(Load{}.Outages()).To(RecoverWithin(time.Minute)) }, "has no operations"},
	} {
		var got string
		c.assert(gomega.NewGomega(func(message string, _ ...int) { got = message }))
		if (c.wantMessage == "") != (got == "") || !strings.Contains(got, c.wantMessage) {
			t.Errorf("%s: the message is %q, want %q", name, got, c.wantMessage)
		}
	}
}

func TestAStoredLoad(t *testing.T) {
	dir := t.TempDir()
	if _, err := ReadLoad(dir); err == nil || !strings.Contains(err.Error(), history.File) {
		t.Errorf("an empty directory: %v, want an error that names the file", err)
	}
	load := writes("a", "e1")
	if err := history.Save(filepath.Join(dir, history.File), load.Ops); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadLoad(dir); err == nil || !strings.Contains(err.Error(), timeline.File) {
		t.Errorf("without a timeline: %v, want an error that names it", err)
	}
	var lines bytes.Buffer
	for _, e := range reads(0).Events {
		if err := json.NewEncoder(&lines).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, timeline.File), lines.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if stored, err := ReadLoad(dir); err != nil || stored.Final != nil || len(stored.Ops) != 3 || len(stored.Events) != 1001 {
		t.Errorf("without a final state there are %d operations and %d events (%v)", len(stored.Ops), len(stored.Events), err)
	}
	if err := history.SaveFinal(filepath.Join(dir, history.FinalFile), *load.Final); err != nil {
		t.Fatal(err)
	}
	stored, err := ReadLoad(dir)
	if err != nil {
		t.Fatal(err)
	}
	if w, err := stored.Writes(); err != nil || w.Acknowledged != 2 || len(w.Lost) != 0 {
		t.Errorf("of a stored load %+v (%v), want two writes and none lost", w, err)
	}
}
