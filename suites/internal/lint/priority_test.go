package lint

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
)

const (
	storedRootToken = "{apiVersion: v1, kind: Secret, metadata: {name: keys}, stringData: {root-token: hvs.Zk3Qw8LmN2pR7tVx4YbC6dFg}}"
	printingJob     = "{apiVersion: batch/v1, kind: Job, metadata: {name: init}, spec: {template: {spec: {containers: [{name: init, image: tools, command: [vault, operator, init]}]}}}}"
)

func TestDisclosedKeysComeFirstAndAlwaysFail(t *testing.T) {
	for _, object := range []string{
		storedRootToken, printingJob, strings.Replace(storedRootToken, "root-token", "a", 1),
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: init}, data: {init.json: '" + initOutput + "'}}",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: init, namespace: other}, data: {init.json: '" + initOutput + "'}}",
	} {
		text := edited(t, "", object, `path = "/vault/data"`, `path = "/tmp/data"`)
		for _, risk := range []Risk{"", RiskData} {
			if result := run(t, text, Options{FailOn: risk}); outline(result) != "error ISO-11, error OPS-21" {
				t.Errorf("--fail-on %q with %s:%s", risk, object, describe(result.Findings))
			}
		}
		if got := outline(run(t, text, Options{Accepted: recordedFindings(t, text)})); got != "accepted OPS-21, accepted ISO-11" {
			t.Errorf("once accepted: %s", got)
		}
		if got := outline(run(t, operatorResource+"---\n"+object, Options{FailOn: RiskData})); got != "error ISO-11" {
			t.Errorf("with an operator's resource: %s", got)
		}
	}
	if got := outline(run(t, edited(t, "", storedRootToken, "{name: keys}", "{name: keys, uid: a}"), Options{})); got != "warning ISO-11" {
		t.Errorf("a Secret from a cluster: %s", got)
	}
}

func TestTextIsShort(t *testing.T) {
	text := edited(t, append(withoutTLS(), "DoNotSchedule", "ScheduleAnyway", "nodeSelector: {dedicated: vault}", "")...)
	got := written(t, run(t, text, Options{}).WriteText)
	paragraphs := strings.Split(got, "\n\n")
	if advice := strings.Split(paragraphs[2], "\n"); len(advice) != 2 || !strings.Contains(advice[1], "error ISO-01") || !strings.Contains(paragraphs[1], "Fix:") {
		t.Errorf("want TLS-05 in full, and then two lines of advice:\n%s", got)
	}
	if strings.Contains(got, "RES-01") || slices.ContainsFunc(strings.Split(got, "\n"), func(line string) bool { return len(line) > 120 }) {
		t.Errorf("want no coverage and no long line:\n%s", got)
	}
	if got := written(t, run(t, text, Options{Base: parse(t, validManifests)}).WriteText); strings.Count(got, "Fix:") < 3 {
		t.Errorf("want what a change introduces in full:\n%s", got)
	}
}

func TestSinglePodMayBeRoutedToWhileSealed(t *testing.T) {
	single := []string{"replicas: 3", "replicas: 1", "publishNotReadyAddresses: false", "publishNotReadyAddresses: true"}
	if result := run(t, edited(t, single...), Options{}); result.Verdict != Passed || result.check("ACT-03").Status != NotApplicable {
		t.Errorf("ACT-03 is %s:%s", result.check("ACT-03").Status, describe(result.Findings))
	}
	text := edited(t, append(single, "", "{apiVersion: v1, kind: Service, metadata: {name: all}, spec: {selector: {app: vault}, ports: [{port: 8200, targetPort: none}]}}")...)
	wantFinding(t, text, run(t, text, Options{}), "ACT-03", "targetPort: none")
}

func TestFingerprintsAreStable(t *testing.T) {
	fingerprints := func(text string, opts Options) (all []string) {
		var log sarifLog
		if err := json.Unmarshal([]byte(written(t, func(w io.Writer) error { return run(t, text, opts).WriteSARIF(w, "") })), &log); err != nil {
			t.Fatal(err)
		}
		for _, result := range log.Runs[0].Results {
			all = append(all, result.Fingerprints["vaultproofFinding/v1"])
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	text := edited(t, "AlwaysAllow", "IfHealthyBudget", "maxUnavailable: 1", "maxUnavailable: 2", "  replicas: 3", "  replicas: 4\n  replicas: 3")
	before, after := fingerprints(text, Options{}), fingerprints("\n\n"+strings.Replace(text, "maxUnavailable: 2", "maxUnavailable: 3", 1), Options{FailOn: RiskData})
	if len(before) != 3 || !slices.Equal(before, after) {
		t.Errorf("got %q, and after the change %q", before, after)
	}
}

func TestMessageWithSeveralCausesIsPrintedOnce(t *testing.T) {
	result := run(t, edited(t, "drop: [ALL]", "drop: []", "Escalation: false", "Escalation: true"), Options{})
	got := written(t, result.WriteMarkdown)
	if strings.Count(got, "they need") != 1 || strings.Count(got, "cause: pod-not-restricted/") != 2 {
		t.Errorf("want one message and two causes, got:\n%s", got)
	}
}
