package terraform

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// workstation has fakes of the programs that reach Google, which record their calls.
type workstation struct {
	t   *testing.T
	dir string
}

// standIns keep their state in files: Terraform's "region" output and resources, the cluster, and Vault's claim secret.
// A file named "fault" makes creation and deletion fail. The real engine evaluates expressions.
var standIns = map[string]string{
	"gcloud": `case $* in
*print-access-token) [[ -e $DESK/login ]] ;;
*"clusters list"*) [[ ! -e $DESK/cluster ]] || cat "$DESK/cluster" ;;
"secrets versions access "*)
  [[ ! -e $DESK/claim-error ]] || { cat "$DESK/claim-error" >&2; exit 1; }
  [[ ! -e $DESK/claim ]] || mapfile -t -O 1 versions <"$DESK/claim"
  [[ -n ${versions[$4]} ]] || { echo "ERROR: (gcloud.secrets.versions.access) NOT_FOUND: Secret Version not found." >&2; exit 1; }
  echo "${versions[$4]}" ;;
*"secrets list"*) [[ ! -e $DESK/claim ]] || echo vault-init-claim ;;
*)
  echo "gcloud $*" >>"$DESK/calls"
  [[ $* != "secrets delete"* ]] || rm "$DESK/claim"
  [[ $* != "container clusters delete"* ]] || rm "$DESK/cluster"
  ;;
esac`,
	"terraform": `case $* in
"output -raw region") if [[ -e $DESK/region ]]; then cat "$DESK/region"; else echo "Warning: No outputs found"; fi ;;
"output -raw registry") echo r-docker.pkg.dev/p/vault ;;
"output -raw replica_registries") printf r2-docker.pkg.dev/p/vault ;;
"output -raw stack") printf '"custody":\n  "project": "%s"\n"with":\n- "ingress"\n"zones": 3\n' "$(cat "$DESK/project")"
  [[ ! -e $DESK/seal ]] || cat "$DESK/seal" ;;
"output -raw test_stack") printf '"namespace": "vault-test"\n"patches":\n- "patch": "priorityClassName: null"\n' ;;
"state pull") [[ ! -e $DESK/resources ]] || cat "$DESK/resources" ;;
-chdir=*" console") CHECKPOINT_DISABLE=1 exec "$DESK/engine" "$@" ;;
*)
  echo "terraform[${TF_WORKSPACE:-}] $*" >>"$DESK/calls"
  case $* in
  apply*) echo europe-west1 >"$DESK/region" ;;
  destroy*) rm -f "$DESK/region" ;;
  esac
  [[ $* == init* || ! -e $DESK/fault ]] || exit 1
  case $* in
  apply*protected=false*) protected=false ;;
  apply*) protected=true ;;
  destroy*) rm -f "$DESK/resources" "$DESK/cluster" ;;
  esac
  if [[ $* == apply* ]]; then
    cat "$DESK/protected-$protected" >"$DESK/resources"
    [[ $* == *target* ]] || echo RUNNING >"$DESK/cluster"
  fi
  ;;
esac`,
	"vaultproof": `echo "vaultproof $*" >>"$DESK/calls"
[[ $1 != deploy ]] || printf '{"holder":"vault-%s.vault@old"}\n' 0 1 >"$DESK/claim"
[[ $1 != deploy ]] || [[ -s $7 ]]`,
	"gke-gcloud-auth-plugin": "",
}

// stateWith returns a state with a cluster and its nodes. Like OpenTofu's, it has no spaces.
func stateWith(protected bool) string {
	return fmt.Sprintf(`{"version":4,"resources":[`+
		`{"mode":"managed","type":"google_container_cluster","instances":[{"attributes":{"deletion_protection":%t}}]},`+
		`{"mode":"managed","type":"google_container_node_pool","instances":[{"attributes":{"name":"vault"}}]}]}`, protected)
}

