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

// PredicateType says that a statement has results of tests.
const PredicateType = "https://in-toto.io/attestation/test-result/v0.1"

// Result is one of the three words that the predicate has for a run.
type Result string

// The results. What could not be proved is Failed too: a gate must not open for it.
const (
	Passed Result = "PASSED"
	Warned Result = "WARNED" // passed, with findings that are accepted or no more than a SHOULD, by longer budgets, or under conditions
	Failed Result = "FAILED"
)

// predicate is the test-result of in-toto. Run is what vaultproof adds to it, as its rules allow.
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

// Run says which run it was, and of which Vault.
type Run struct {
	ID           string         `json:"runId"`
	Verdict      report.Verdict `json:"verdict"`
	Started      time.Time      `json:"started"`
	Ended        time.Time      `json:"ended"`
	Cluster      string         `json:"cluster,omitempty"`
	Namespace    string         `json:"namespace"`
	VaultVersion string         `json:"vaultVersion"`
	// VaultBuild names the build of Vault that was tested.
	VaultBuild string `json:"vaultBuild,omitempty"`
	// Conditions and LeftOut are those of the report: they limit what the verdict covers.
	Conditions []string         `json:"conditions,omitempty"`
	LeftOut    []report.LeftOut `json:"leftOut,omitempty"`
	// Warnings do not affect the verdict. Samples names the checks that examined only a sample.
	Warnings []report.Warning `json:"warnings,omitempty"`
	Samples  []string         `json:"samples,omitempty"`
	// Accepted says who answers for findings that would have denied the certificate.
	Accepted []report.Acceptance `json:"accepted"`
	// LongerBudgets are those of the report: how much longer outages were allowed to last.
	LongerBudgets []string `json:"longerBudgets,omitempty"`
	// Open are checks that nobody demanded and that proved nothing.
	Open []string `json:"notProved"`
}

// ErrNoDigest means that nothing is known by which an image could be told from another.
var ErrNoDigest = errors.New("evidence identifies images by digest, and no image digest is known")

// Statement is what a run that was judged says of the images that it tested.
func Statement(r *report.Report) ([]byte, error) {
	subjects := subjectsOf(r.Target.Images)
	if len(subjects) == 0 {
		return nil, ErrNoDigest
	}
	said, err := json.Marshal(predicateOf(r))
	if err != nil {
		return nil, fmt.Errorf("encoding the results: %w", err)
	}
	results := &structpb.Struct{}
	if err := protojson.Unmarshal(report.Redact(said), results); err != nil {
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
	// protojson varies its spaces on purpose.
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

// list makes an empty list of none, rather than null.
func list(names []string) []string { return append([]string{}, names...) }

// digest is at the end of what the kubelet and registries call an image.
var digest = regexp.MustCompile(`(?:^|[@/])(sha256|sha512):([0-9a-f]+)$`)

// subjectsOf are the images whose digests are known, in the order of their names.
func subjectsOf(images map[string]string) []*intoto.ResourceDescriptor {
	var subjects []*intoto.ResourceDescriptor
	for _, name := range slices.Sorted(maps.Keys(images)) {
		if found := digest.FindStringSubmatch(images[name]); found != nil {
			subjects = append(subjects, &intoto.ResourceDescriptor{Name: name, Digest: map[string]string{found[1]: found[2]}})
		}
	}
	return subjects
}
