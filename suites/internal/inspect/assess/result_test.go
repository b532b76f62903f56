package assess

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestLongListsKeepTheSoonestRows(t *testing.T) {
	now := time.Now()
	rows := []report.Expiry{{Name: "volume", Used: new(0.5)}}
	for day := 2 * maxRows; day > 0; day-- {
		rows = append(rows, report.Expiry{At: now.AddDate(0, 0, day)})
	}
	got := soonest(rows)
	if len(got) != maxRows+1 || !got[0].At.Equal(now.AddDate(0, 0, 1)) || got[maxRows].Name != "volume" {
		t.Errorf("got %d rows that start with %+v, want the %d soonest and the volume", len(got), got[0], maxRows)
	}
	long := Result{Warnings: slices.Repeat([]string{"w"}, maxMessages+2)}
	if got := long.shortened().Warnings; got[len(got)-1] != "2 more warnings are not shown" {
		t.Errorf("got %q, want a count of the omitted warnings", got)
	}
}

func TestDefectsThatAreNotShownKeepTheirCauses(t *testing.T) {
	var result Result
	for n := range maxMessages + 3 {
		result.Fail(conformance.Cause{ID: "expired"}.Of(strconv.Itoa(n)), "certificate %d has expired", n)
	}
	type list interface{ Unwrap() []error }
	last := result.Err().(list).Unwrap()[maxMessages]
	if causes, ok := last.(list); !ok || len(causes.Unwrap()) != 3 || last.Error() != "3 more defects are not shown" {
		t.Errorf("got %#v, want one message with three causes", last)
	}
}
