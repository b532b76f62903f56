package cli

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/imitation"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

var sampleKey = base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 33)))

// receiver is a webhook and a Pushgateway. flags make a job report to it, and to files in the current directory.
type receiver struct {
	flags, namespace string

	mu       sync.Mutex
	messages []announce.Message
	groups   []string // the paths of the pushes
}

func newReceiver(t *testing.T) *receiver {
	t.Chdir(t.TempDir())
	rec := &receiver{namespace: "vault"}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		rec.mu.Lock()
		defer rec.mu.Unlock()
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path != "/hook" {
			rec.groups = append(rec.groups, r.URL.Path)
			return
		}
		var m announce.Message
		if err := json.Unmarshal(body, &m); err != nil {
			t.Error(err)
		}
		rec.messages = append(rec.messages, m)
	}))
	t.Cleanup(server.Close)
	rec.flags = " -n vault --cluster-name prod --junit junit.xml --metrics-file result.prom --pushgateway " + server.URL +
		" --webhook " + server.URL + "/hook "
	return rec
}

// expect requires that every output has the verdict and the cause, and returns the text of the webhook.
func (rec *receiver) expect(g Gomega, job string, verdict report.Verdict, cause string) string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	g.Expect(rec.messages).To(HaveExactElements(And(
		HaveField("Job", job), HaveField("Verdict", verdict), HaveField("Text", ContainSubstring(cause)))))
	g.Expect(rec.groups).To(HaveExactElements(And(
		ContainSubstring("/profile/"+job), ContainSubstring("/cluster/prod"), ContainSubstring("/namespace/"+rec.namespace))))
	g.Expect(os.ReadFile("result.prom")).To(ContainSubstring(
		`vaultproof_verdict{cluster="prod",namespace="` + rec.namespace + `",profile="` + job + `",verdict="` + string(verdict) + `"} 1`))
	g.Expect(os.ReadFile("junit.xml")).To(ContainSubstring(cause))
	return rec.messages[0].Text
}

// fourJobs has the arguments that each job needs, and where it links its report.
var fourJobs = []struct{ name, args, latest, headline string }{
	{auditName, "", "latest", "INFRASTRUCTURE: Vault in namespace vault of cluster prod (profile audit)\n"},
	{failoverName, " --yes", "latest", "INFRASTRUCTURE: Vault in namespace vault of cluster prod (profile failover)\n"},
	{gateName, " --to 2.0.4", report.LatestUpgrade, "CANNOT TELL: gate for the upgrade of Vault in namespace vault of cluster prod to 2.0.4\n"},
	{drillName, "", report.LatestDrill, "CANNOT TELL: restore drill of Vault in namespace vault of cluster prod\n"},
}

// The server is no cluster. The tests of package publish cover the outputs that require a Vault: evidence and findings.
func TestEveryJobHasTheSameFlagsAndOutputs(t *testing.T) {
	const shared = "context kubeconfig namespace target token-file token-from-env keys-file accepted write-accepted " +
		"output artifacts keep junit webhook metrics-file pushgateway evidence key cluster-name"
	for _, job := range fourJobs {
		line := job.name + job.args + " --context staging"
		t.Run(job.name+"/help", func(t *testing.T) {
			g := NewWithT(t)
			help, _, err := execute(t, job.name, "--help")
			g.Expect(err).NotTo(HaveOccurred())
			for name := range strings.FieldsSeq(shared) {
				g.Expect(help).To(MatchRegexp(`(?m)^  (-., |    )--` + name + ` `))
			}
			g.Expect(help).To(MatchRegexp(`(?s)\nVault flags:\n.*\nVerdict flags:\n.*\nOutput flags:\n`))
			g.Expect(help).NotTo(MatchRegexp(`[^-]certify|upgrade gate`))
		})
		t.Run(job.name+"/outputs", func(t *testing.T) {
			mockContext(t)
			g, rec := NewWithT(t), newReceiver(t)
			writeFile(t, ".", "evidence.json", "")
			writeFile(t, ".", "keys", sampleKey)
			writeFile(t, ".", "target.yaml", "sharesFile: missing")
			out, _, err := execute(t, strings.Fields(line+rec.flags+"-o json --evidence evidence.json --target target.yaml --keys-file keys")...)
			g.Expect(ExitCode(err)).To(Equal(exitInfrastructure), "%v", err)
			g.Expect(os.ReadFile(filepath.Join("artifacts", job.latest, report.JSONFile))).To(MatchJSON(out))
			g.Expect(os.ReadFile(filepath.Join("artifacts", job.latest, report.HTMLFile))).To(ContainSubstring("is not a Kubernetes API"))
			g.Expect("evidence.json").NotTo(BeAnExistingFile(), "it is that of an earlier run")
			g.Expect(rec.expect(g, job.name, report.Infrastructure, "is not a Kubernetes API")).To(HavePrefix(job.headline))
		})
		for flags, cause := range map[string]string{
			"--keys-file " + sampleKey: "cannot read --keys-file",
			"--token-file missing":     "cannot read --token-file",
			"--accepted missing.yaml":  "missing.yaml",
			"--write-accepted .":       "already exists",
			"--key missing.pem":        "cannot use key",
			"--cluster other":          "names a kind cluster",
			"--keep all":               "invalid --keep",
		} {
			t.Run(job.name+"/"+cause, func(t *testing.T) {
				requests, _ := mockContext(t)
				g, rec := NewWithT(t), newReceiver(t)
				writeFile(t, ".", "e.json", "")
				_, _, err := execute(t, strings.Fields(line+rec.flags+"--evidence e.json "+flags)...)
				g.Expect("e.json").NotTo(BeAnExistingFile(), "it is that of an earlier run")
				g.Expect(ExitCode(err)).To(Equal(exitUsage), "%v", err)
				g.Expect(requests.Load()).To(BeZero())
				g.Expect(rec.expect(g, job.name, report.VerdictInconclusive, cause)).NotTo(ContainSubstring(sampleKey))
			})
		}
	}
}

