package suites_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// labels is what `ginkgo labels ./suites` prints, because that command finds only literals in test files. Each check
// also has its ID as a label.
var labels = ginkgo.Label(
	"vaultproof", "conformance", "chaos", "MUST", "SHOULD",
	"bootstrap", "isolation", "ops", "rehearsal", "resilience", "routing", "tenancy", "tls",
	"profile:any", "profile:audit", "profile:certify", "profile:cluster", "profile:cluster-unprivileged",
	"profile:failover", "profile:quick", "profile:resilience", "profile:smoke", "profile:tenancy",
	"profile:unprivileged", "profile:vault",
)

func TestGinkgoListsEveryLabel(t *testing.T) {
	g := NewWithT(t)
	used := sets.New("vaultproof", conformance.Conformance, conformance.Chaos)
	for _, c := range conformance.Checks() {
		used.Insert(c.Area, string(c.Level))
	}
	profiles, err := run.Profiles()
	g.Expect(err).NotTo(HaveOccurred())
	for name := range profiles {
		used.Insert("profile:" + name)
	}
	g.Expect(labels).To(ConsistOf(used.UnsortedList()))
}

// TestEntryPoint is the process that TestSelection starts. It stands for a user's test.
func TestEntryPoint(t *testing.T) {
	switch os.Getenv("ENTRY_POINT") {
	case "RunSuites":
		vaulttest.RunSuites(t)
	case "Run":
		suites.Run(t)
	case "OptionsFromFlags":
		t.Logf("%+v", vaulttest.OptionsFromFlags(t))
	default:
		t.Skip("helper process of another test")
	}
}

// The processes have no PATH, so none can create a cluster.
func TestSelection(t *testing.T) {
	const (
		skipped = "--- SKIP"
		onKind  = "go test ./suites -v -timeout 0 -args --kind"
	)
	self, err := os.Executable()
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	for name, c := range map[string]struct {
		entry      string
		args       []string
		kubeconfig string
		code       int
		want       string
	}{
		"no flag": {entry: "RunSuites", kubeconfig: "absent", want: skipped},
		"a label": {
			entry: "RunSuites", args: []string{"--ginkgo.label-filter=RES-05"}, kubeconfig: "absent",
			code: 3, want: "ginkgo --label-filter=RES-05 ./suites -- --kind\n",
		},
		"a focus": {
			entry: "RunSuites", args: []string{"--ginkgo.focus=a zone"},
			code: 3, want: onKind + " --ginkgo.focus='a zone'\n",
		},
		"the ginkgo command": {entry: "RunSuites", args: []string{"--ginkgo.seed=1"}, code: 3, want: onKind + "\n"},
		"a profile": {
			entry: "RunSuites", args: []string{"--profile=quick"}, code: 3, want: onKind + " --profile quick\n",
		},
		"a profile with $KUBECONFIG": {
			entry: "RunSuites", args: []string{"--profile=smoke"}, kubeconfig: "absent", code: 3, want: "absent",
		},
		"a context": {
			entry: "RunSuites", args: []string{"--kubeconfig=absent", "--context=staging", "--profile=smoke"}, code: 3, want: "absent",
		},
		"a context without a profile": {
			entry: "RunSuites", args: []string{"--context=staging", "--yes"}, code: 3, want: "choose what to test",
		},
		"$KUBECONFIG without a profile": {
			entry: "Run", args: []string{"--trials=1"}, kubeconfig: "absent", code: 3, want: "choose what to test",
		},
		"a fault without a profile": {
			entry: "Run", args: []string{"--context=staging", "--ginkgo.focus=RES-01"}, code: 3, want: "--profile or --yes",
		},
		"an empty context": {
			entry: "RunSuites", args: []string{"--context=", "--profile=smoke"}, kubeconfig: "absent", code: 3, want: "--context is empty",
		},
		"kind and an empty kubeconfig": {
			entry: "OptionsFromFlags", args: []string{"--kind", "--kubeconfig= "}, code: 1, want: "--kubeconfig is empty",
		},
		"kind": {entry: "RunSuites", args: []string{"--kind"}, kubeconfig: "absent", code: 3, want: "starting Vault"},
		"kind and a context": {
			entry: "RunSuites", args: []string{"--kind", "--context=staging"}, code: 3, want: "deploys its own Vault",
		},
		"kind and a dry run": {
			entry: "RunSuites", args: []string{"--kind", "--dry-run"}, code: 3, want: "needs a running Vault",
		},
		"kind and a list": {entry: "RunSuites", args: []string{"--kind", "--list"}, want: "RES-05"},
		"a label outside the profile": {
			entry: "RunSuites", args: []string{"--kind", "--profile=smoke", "--ginkgo.label-filter=RES-05"},
			code: 3, want: "match no check of profile smoke",
		},

		"Run without a flag": {entry: "Run", want: skipped},
		"Run with a label": {
			entry: "Run", args: []string{"--ginkgo.label-filter=RES-05"},
			code: 3, want: "-args --context NAME --ginkgo.label-filter=RES-05\n",
		},
		"Run with the label of other specs": {entry: "Run", args: []string{"--ginkgo.label-filter=unit"}, want: skipped},

		"options without a flag": {entry: "OptionsFromFlags", kubeconfig: "absent", want: skipped},
		"options with a label": {
			entry: "OptionsFromFlags", args: []string{"--ginkgo.label-filter=kill"}, kubeconfig: "absent",
			code: 1, want: onKind + " --ginkgo.label-filter=kill\n",
		},
		"options for kind": {entry: "OptionsFromFlags", args: []string{"--kind"}, want: "{Kubeconfig: Context: "},
		"options for the setup": {
			entry: "OptionsFromFlags", args: []string{"--kind", "--vault-version=1.21.4", "--manifests", "a.yaml", "--keep-cluster"},
			want: "Manifests:a.yaml Unseal:false Namespace: TargetFile: TokenFile: TokenFromEnv:false KeysFile: VaultVersion:1.21.4 Seal: Registry: Fill: Yes:false Keep:true",
		},
		"a version without a cluster": {entry: "RunSuites", args: []string{"--vault-version=1.21.4"}, code: 3, want: "add --kind"},
		"options in parallel": {
			entry: "OptionsFromFlags", args: []string{"--kind", "--ginkgo.parallel.total=2"}, code: 1, want: "omit Ginkgo's -p",
		},
		// Main exits with 3, because this process has vaultproof's flags and runs no check.
		"options for a context": {
			entry: "OptionsFromFlags", args: []string{"--context=staging"}, code: 3, want: "Context:staging",
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			home := t.TempDir()
			args := append([]string{"-test.v", "-test.run=^TestEntryPoint$"}, c.args...)
			process := exec.CommandContext(t.Context(), self, args...)
			process.Dir = filepath.Join(home, "suites")
			g.Expect(os.Mkdir(process.Dir, 0o700)).To(Succeed())
			g.Expect(os.WriteFile(filepath.Join(home, "go.mod"), nil, 0o600)).To(Succeed())
			process.Env = []string{"HOME=" + home, "ENTRY_POINT=" + c.entry, "KUBECONFIG=" + c.kubeconfig}
			out, err := process.CombinedOutput()
			g.Expect(process.ProcessState.ExitCode()).To(Equal(c.code), "%v:\n%s", err, out)
			g.Expect(string(out)).To(ContainSubstring(c.want))
		})
	}
}
