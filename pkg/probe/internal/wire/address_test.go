package wire

import (
	"encoding/json"
	"strings"
	"testing"
)

// The v0.1.0 prober rejects unknown fields.
func TestALoadWithTLSHasNoNewField(t *testing.T) {
	text, err := json.Marshal(Config{Address: "https://vault:8200", CAPEM: []byte("pem")}.WithDefaults())
	if err != nil {
		t.Fatal(err)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		t.Fatal(err)
	}
	const known = " address caPem serverName token mount prefix rate writeShare keys maxInFlight timeout dialTimeout freshConnections seed name firstClient streams pods samplePort sampleEvery sampleTimeout "
	for name := range fields {
		if !strings.Contains(known, " "+name+" ") {
			t.Errorf("field %s is always sent: add omitempty", name)
		}
	}
}
