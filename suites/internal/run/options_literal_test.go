package run

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestQuotesAndCommentsInValuesAreReported(t *testing.T) {
	for value, want := range map[string]int{`"hidden"`: 3, "hidden # note": 3, "# hidden": 3, "hidden's#1": 0, "": 0} {
		var log strings.Builder
		o := conformance.Options{ClusterName: value, Pushgateway: value, Webhook: value}
		warnAboutShellSyntax(o, slog.New(slog.NewTextHandler(&log, nil)))
		if got := strings.Count(log.String(), "WARN"); got != want {
			t.Errorf("%q: got %d warnings, want %d", value, got, want)
		}
		if strings.Contains(log.String(), "hidden") {
			t.Errorf("%q was logged", value)
		}
	}
}
