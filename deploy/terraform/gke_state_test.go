package terraform

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// testRun is what `terraform test` reports for one run block.
type testRun struct {
	status  string
	errors  string
	actions map[string][]string // the planned actions, by resource address
}

// runAfterHeader runs the run blocks with the mock provider and variables of the module's main test file. It ignores
// the exit code: a test file cannot expect prevent_destroy or a child module's condition to fail.
func (m *module) runAfterHeader(testFile, blocks string) map[string]testRun {
	m.t.Helper()
	const generated = "tests/generated.tftest.hcl"
	text, err := os.ReadFile(filepath.Join(m.dir, "tests", testFile))
	testutil.Must(m.t, err)
	header, _, _ := strings.Cut(string(text), "\nrun ")
	m.write(filepath.Join(m.dir, generated), header+blocks)
	out, err := m.run("init", "-input=false", "-no-color")
	if err != nil {
		m.t.Fatalf("init: %v\n%s", err, out)
	}
	out, _ = m.run("test", "-json", "-verbose", "-filter="+generated)

	runs := map[string]testRun{}
	for line := range strings.Lines(out) {
		var event struct {
			Run        string                  `json:"@testrun"`
			Result     struct{ Status string } `json:"test_run"`
			Diagnostic struct{ Severity, Summary, Detail string }
			Plan       struct {
				Changes []struct {
					Address string
					Change  struct{ Actions []string }
				} `json:"resource_changes"`
			} `json:"test_plan"`
		}
		err := json.Unmarshal([]byte(line), &event)
		if err != nil {
			m.t.Fatalf("%v: %.2000s", err, line)
		}
		run := runs[event.Run]
		if event.Result.Status != "" {
			run.status = event.Result.Status
		}
		if event.Diagnostic.Severity == "error" {
			run.errors += event.Diagnostic.Summary + ": " + event.Diagnostic.Detail + "\n"
		}
		if len(event.Plan.Changes) > 0 {
			run.actions = map[string][]string{}
		}
		for _, resource := range event.Plan.Changes {
			run.actions[resource.Address] = resource.Change.Actions
		}
		runs[event.Run] = run
	}
	return runs
}

// changes returns the planned changes of a run that must pass, as sorted "ACTION ADDRESS" strings.
func (r testRun) changes(t *testing.T) []string {
	t.Helper()
	if r.status != "pass" {
		t.Fatalf("the run's status is %q:\n%s", r.status, r.errors)
	}
	if len(r.actions) == 0 {
		t.Fatal("the plan lists no resources")
	}
	var changes []string
	for address, actions := range r.actions {
		if !slices.Equal(actions, []string{"no-op"}) {
			changes = append(changes, strings.Join(actions, ",")+" "+address)
		}
	}
	slices.Sort(changes)
	return changes
}

func TestDefaultsPlanNoChangeToAReleasedState(t *testing.T) {
	m := copyOf(t, GKE)
	released, err := os.ReadFile("testdata/gke-d94fcb97.hcl")
	testutil.Must(t, err)
	testutil.Must(t, os.Mkdir(filepath.Join(m.dir, "released"), 0o700))
	m.write(filepath.Join(m.dir, "released", "main.tf"), string(released))

	runs := m.runAfterHeader("gke.tftest.hcl", `
run "released" {
  state_key = "shared"
  module { source = "./released" }
}
run "defaults" {
  state_key = "shared"
  command   = plan
}
run "one_more_key" {
  state_key = "shared"
  command   = plan
  variables { shares = 6 }
}
`)
	if runs["released"].status != "pass" {
		t.Fatalf("cannot apply the released module: %+v", runs)
	}
	changes := runs["defaults"].changes(t)
	added := []string{"create google_logging_project_exclusion.claim_polls", "create google_logging_project_exclusion.pod_reads"}
	if !slices.Equal(changes, added) {
		t.Errorf("the defaults plan %q, want only %q", changes, added)
	}
	// This shows that the test detects a change.
	changes = runs["one_more_key"].changes(t)
	want := append(added,
		`create google_secret_manager_secret.custody["vault-unseal-share-5"]`,
		`create google_secret_manager_secret_iam_member.vault["vault-unseal-share-5"]`,
	)
	if !slices.Equal(changes, want) {
		t.Errorf("a sixth key plans %q, want %q", changes, want)
	}
}

// applyCloudKMS applies the example without deletion protection, which the safeguards must not depend on.
const applyCloudKMS = `
run "apply" {
  variables {
    seal      = "gcpckms"
    protected = false
  }
  override_resource {
    target = module.gke.google_kms_crypto_key.seal
    values = { id = "projects/example/locations/us-central1/keyRings/vault-seal-1/cryptoKeys/seal" }
  }
  assert {
    condition     = yamldecode(output.stack).seal == "gcpckms://projects/example/locations/us-central1/keyRings/vault-seal-1/cryptoKeys/seal"
    error_message = "The stack's settings do not name the seal key."
  }
  assert {
    condition     = !can(yamldecode(output.test_stack).seal)
    error_message = "A test's Vault would need access to the seal key."
  }
}
`

// planBlock returns a run block that plans with the variables, which are separated by newlines.
func planBlock(name, variables string) string {
	return "run \"" + name + "\" {\ncommand = plan\nvariables {\nprotected = false\n" + variables + "\n}\n}\n"
}

func TestChangesThatWouldLoseKeysOrSnapshotsFailThePlan(t *testing.T) {
	const sameSeal = "seal = \"gcpckms\"\n"
	m := copyOf(t, GKE+"/example")
	// Terraform skips the runs after an error, so each change needs its own apply.
	for _, c := range []struct {
		variables string
		messages  []string
	}{
		{`seal = "shamir"`, []string{"module.gke.google_kms_crypto_key.seal[0] has lifecycle.prevent_destroy set"}},
		{sameSeal + "seal_key_location = \"us\"\nsecret_replica_regions = [\"us-east1\"]\nsnapshot_location = \"US\"", []string{
			`Set seal_key_location = "us-central1"`,
			"Secret vault-unseal-share-0 is stored in us-central1. Its replication cannot change",
			`Set snapshot_location = "us-central1"`,
		}},
	} {
		runs := m.runAfterHeader("example.tftest.hcl", applyCloudKMS+planBlock("same", sameSeal)+planBlock("change", c.variables))
		if runs["apply"].status != "pass" {
			t.Fatalf("cannot apply the example: %+v", runs)
		}
		changes := runs["same"].changes(t)
		if len(changes) > 0 {
			t.Errorf("the same variables plan %q", changes)
		}
		for _, message := range c.messages {
			if !strings.Contains(runs["change"].errors, message) {
				t.Errorf("the plan with %q does not report %q:\n%s", c.variables, message, runs["change"].errors)
			}
		}
	}
}

func TestRevocationRemovesOnlyTheBindingsOfTheRecoveryKeys(t *testing.T) {
	m := copyOf(t, GKE+"/example")
	runs := m.runAfterHeader("example.tftest.hcl",
		applyCloudKMS+planBlock("revoke", "seal = \"gcpckms\"\nrevoke_recovery_key_access = true"))
	var want []string
	for i := range 5 {
		binding := fmt.Sprintf(`module.gke.google_secret_manager_secret_iam_member.vault["vault-unseal-share-%d"]`, i)
		want = append(want, "delete "+binding)
	}
	changes := runs["revoke"].changes(t)
	if !slices.Equal(changes, want) {
		t.Errorf("the revocation plans %q, want %q", changes, want)
	}
}
