package conformance

import (
	_ "embed"
	"path/filepath"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// remembered is how many earlier runs are read for how long checks take.
const remembered = 3

//go:embed durations.yaml
var usualSeconds []byte

// usualDurations tells how long checks usually take.
func usualDurations() map[string]time.Duration {
	takes := map[string]time.Duration{}
	usual := map[string]float64{}
	_ = yaml.Unmarshal(usualSeconds, &usual) // a test reads it
	for id, seconds := range usual {
		takes[id] = time.Duration(seconds * float64(time.Second))
	}
	return takes
}

// durations tells how long checks took in the latest runs of a directory, or usually take.
func durations(artifacts string) map[string]time.Duration {
	takes := usualDurations()
	runs, _ := runsIn(artifacts) // without them the usual times have to do
	for _, id := range runs[max(0, len(runs)-remembered):] {
		r, err := report.Load(filepath.Join(artifacts, id))
		if err != nil {
			continue // it is only a forecast
		}
		for _, c := range r.Checks {
			if c.Status == report.Passed && c.Seconds > 0 { // others may have ended early
				takes[c.ID] = time.Duration(c.Seconds * float64(time.Second))
			}
		}
	}
	return takes
}
