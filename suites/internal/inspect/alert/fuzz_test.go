package alert

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

func FuzzRecording(f *testing.F) {
	const line = `{"at":"2026-01-01T00:00:00Z","job":"vault-sidecar","pod":"vault-0","up":true,"samples":{"a":1,"b{c=\"d\"}":2}}` + "\n"
	f.Add(line + strings.Replace(line, "00:00Z", "00:05Z", 1))
	f.Add(line + line[:50])
	f.Add(strings.Replace(line, `"a"`, `"a{"`, 1))
	f.Add(strings.Replace(line, `"a"`, `"{__name__=\"a\",a=\"\"}"`, 1) + `{"gone":true,"error":"x","job":"vault"}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := read(strings.NewReader(text), "vault")
		if err == nil && r.To.Before(r.From) {
			t.Errorf("the recording ends at %s, before it begins at %s", r.To, r.From)
		}
	})
}

func BenchmarkRecording(b *testing.B) {
	for _, series := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(series), func(b *testing.B) {
			samples := map[string]float64{}
			for i := range series {
				samples[fmt.Sprintf(`vault_route_read_count{mount="m%d"}`, i)] = float64(i)
			}
			var file bytes.Buffer
			for at := range 3 {
				if err := writeScrape(&file, Scrape{At: beginning.Add(time.Duration(at) * time.Second), Job: VaultJob, Pod: "vault-0", Up: true, Samples: samples}); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := read(bytes.NewReader(file.Bytes()), "vault"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
