package report

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestLongOutageKeepsTheColumnsAligned(t *testing.T) {
	row := func(ms float64) string {
		client := &ClientOutage{OutageMS: ms, LowerBound: true}
		return Trials{Kind: "pod-kill", Faults: []Fault{{OutageMS: ms, DefaultClient: client}}}.row()
	}
	short, long := row(1200), row(754_000)
	if utf8.RuneCountInString(long) != utf8.RuneCountInString(short) {
		t.Errorf("the rows differ in width:\n%s\n%s", short, long)
	}
	if !strings.Contains(long, "≥ 754 s") {
		t.Errorf("the row lacks the lower bound: %s", long)
	}
}
