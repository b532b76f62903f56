package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// reported selects all scenarios of TestReports. "reports/NAME" selects one.
const reported = "reports"

// selection is the value of --setups: comma-separated names, or empty for all.
type selection string

// includes reports whether one of the names is selected.
func (s selection) includes(names ...string) bool {
	return s == "" || slices.ContainsFunc(strings.Split(string(s), ","), func(name string) bool { return slices.Contains(names, name) })
}

// validate rejects an unknown name, with which the tests would pass without running anything.
func (s selection) validate() error {
	var known []string
	for _, r := range rows {
		known = append(known, r.setup.Name)
	}
	known = append(known, reported)
	for _, scene := range reports.Scenes {
		known = append(known, reported+"/"+scene.Name)
	}
	for name := range strings.SplitSeq(string(s), ",") {
		if s != "" && !slices.Contains(known, name) {
			return fmt.Errorf("unknown name %q in --setups: use %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

func TestSelection(t *testing.T) {
	for s, valid := range map[selection]bool{"": true, "balancer,standalone": true, "reports": true, "reports/lapsed": true, "lapsed": false, "balancer,stand": false} {
		if err := s.validate(); (err == nil) != valid {
			t.Errorf("%q: got error %v, want valid=%t", s, err, valid)
		}
	}
	for s, want := range map[selection]bool{"": true, "balancer,reports": true, "reports/lapsed": true, "reports/meshed": false, "balancer": false} {
		if got := s.includes(reported, reported+"/lapsed"); got != want {
			t.Errorf("%q includes reports/lapsed: got %t, want %t", s, got, want)
		}
	}
}
