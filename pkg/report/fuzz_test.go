package report

import (
	"bytes"
	"testing"
)

// Any report that can be read survives a round trip unchanged.
func FuzzParse(f *testing.F) {
	var complete bytes.Buffer
	if err := writeJSON(&complete, tidy(sampleReport())); err != nil {
		f.Fatal(err)
	}
	f.Add(complete.Bytes())
	f.Add([]byte(`{"schema":"vaultproof.report/v1","checks":[{"id":"RES-01","seconds":1e308,"measurements":{"a":-0}}],"faults":[{"phases":{"detected":1}}]}`))
	f.Add([]byte(`{"schema":"vaultproof.report/v2"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := parse("report.json", data)
		if err != nil {
			return
		}
		once := encoded(t, r)
		same, err := parse("report.json", once)
		if err != nil {
			t.Fatal(err)
		}
		if twice := encoded(t, same); !bytes.Equal(once, twice) {
			t.Errorf("%s is %s when read and written again", once, twice)
		}
	})
}

func encoded(t *testing.T, r *Report) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := writeJSON(&b, tidy(r)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