func TestAKeyInPlaceOfAPathReachesNoOutput(t *testing.T) {
	mockContext(t)
	g, rec := NewWithT(t), newReceiver(t)
	_, _, err := execute(t, strings.Fields("drill --context staging"+rec.flags+"--accepted "+sampleKey)...)
	g.Expect(ExitCode(err)).To(Equal(exitUsage))
	g.Expect(rec.expect(g, drillName, report.VerdictInconclusive, "[redacted]")).NotTo(ContainSubstring(sampleKey))
	g.Expect(os.ReadFile("junit.xml")).NotTo(ContainSubstring(sampleKey))
}

func TestTheWebhookNamesATruncatedBackup(t *testing.T) {
	isolate(t)
	snapshot, err := os.ReadFile("../../../bootstrap/internal/drill/testdata/86b15dfc/snapshots/vault-20270104T172751Z-56-4a0399df.snap")
	testutil.Must(t, err)
	shape := imitation.Shape{Name: "a", Image: images.PortableVaultRef, Replicas: 1, Storage: imitation.Raft, Unsealer: imitation.Manual}
	manifests, err := shape.Manifests()
	testutil.Must(t, err)
	g, rec := NewWithT(t), newReceiver(t)
	rec.namespace = "vault-sandbox"
	writeFile(t, ".", "vault.yaml", string(manifests))
	writeFile(t, ".", "nightly.snap", string(snapshot[:len(snapshot)/2]))
	writeFile(t, ".", "keys", sampleKey)

	line := "drill nightly.snap --manifests vault.yaml --keys-file keys" + rec.flags
	_, _, err = execute(t, strings.Fields(line+"--write-accepted accepted.yaml")...)
	g.Expect(ExitCode(err)).To(Equal(exitFailed), "%v", err)
	text := rec.expect(g, drillName, report.NotCertified, "truncated")
	g.Expect(text).To(HavePrefix("NO: restore drill of Vault in namespace vault-sandbox of cluster prod\nBackup: nightly.snap\n" +
		"• restore-drill failed: Vault cannot be recovered from the backup: "))
	g.Expect(os.ReadFile("accepted.yaml")).NotTo(ContainSubstring("- check:"), "a failed restore cannot be accepted")
}

func TestADryRunNotifiesNoReceiver(t *testing.T) {
	mockContext(t)
	g, rec := NewWithT(t), newReceiver(t)
	_, _, err := execute(t, strings.Fields("failover --context staging --dry-run"+rec.flags)...)
	g.Expect(ExitCode(err)).To(Equal(exitInfrastructure))
	g.Expect(rec.messages).To(BeEmpty())
	g.Expect(os.ReadDir(".")).To(BeEmpty())
}

func TestAFailedStartHasTheLabelsOfARealRun(t *testing.T) {
	for line, want := range map[string]string{
		"audit":                                       `cluster="vaultproof",namespace="vault",profile="audit"`,
		"drill --cluster other":                       `cluster="other",namespace="vault",profile="drill"`,
		"certify --manifests a.yaml":                  `cluster="vaultproof",namespace="vault-sandbox",profile="any"`,
		"failover --manifests a.yaml -n keys":         `cluster="vaultproof",namespace="keys",profile="failover"`,
		"audit --context staging --cluster-name prod": `cluster="prod",namespace="found",profile="audit"`,
		"audit --context staging --cluster-name test": `cluster="test",namespace="",profile="audit"`,
	} {
		t.Run(line, func(t *testing.T) {
			mockContext(t)
			t.Chdir(t.TempDir())
			last := &report.Report{RunID: "earlier", Target: report.Target{Cluster: "prod", Namespace: "found"}, Upgrade: &report.Upgrade{}}
			report.Judge(last, nil)
			testutil.Must(t, report.WriteUpgrade("artifacts", last, ""))
			_, _, err := execute(t, strings.Fields(line+" --accepted missing.yaml --metrics-file result.prom")...)
			testutil.WantError(t, line, err, "missing.yaml")
			NewWithT(t).Expect(os.ReadFile("result.prom")).To(ContainSubstring("vaultproof_verdict{" + want))
		})
	}
}

