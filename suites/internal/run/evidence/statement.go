package evidence

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	intoto "github.com/in-toto/attestation/go/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// PredicateType is the in-toto predicate type for test results.
const PredicateType = "https://in-toto.io/attestation/test-result/v0.1"

// Result is the overall result of a run, as the predicate defines it.
type Result string

// The results. An inconclusive run is also Failed, because a gate must not accept it.
const (
	Passed Result = "PASSED"
	Warned Result = "WARNED" // passed with accepted findings, failed SHOULD checks, relaxed budgets, or conditions
	Failed Result = "FAILED"
)

// predicate is the in-toto test-result predicate. Run is an extension field, which the specification allows.
type predicate struct {
	Result        Result          `json:"result"`
	Configuration []configuration `json:"configuration"`
	PassedTests   []string        `json:"passedTests"`
	WarnedTests   []string        `json:"warnedTests"`
	FailedTests   []string        `json:"failedTests"`
	Run           Run             `json:"vaultproof"`
}

type configuration struct {
	Name string `json:"name"`
}

// Run identifies the run and the Vault that it tested.
type Run struct {
	ID           string         `json:"runId"`
	Verdict      report.Verdict `json:"verdict"`
	Started      time.Time      `json:"started"`
	Ended        time.Time      `json:"ended"`
	Cluster      string         `json:"cluster,omitempty"`
	Namespace    string         `json:"namespace"`
	VaultVersion string         `json:"vaultVersion"`
	// Scope states how many promises the run verified. Older evidence and that of an upgrade lack it.
	Scope string `json:"scope,omitempty"`
	// VaultBuild names the build of Vault that was tested.
	VaultBuild string `json:"vaultBuild,omitempty"`
	// Conditions and LeftOut are copied from the report. They limit what the verdict covers.
	Conditions []string         `json:"conditions,omitempty"`
	LeftOut    []report.LeftOut `json:"leftOut,omitempty"`
	// Warnings do not affect the verdict. Samples names the checks that examined only a sample.
	Warnings []report.Warning `json:"warnings,omitempty"`
	Samples  []string         `json:"samples,omitempty"`
	// Accepted records who accepted the findings that would otherwise have prevented certification.
	Accepted []report.Acceptance `json:"accepted"`
	// LongerBudgets is copied from the report. It lists the outage budgets that were relaxed.
	LongerBudgets []string `json:"longerBudgets,omitempty"`
	// Open lists the checks that were not required and proved nothing.
	Open []string `json:"notProved"`
}

// ErrNoDigest means that the report has no digest for any image.
var ErrNoDigest = errors.New("evidence identifies images by digest, and no image digest is known")

// Statement returns the in-toto statement about the images that a run tested. The run must have a verdict.
func Statement(r *report.Report) ([]byte, error) {
	subjects := subjectsOf(r.Target.Images)
	if len(subjects) == 0 {
		return nil, ErrNoDigest
	}
	predicateJSON, err := json.Marshal(predicateOf(r))
	if err != nil {
		return nil, fmt.Errorf("encoding the results: %w", err)
	}
	results := &structpb.Struct{}
	if err := protojson.Unmarshal(report.Redact(predicateJSON), results); err != nil {
		return nil, fmt.Errorf("encoding the results: %w", err)
	}
	statement := &intoto.Statement{Type: intoto.StatementTypeUri, Subject: subjects, PredicateType: PredicateType, Predicate: results}
	if err := statement.Validate(); err != nil {
		return nil, fmt.Errorf("creating the in-toto statement: %w", err)
	}
	text, err := protojson.Marshal(statement)
	if err != nil {
		return nil, fmt.Errorf("creating the in-toto statement: %w", err)
	}
	// protojson deliberately randomizes its whitespace.
	var compact bytes.Buffer
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

func predicateOf(r *report.Report) predicate {
	o := r.Outcomes()
	p := predicate{
		Result: Failed, Configuration: []configuration{{Name: "vaultproof " + r.Profile}},
		PassedTests: list(o.Passed), WarnedTests: list(o.Warned), FailedTests: list(o.Denied),
		Run: Run{
			ID: r.RunID, Verdict: r.Verdict, Started: r.Started.UTC(), Ended: r.Ended.UTC(), Cluster: r.Target.Cluster, Namespace: r.Target.Namespace,
			VaultVersion: r.Target.VaultVersion, Accepted: append([]report.Acceptance{}, o.Accepted...), Open: list(o.Open), LongerBudgets: r.LongerBudgets,
			VaultBuild: r.Target.VaultBuild, Conditions: r.Conditions, LeftOut: r.LeftOut, Warnings: r.Warnings(), Samples: r.Samples(),
			Scope: r.Scope(),
		},
	}
	if r.Verdict == report.Certified {
		p.Result = Passed
		if len(o.Warned)+len(r.LongerBudgets)+len(r.Conditions) > 0 {
			p.Result = Warned
		}
	}
	return p
}

// list returns a non-nil copy, so that an empty list is encoded as [] instead of null.
func list(names []string) []string { return append([]string{}, names...) }

// digest matches the digest at the end of an image ID from the kubelet or a registry.
var digest = regexp.MustCompile(`(?:^|[@/])(sha256|sha512):([0-9a-f]+)$`)

// subjectsOf returns the images that have a digest, sorted by name.
func subjectsOf(images map[string]string) []*intoto.ResourceDescriptor {
	var subjects []*intoto.ResourceDescriptor
	for _, name := range slices.Sorted(maps.Keys(images)) {
		if found := digest.FindStringSubmatch(images[name]); found != nil {
			subjects = append(subjects, &intoto.ResourceDescriptor{Name: name, Digest: map[string]string{found[1]: found[2]}})
		}
	}
	return subjects
}
