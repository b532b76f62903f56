package suites

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

func TestNamedFaultsReplaceTheOthers(t *testing.T) {
	g := NewWithT(t)
	day := conformance.GameDay{Faults: []string{"zone-loss", "stalled-disk"}, Hold: 10 * time.Minute}
	for _, shape := range []string{"the-hardened-stack", "chart-kms"} {
		_, ids := planOf(t, conformance.Options{Profile: "failover", GameDay: day}, shape)
		g.Expect(ids).To(ConsistOf("REH-01", "RES-13"), shape)
	}
	g.Expect(run.Selected(conformance.Options{Profile: "failover", GameDay: day})).To(ContainElement("RES-10"))
	day.ExpectAlerts = []string{`Always{namespace="shop"}`, "zone-loss=Unreachable"}
	g.Expect(day.AlertsOf("zone-loss")).To(ConsistOf(`Always{namespace="shop"}`, "Unreachable"))
	g.Expect(day.AlertsOf("stalled-disk")).To(ConsistOf(`Always{namespace="shop"}`))
}

func TestMistakesInAGameDay(t *testing.T) {
	zone := []string{"zone-loss"}
	for want, o := range map[string]conformance.Options{
		`unknown fault "zone": choose from all-pods-delete,`: {GameDay: conformance.GameDay{Faults: []string{"zone"}}},
		"--hold requires":          {GameDay: conformance.GameDay{Faults: []string{"pod-delete"}, Hold: time.Minute}},
		"--expect-alerts requires": {GameDay: conformance.GameDay{Faults: zone, ExpectAlerts: []string{"A"}}},
		"FAULT=ALERT":              {GameDay: conformance.GameDay{Faults: zone, ExpectAlerts: []string{"slow-disk=A"}}},
		"omit --trials":            {GameDay: conformance.GameDay{Faults: zone}, Trials: 3},
		"excludes RES-13":          {GameDay: conformance.GameDay{Faults: zone}, RunChecks: []string{"RES-*", "!RES-13"}},
		"smoke injects no fault":   {GameDay: conformance.GameDay{Faults: zone}, Profile: "smoke"},
		"--stop-if requires":       {StopIf: "up == 0"},
		"invalid alert A{a=b}":     {GameDay: conformance.GameDay{Faults: zone, ExpectAlerts: []string{"A{a=b}"}}},
		"-token-file requires":     {PrometheusTokenFile: "token"},
		"has no usable token":      {Prometheus: "http://localhost:9090", PrometheusTokenFile: "absent"},
		"--prometheus must be":     {Prometheus: "localhost:9090"},
	} {
		_, err := run.Selected(o)
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring(want)))
	}
}
