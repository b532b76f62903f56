package timeline

import (
	"bytes"
	"strings"
	"testing"
)

// Events that Read accepts survive a round trip through a Log.
func FuzzRead(f *testing.F) {
	const event = `{"at":"2026-11-23T09:00:00.02Z","kind":"operation","subject":"write","value":"vault-1","ok":true,"latencyMs":6.25}`
	f.Add(event + "\n" + event + "\n")
	f.Add(event + "\n" + event[:40])
	f.Add(event[:40] + "\n" + event)
	f.Add("\n\nnull\n{}\n" + `{"at":"0001-01-01T00:00:00Z","subject":"\ud800"}`)
	f.Fuzz(func(t *testing.T, text string) {
		events, err := Read(strings.NewReader(text))
		if err != nil {
			return
		}
		var again bytes.Buffer
		log := New(&again)
		for _, e := range events {
			if e.At.IsZero() {
				return // a Log would replace it with the current time
			}
			log.Append(e)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
		same, err := Read(&again)
		if err != nil || len(same) != len(events) {
			t.Fatalf("%d events, and %d when read again: %v", len(events), len(same), err)
		}
		for i := range events {
			if !same[i].At.Equal(events[i].At) || same[i].Kind != events[i].Kind || same[i].Subject != events[i].Subject || same[i].Value != events[i].Value {
				t.Errorf("event %+v is %+v when read again", events[i], same[i])
			}
		}
	})
}

func TestOversizedLine(t *testing.T) {
	long := strings.Repeat("\x00", 2<<20)
	if _, err := Read(strings.NewReader("{}\n" + long + "\n{}\n")); err == nil || !strings.Contains(err.Error(), "line 2 exceeds the line length limit of 1 MiB") {
		t.Errorf("error %v, want one that names the line", err)
	}
	// A file system may leave zeros after a power loss.
	if events, err := Read(strings.NewReader("{}\n" + long)); err != nil || len(events) != 1 {
		t.Errorf("%d events and error %v, want what came before", len(events), err)
	}
}
