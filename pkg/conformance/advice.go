package conformance

import (
	"cmp"
	_ "embed"
	"fmt"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/report"
)

//go:embed advice.yaml
var adviceYAML []byte

// advice is what the report says of each check that fails.
func advice() (map[string]report.Advice, error) {
	known := map[string]report.Advice{}
	if err := yaml.UnmarshalStrict(adviceYAML, &known); err != nil {
		return nil, fmt.Errorf("parsing the advice on checks: %w", err)
	}
	return known, nil
}

// advise adds to the failed checks what their owner should know first. A blocked check gets the advice on
// its cause: its own headline would describe a problem that the run did not observe.
func advise(checks []report.Check) error {
	known, err := advice()
	if err != nil {
		return err
	}
	for i := range checks {
		if said, ok := known[cmp.Or(checks[i].BlockedBy, checks[i].ID)]; ok && checks[i].Status == report.Failed {
			checks[i].Advice = &said
		}
	}
	return nil
}
