package inject

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

func TestLeadersAround(t *testing.T) {
	for after, want := range map[string]string{
		"a=unreachable a=active": "", "a=sealed a=active": "a", "b=active a=active a=standby": "b", "b=active b=standby c=active": "c",
	} {
		var events []timeline.Event
		for i, state := range strings.Fields("b=active b=standby a=active " + after) {
			pod, value, _ := strings.Cut(state, "=")
			events = append(events, timeline.Event{At: time.Unix(int64(i), 0), Kind: timeline.Leader, Subject: pod, Value: value})
		}
		for _, known := range []string{"a", ""} {
			if before, got := LeadersAround(events, time.Unix(3, 0), known); before != "a" || got != want {
				t.Errorf("%s: %q succeeded %q, want %q to succeed a", after, got, before, want)
			}
		}
	}
}
