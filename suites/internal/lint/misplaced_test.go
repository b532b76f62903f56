package lint

import (
	"slices"
	"testing"
)

func TestSettingInTheWrongBlockIsOnlyAWarning(t *testing.T) {
	const metrics, inTelemetry = `unauthenticated_metrics_access = "true"`, "in the telemetry block of a listener"
	cases := map[string]workloadCase{
		"metrics in the listener": {addListener(metrics), "OPS-18", inTelemetry},
		"metrics in the stanza":   {addSetting("telemetry { " + metrics + " }"), "OPS-18", inTelemetry},
		"metrics in profiling":    {addListener("profiling { " + metrics + " }"), "OPS-18", inTelemetry},
		"pprof in telemetry":      {addListener("telemetry { unauthenticated_pprof_access = true }"), "OPS-18", "profiling block"},
		"retention in a listener": {addListener(`telemetry { prometheus_retention_time = "1h" }`), "OPS-18", "top-level telemetry"},
		"raw storage":             {addListener("raw_storage_endpoint = true"), "OPS-18", "at the top level"},
		"log level":               {addListener(`log_level = "trace"`), "OPS-18", "at the top level"},
		"open endpoints":          {addListener(`enable_unauthenticated_access = ["rekey"]`), "OPS-18", "at the top level"},
		"tls_disable at the top":  {addSetting("tls_disable = true"), "OPS-18", "directly in a listener"},
		"tls_disable too deep":    {addListener("telemetry { tls_disable = true }"), "OPS-18", "directly in a listener"},
		"TLS version too deep":    {addListener(`telemetry { tls_min_version = "tls10" }`), "OPS-18", "directly in a listener"},
		"join at the top":         {addSetting(`retry_join { leader_api_addr = "http://vault-0:8200" }`), "OPS-18", `storage "raft"`},
		"header at the top": {
			addSetting(`custom_response_headers { "default" = { "Strict-Transport-Security" = ["max-age=60"] } }`), "OPS-18", "directly in a listener",
		},
	}
	runWorkloadCases(t, cases)
	openBao := map[string]workloadCase{
		"OpenBao's own settings": {edits: addSetting(`audit "file" "raft" { options { path = "a" } } unsafe_cross_namespace_identity = false`)},
	}
	for _, name := range []string{"metrics in the listener", "metrics in the stanza", "tls_disable at the top"} {
		openBao["OpenBao with "+name] = cases[name]
	}
	for name, c := range openBao {
		c.edits = slices.Concat(c.edits, withImage("openbao/openbao:latest"), []string{`vault-active: "true"`, `openbao-active: "true"`})
		openBao[name] = c
	}
	runWorkloadCases(t, openBao)
}

func TestMisplacedDisableMlockIsNotAChoice(t *testing.T) {
	text := edited(t, slices.Concat([]string{mlock, ""}, addListener(mlock))...)
	wantFinding(t, text, run(t, text, Options{}), "ISO-08", `storage "raft"`)
}
