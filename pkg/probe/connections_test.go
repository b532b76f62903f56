package probe

import (
	"strings"
	"testing"
)

func TestParseConnections(t *testing.T) {
	log := `{"time":"2026-01-01T00:00:00Z","level":"INFO","msg":"starting"}
{"doors":[{"address":"10.0.0.9:8200","want":"shut","open":false,"error":"i/o timeout","attempts":2,"ms":1200}]}
{"level":"INFO","msg":"done"}
`
	got, err := ParseConnections(log)
	if want := (Connection{Address: "10.0.0.9:8200", Want: "shut", Error: "i/o timeout", Attempts: 2, Millis: 1200}); err != nil || len(got) != 1 || got[0] != want {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
	for name, broken := range map[string]string{"empty": "", "no results": `{"doors":[]}`, "an older prober": "usage: prober COMMAND", "truncated": log[:100]} {
		if _, err := ParseConnections(broken); err == nil || !strings.Contains(err.Error(), "the prober reported no results") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
