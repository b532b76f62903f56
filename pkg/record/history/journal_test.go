package history

import (
	"strings"
	"testing"
)

func entry(value string, outcome Outcome) Op {
	return Op{Kind: Append, Key: "journal-0", Value: value, Call: 1 * ms, Return: 2 * ms, Outcome: outcome, Pod: "vault-0", Error: "HTTP 400"}
}

func TestJournals(t *testing.T) {
	ops := []Op{entry("a", OK), entry("b", OK), entry("doubtful", Unknown), entry("refused", Fail)}
	for name, c := range map[string]struct {
		journals       map[string][]string
		lost, invented string // part of the only one; empty for none
	}{
		"all there":          {map[string][]string{"journal-0": {"b", "a"}}, "", ""},
		"the doubtful too":   {map[string][]string{"journal-0": {"b", "doubtful", "a"}}, "", ""},
		"one lost":           {map[string][]string{"journal-0": {"a"}}, "journal-0, entry b: acknowledged by vault-0, but missing from the 1 journal entries", ""},
		"one never appended": {map[string][]string{"journal-0": {"a", "b", "z"}}, "", `contains entry "z", which no client appended`},
		"one refused":        {map[string][]string{"journal-0": {"a", "b", "refused"}}, "", "although the append was rejected at 00:00:00.002 (HTTP 400)"},
		"one twice":          {map[string][]string{"journal-0": {"a", "b", "b"}}, "", `contains entry "b" more than once`},
		"an unknown journal": {map[string][]string{"journal-0": {"a", "b"}, "journal-9": {"x"}}, "", "journal journal-9 contains"},
	} {
		losses := Lost(ops, Final{Journals: c.journals})
		if c.lost == "" && len(losses) != 0 || c.lost != "" && (len(losses) != 1 || !strings.Contains(losses[0].String(), c.lost)) {
			t.Errorf("%s: lost %v, want %q", name, losses, c.lost)
		}
		found, err := Invented(ops, c.journals)
		if err != nil {
			t.Fatal(err)
		}
		checkAnomaly(t, name, found, c.invented)
	}
	if losses := Lost(ops, Final{}); len(losses) != 2 || !strings.Contains(losses[0].String(), "could not be read") || !losses[0].At.Equal(instant(2*ms)) {
		t.Errorf("without a journal: %v, want both acknowledged entries, with their time", losses)
	}
	if _, err := Invented(append(ops, entry("a", OK)), map[string][]string{"journal-0": nil}); err == nil {
		t.Error("two appends of one value were accepted")
	}
}

// checkAnomaly expects exactly one anomaly that contains want, or none if want is empty.
func checkAnomaly(t *testing.T, name string, found []Anomaly, want string) {
	t.Helper()
	if want == "" && len(found) != 0 || want != "" && (len(found) != 1 || !strings.Contains(found[0].String(), want)) {
		t.Errorf("%s: found %v, want %q", name, found, want)
	}
}
