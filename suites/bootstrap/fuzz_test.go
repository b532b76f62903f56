package bootstrap

import (
	"fmt"
	"strings"
	"testing"
)

// standaloneConfig is idempotent.
func FuzzAlone(f *testing.F) {
	f.Add("storage \"raft\" {\n  retry_join {\n    x = \"}\" # }\n  }\n  y = 1\n}\n")
	f.Add("retry_join {} retry_join {}\nservice_registration \"kubernetes\" {}")
	f.Add(`{"storage":{"raft":{"retry_join":[{"leader_api_addr":"x"}]}}}`)
	f.Add("retry_join { \"\\")
	f.Fuzz(func(t *testing.T, config string) {
		once, err := standaloneConfig(config)
		if err != nil {
			return
		}
		if twice, err := standaloneConfig(once); err != nil || twice != once {
			t.Errorf("%q is %q, and then %q (%v)", config, once, twice, err)
		}
	})
}

func BenchmarkStandaloneConfig(b *testing.B) {
	for _, blocks := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(blocks), func(b *testing.B) {
			config := strings.Repeat("  retry_join {\n    leader_api_addr = \"https://vault-0:8200\"\n  }\n", blocks)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := standaloneConfig(config); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
