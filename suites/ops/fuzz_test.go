package ops

import (
	"bytes"
	"strings"
	"testing"
)

// The lines do not depend on how the input is split into writes.
func FuzzRecords(f *testing.F) {
	f.Add([]byte(`{"time":"2026-01-02T12:00:00Z","type":"request"}`+"\n"+`{"type":"response"}`), 7)
	f.Add([]byte("\n\na\r\n"), 1)
	f.Add([]byte("no end"), 100)
	f.Fuzz(func(t *testing.T, records []byte, size int) {
		size = max(1, size)
		var got [][]byte
		w := &lineWriter{inspect: func(line []byte) { got = append(got, bytes.Clone(line)) }}
		for rest := records; len(rest) > 0; {
			n, err := w.Write(rest[:min(size, len(rest))])
			if err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		w.end()
		if want := bytes.TrimSuffix(records, []byte("\n")); !bytes.Equal(bytes.Join(got, []byte("\n")), want) {
			t.Errorf("lines %q of %q", got, records)
		}
	})
}

// Every sealed period except the last has an end.
func FuzzClosedTimes(f *testing.F) {
	f.Add(restartLog(0) + restartLog(5))
	f.Add("garbage\n2026-01-02T12:30:00Z not json\n" + `2026-01-02T12:40:00.5Z {"msg":"state keys-stored"}`)
	f.Add(strings.Repeat("2026-01-02T12:40:00Z ", 2) + "\n2026-01-02T12:40:00Z {\"msg\":\"vault unsealed\"}")
	f.Fuzz(func(t *testing.T, log string) {
		c := sealedPeriods{}
		if err := c.read(strings.NewReader(log)); err != nil {
			t.Fatal(err)
		}
		for i, s := range c.spans {
			if s.to.IsZero() && i < len(c.spans)-1 {
				t.Errorf("period %d of %d has no end", i+1, len(c.spans))
			}
		}
	})
}