func TestARefusedDestinationReceivesNothing(t *testing.T) {
	mockContext(t)
	g, rec := NewWithT(t), newReceiver(t)
	flags := strings.NewReplacer("--pushgateway http://", "--pushgateway ", "result.prom", "result.txt").Replace(rec.flags)
	_, _, err := execute(t, strings.Fields("audit --context staging"+flags)...)
	g.Expect(ExitCode(err)).To(Equal(exitUsage))
	g.Expect(rec.messages).To(HaveLen(1))
	g.Expect(rec.groups).To(BeEmpty())
	g.Expect("result.txt").NotTo(BeAnExistingFile())
}

func TestAnUpgradeWithoutEvidenceHasStillStarted(t *testing.T) {
	t.Chdir(t.TempDir())
	g, c, client := NewWithT(t), newCall(io.Discard, io.Discard), fake.NewClientset()
	client.PrependReactor("*", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("the API server is down")
	})
	c.Artifacts, c.options.JUnit, c.options.Evidence = "artifacts", "junit.xml", "evidence.json"
	err := c.recordRollout(t.Context(), &target.Target{Client: client, Selector: labels.Everything()}, &rollout.Result{})
	g.Expect(err).To(MatchError(ContainSubstring("the API server is down")))
	g.Expect(c.published).To(BeTrue(), "otherwise the command reports that it could not start")
	g.Expect("junit.xml").To(BeAnExistingFile())
	g.Expect("evidence.json").NotTo(BeAnExistingFile())
}

func TestKeepDeletesOnlyOlderReportsOfTheSameJob(t *testing.T) {
	for line, job := range map[string]string{"drill": "restore-drill", "gate --to 2.0.4": "upgrade-gate"} {
		t.Run(job, func(t *testing.T) {
			mockContext(t)
			t.Chdir(t.TempDir())
			g, oldest := NewWithT(t), job+"-20200101t000000"
			kept := []string{job + "-20200102t000000", job, job + "-mine", "upgrade-run-20200101t000000", "20200101t000000-abcd"}
			for _, dir := range append(kept, oldest) {
				writeFile(t, "artifacts", dir+"/notes.txt", "")
			}
			_, _, err := execute(t, strings.Fields(line+" --context staging --keep 2")...)
			g.Expect(ExitCode(err)).To(Equal(exitInfrastructure), "%v", err)
			g.Expect(filepath.Join("artifacts", oldest)).NotTo(BeAnExistingFile())
			for _, dir := range kept {
				g.Expect(filepath.Join("artifacts", dir)).To(BeADirectory())
			}
		})
	}
}

func TestEveryJobRefusesToOverwriteAFileWithEvidence(t *testing.T) {
	for _, job := range fourJobs {
		t.Run(job.name, func(t *testing.T) {
			mockContext(t)
			g, rec := NewWithT(t), newReceiver(t)
			writeFile(t, ".", "notes.txt", "mine")
			_, _, err := execute(t, strings.Fields(job.name+job.args+" --context staging --evidence notes.txt"+rec.flags)...)
			g.Expect(ExitCode(err)).To(Equal(exitUsage), "%v", err)
			g.Expect(rec.expect(g, job.name, report.VerdictInconclusive, "not an evidence file")).NotTo(ContainSubstring("verdict:"))
			g.Expect(os.ReadFile("notes.txt")).To(BeEquivalentTo("mine"))
		})
	}
}

func TestWhiteSpaceAroundAURLIsIgnored(t *testing.T) {
	mockContext(t)
	g, rec := NewWithT(t), newReceiver(t)
	args := strings.Fields("audit --context staging" + rec.flags)
	for i, arg := range args {
		if strings.HasPrefix(arg, "http://") {
			args[i] = " " + arg + "\r\n"
		}
	}
	_, _, err := execute(t, args...)
	g.Expect(ExitCode(err)).To(Equal(exitInfrastructure), "%v", err)
	rec.expect(g, auditName, report.Infrastructure, "is not a Kubernetes API")
}

func TestEveryRunIDHasARandomSuffix(t *testing.T) {
	for _, job := range fourJobs {
		t.Run(job.name, func(t *testing.T) {
			mockContext(t)
			t.Chdir(t.TempDir())
			_, _, err := execute(t, strings.Fields(job.name+job.args+" --context staging")...)
			g := NewWithT(t)
			g.Expect(ExitCode(err)).To(Equal(exitInfrastructure), "%v", err)
			g.Expect(os.Readlink(filepath.Join("artifacts", job.latest))).To(MatchRegexp(`\d{8}t\d{6}-[0-9a-f]{4}$`))
		})
	}
}