func newWorkstation(t *testing.T) *workstation {
	t.Helper()
	d := &workstation{t, t.TempDir()}
	for _, name := range []string{"bash", "cat", "mkdir", "rm"} {
		path := testprogram.System(t, name)
		if err := os.Symlink(path, filepath.Join(d.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(testprogram.Terraform(t), filepath.Join(d.dir, "engine")); err != nil {
		t.Fatal(err)
	}
	for _, protected := range []bool{false, true} {
		d.write(fmt.Sprint("protected-", protected), stateWith(protected))
	}
	for name, text := range standIns {
		d.write(name, "#!"+filepath.Join(d.dir, "bash")+"\nset -e\n"+text+"\n")
	}
	d.write("login", "")
	d.write("project", "first")
	return d
}

func (d *workstation) write(name, text string) {
	d.t.Helper()
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o700); err != nil {
		d.t.Fatal(err)
	}
}

func (d *workstation) without(names ...string) {
	d.t.Helper()
	for _, name := range names {
		if err := os.Remove(filepath.Join(d.dir, name)); err != nil {
			d.t.Fatal(err)
		}
	}
}

// cluster runs the script, and returns its output and calls.
func (d *workstation) cluster(command string, settings ...string) (output string, calls []string, err error) {
	d.t.Helper()
	d.write("calls", "")
	cmd := exec.CommandContext(d.t.Context(), filepath.Join(d.dir, "bash"), filepath.Join("gke", "example", "cluster"), command)
	cmd.Env = append([]string{"PATH=" + d.dir, "DESK=" + d.dir, "OUT=" + filepath.Join(d.dir, "out")}, settings...)
	out, err := cmd.CombinedOutput()
	made, readErr := os.ReadFile(filepath.Join(d.dir, "calls"))
	if readErr != nil {
		d.t.Fatal(readErr)
	}
	return string(out), strings.FieldsFunc(strings.ReplaceAll(string(made), d.dir, "DIR"), func(r rune) bool { return r == '\n' }), err
}

var requiredVariables = []string{"PROJECT=my-project", "REGION=europe-west1", "HOST=vault.example.com"}

// What Terraform is called with.
const (
	sure     = " -input=false -auto-approve -compact-warnings -var project=my-project -var region=europe-west1"
	open     = " -var protected=false"
	kept     = " -target=module.gke.google_secret_manager_secret.custody -target=module.gke.google_storage_bucket.snapshots"
	initial  = "terraform[] init -input=false"
	destroys = "terraform[my-project] destroy" + sure + open
)

// Calls that reach the cluster, and those after it has been made.
var (
	enables    = "gcloud services enable cloudresourcemanager.googleapis.com compute.googleapis.com container.googleapis.com secretmanager.googleapis.com --project my-project"
	reaches    = "gcloud container clusters get-credentials vault --location europe-west1 --project my-project --dns-endpoint"
	removes    = "vaultproof remove --kubeconfig DIR/out/my-project/kubeconfig --context gke_my-project_europe-west1_vault --data --confirm vault"
	forgets    = "gcloud secrets delete vault-init-claim --project my-project --quiet"
	deployment = []string{
		"terraform[my-project] apply" + sure,
		reaches,
		"gcloud auth configure-docker r-docker.pkg.dev --quiet",
		"vaultproof images push --arch amd64 --lock DIR/out/my-project/images.yaml r-docker.pkg.dev/p/vault",
		"gcloud auth configure-docker r2-docker.pkg.dev --quiet",
		"vaultproof images push --arch amd64 --lock DIR/out/my-project/images-r2.yaml r2-docker.pkg.dev/p/vault",
		"vaultproof deploy --kubeconfig DIR/out/my-project/kubeconfig --context gke_my-project_europe-west1_vault --config DIR/out/my-project/stack.yaml",
	}
)

// Each command can be retried after an error, or follow the other in any state.
func TestClusterUpAndDown(t *testing.T) {
	type step struct {
		corrupt func(*workstation)
		command string
		fails   bool
		calls   []string
	}
	fault := func(d *workstation) { d.write("fault", "") }
	fixed := func(d *workstation) { d.without("fault") }
	makes := "terraform[my-project] apply" + sure + open
	up := step{command: "up", calls: append([]string{enables, initial, makes}, deployment...)}
	down := step{command: "down", calls: []string{
		initial, reaches, removes, makes + kept + " -target=module.gke.google_container_cluster.vault", destroys, forgets,
	}}
	for name, steps := range map[string][]step{
		"twice":       {up, down, up, down},
		"a new image": {up, {command: "up", calls: append([]string{enables, initial}, deployment...)}},
		"no machines at first": {{fault, "up", true, []string{enables, initial, makes}},
			{fixed, "up", false, up.calls}},
		"no machines at all": {{fault, "up", true, []string{enables, initial, makes}},
			{fixed, "down", false, []string{initial, destroys}}},
		"a login that lapses": {up, {func(d *workstation) { d.write("resources", stateWith(false)); fault(d) }, "down", true, []string{initial, reaches, removes, destroys}},
			{fixed, "down", false, []string{initial, reaches, removes, destroys, forgets}}},
		"a cluster deleted by hand": {up, {func(d *workstation) { d.without("cluster") }, "down", false, []string{initial, makes + kept, destroys, forgets}}},
		"a cluster that broke": {up, {func(d *workstation) { d.write("cluster", "ERROR") }, "down", false,
			[]string{initial, "gcloud container clusters delete vault --location europe-west1 --project my-project --quiet", makes + kept, destroys, forgets}}},
		"a mistyped region": {{fault, "up", true, []string{enables, initial, makes}},
			{func(d *workstation) {
				fixed(d)
				d.without("region")
				d.write("out/my-project/region", "europe-west99")
				d.write("resources", `{"resources": [{"mode": "data", "type": "google_project", "instances": [{"attributes": {}}]}]}`)
			}, "up", false, up.calls}},
	} {
		d := newWorkstation(t)
		for i, s := range steps {
			if s.corrupt != nil {
				s.corrupt(d)
			}
			settings := requiredVariables
			if s.command == "down" {
				settings = []string{"DELETE=my-project"}
			}
			output, calls, err := d.cluster(s.command, settings...)
			if s.fails != (err != nil) || !slices.Equal(calls, s.calls) {
				t.Errorf("%s, call %d: error %v, calls\n%s\nwant\n%s\noutput\n%s", name, i+1, err, strings.Join(calls, "\n"), strings.Join(s.calls, "\n"), output)
			}
			if s.command == "up" && !s.fails && !strings.Contains(output, "--registry r-docker.pkg.dev/p/vault --profile smoke") {
				t.Errorf("%s: it does not say how to prove Vault:\n%s", name, output)
			}
		}
	}
}

func TestDownKeepsWhatARestoredVaultNeeds(t *testing.T) {
	signed := func(cluster string) string {
		text, err := json.Marshal(keys.Claim{Holder: keys.Holder("vault-0", "vault", cluster), Phase: keys.Stored})
		if err != nil {
			t.Fatal(err)
		}
		return string(text) + "\n"
	}
	for _, c := range []struct{ file, content, want string }{
		{"claim", signed("old") + signed("old") + signed("new"), "vault@old vault@new"},
		{"claim", signed("old") + "damaged\n", "version 2 of vault-init-claim names none"},
		{"claim-error", "ERROR: PERMISSION_DENIED", "PERMISSION_DENIED"},
	} {
		d := newWorkstation(t)
		d.write("region", "europe-west1")
		d.write("resources", stateWith(true))
		d.write("cluster", "RUNNING")
		d.write(c.file, c.content)
		output, calls, err := d.cluster("down", "DELETE=my-project")
		if err == nil || !strings.Contains(output, c.want) {
			t.Errorf("error %v, want a refusal with %q:\n%s", err, c.want, output)
		}
		if !slices.Equal(calls, []string{initial}) {
			t.Errorf("before the refusal with %q, it called %q", c.want, calls)
		}
	}
}

// The user edits stack.yaml and deploys with it, so it must be complete, and the next run must keep the edits.
func TestStackFileIsCompleteAndKeepsEdits(t *testing.T) {
	d := newWorkstation(t)
	const file = "out/my-project/stack.yaml"
	up := func(host, want string) string {
		t.Helper()
		if output, _, err := d.cluster("up", requiredVariables[0], requiredVariables[1], "HOST="+host); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		got, err := os.ReadFile(filepath.Join(d.dir, file))
		if err != nil || string(got) != want {
			t.Fatalf("stack.yaml (error %v):\n%s\nwant:\n%s", err, got, want)
		}
		return string(got)
	}
	const defaults, own = "\"with\":\n- \"ingress\"\n\"zones\": 3\n", "\"custody\":\n  \"project\": %q\nhost: %q\ndigests: images.yaml\n"
	written := up("vault.example.com", defaults+fmt.Sprintf(own, "first", "vault.example.com"))

	forTests, err := os.ReadFile(filepath.Join(d.dir, "out/my-project/test-stack.yaml"))
	const generated = "\"namespace\": \"vault-test\"\n\"patches\":\n- \"patch\": \"priorityClassName: null\"\n"
	if want := generated + "host: \"test.vault.example.com\"\ndigests: images.yaml\n"; string(forTests) != want {
		t.Errorf("test-stack.yaml (error %v):\n%s\nwant:\n%s", err, forTests, want)
	}

	const edit = "# the office\nallowFrom:\n  - 198.51.100.0/24"
	d.write(file, strings.Replace(written, "ingress", "chaos", 1)+edit)
	d.write("project", "second")
	for range 2 {
		up("new.example.com", strings.Replace(defaults, "ingress", "chaos", 1)+edit+"\n"+fmt.Sprintf(own, "second", "new.example.com"))
	}
}

// All missing prerequisites are reported together, before anything is created.
func TestMissingPrerequisitesCreateNothing(t *testing.T) {
	for name, c := range map[string]struct {
		corrupt  func(*workstation)
		command  string
		settings []string
		messages []string
	}{
		"no settings": {nil, "up", nil, []string{"PROJECT must be", "REGION must be", "HOST must be"}},
		"wrong ones": {nil, "up", []string{"PROJECT=My Project", "REGION=europe-west1-b", "HOST=laptop"},
			[]string{"PROJECT must be", "REGION must be", "HOST must be"}},
		"an old organisation's": {nil, "up", []string{"PROJECT=example.com:my-project", "REGION=europe-west1", "HOST=vault.example.com"}, []string{"without a colon"}},
		"an unknown seal":       {nil, "up", withSeal("awskms"), []string{"SEAL must be shamir or gcpckms"}},
		"from Shamir to Cloud KMS": {func(d *workstation) { d.write("resources", stateWith(true)) }, "up", withSeal("gcpckms"),
			[]string{"uses the shamir seal", "set SEAL=shamir"}},
		"from Cloud KMS to Shamir": {func(d *workstation) { d.write("resources", withSealKey(stateWith(false))) }, "up", withSeal("shamir"),
			[]string{"uses the gcpckms seal", "set SEAL=gcpckms"}},
		"nothing installed": {func(d *workstation) { d.without("gcloud", "terraform", "gke-gcloud-auth-plugin") }, "up", requiredVariables,
			[]string{"Terraform is missing", "gcloud is missing", "gke-gcloud-auth-plugin is missing"}},
		"not logged in":   {func(d *workstation) { d.without("login") }, "up", requiredVariables, []string{"gcloud auth login", "gcloud auth application-default login"}},
		"another region":  {func(d *workstation) { d.write("region", "us-central1"); d.write("resources", stateWith(true)) }, "up", requiredVariables, []string{"already has a cluster in us-central1"}},
		"a corrupt state": {func(d *workstation) { d.write("resources", "{") }, "up", requiredVariables, []string{"Cannot read the Terraform state"}},
		"not confirmed":   {nil, "down", requiredVariables, []string{"permanently deletes", "DELETE=my-project"}},
		"never made":      {nil, "down", []string{"DELETE=my-project"}, []string{"No Terraform state for project my-project"}},
		"no such command": {nil, "sideways", nil, []string{"usage: cluster up|down"}},
	} {
		d := newWorkstation(t)
		if c.corrupt != nil {
			c.corrupt(d)
		}
		output, calls, err := d.cluster(c.command, c.settings...)
		if err == nil {
			t.Errorf("%s: no error", name)
		}
		for _, want := range c.messages {
			if !strings.Contains(output, want) {
				t.Errorf("%s: it does not say %q:\n%s", name, want, output)
			}
		}
		for _, call := range calls {
			if !strings.HasSuffix(call, "init -input=false") && !strings.HasPrefix(call, "gcloud services enable") {
				t.Errorf("%s: it called %s", name, call)
			}
		}
	}
}
