package history

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// An accepted operation is unchanged by a round trip.
func FuzzOperation(f *testing.F) {
	f.Add([]byte(`{"client":1,"kind":"write","key":"k","value":"v","cas":1,"version":2,"call":3,"return":4,"outcome":"ok","pod":"vault-0"}`))
	f.Add([]byte(`{"kind":"use","key":"token-17","call":3,"return":4,"expires":9223372036854775807,"outcome":"fail","denied":true}`))
	f.Add([]byte(`{"kind":"decrypt","key":"t","want":"d","value":"\ud800","outcome":"ok","call":-9223372036854775808,"return":9223372036854775807}`))
	f.Add([]byte(`{"kind":"read","key":"k","outcome":"ok"} {}`))
	f.Add([]byte(strings.Repeat("[", 100)))
	f.Fuzz(func(t *testing.T, text []byte) {
		op, err := parse(bounded.Line{Number: 1, Text: text})
		if err != nil {
			return
		}
		again, err := json.Marshal(op)
		if err != nil {
			t.Fatal(err)
		}
		if same, err := parse(bounded.Line{Number: 1, Text: again}); err != nil || same != op {
			t.Errorf("%+v is %+v when read again: %v", op, same, err)
		}
	})
}

func TestOversizedHistories(t *testing.T) {
	path := filepath.Join(t.TempDir(), File)
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(strings.Repeat("\n", 1<<20) + `{"kind":"read","key":"k","outcome":"ok"}`)
	if ops, err := Load(path); err != nil || len(ops) != 1 || cap(ops) > 1<<15 {
		t.Errorf("%d operations and room for %d (%v), want empty lines to take none", len(ops), cap(ops), err)
	}
	write(`{"kind":"read","key":"k","outcome":"ok"}` + "\n" + `{"key":"` + strings.Repeat("k", 2<<20) + `"}`)
	if _, err := Load(path); err == nil || !strings.Contains(err.Error(), "line 2 exceeds the line length limit of 1 MiB") {
		t.Errorf("a line of 2 MiB: %v", err)
	}
	if err := checkCount(maxOps + 1); err == nil || !strings.Contains(err.Error(), "50 million operations") {
		t.Errorf("a history of weeks: %v", err)
	}
}

func BenchmarkLoad(b *testing.B) {
	for _, count := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			ops := make([]Op, count)
			for i := range ops {
				ops[i] = Op{Client: i % 50, Kind: Write, Key: fmt.Sprint("key-", i%100), Value: fmt.Sprint("value-", i), Version: i + 1, Call: int64(i), Return: int64(i + 1), Outcome: OK, Pod: "vault-0"}
			}
			path := filepath.Join(b.TempDir(), File)
			if err := Save(path, ops); err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				if got, err := Load(path); err != nil || len(got) != count {
					b.Fatal(len(got), err)
				}
			}
		})
	}
}
