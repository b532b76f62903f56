package diagnose

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var injected = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

// replay adds a log of Vault 2.0.1, whose lines start with the pod and the time. It starts at a time, and is slowed
// down by a factor.
func replay(t *testing.T, c *Collector, name string, start time.Time, factor time.Duration) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	testutil.Must(t, err)
	var first time.Time
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(line, " ", 3)
		at, err := time.Parse(time.RFC3339Nano, parts[1])
		testutil.Must(t, err)
		if first.IsZero() {
			first = at
		}
		c.AddLine(parts[0], "vault", start.Add(at.Sub(first)*factor), []byte(parts[2]))
	}
}

func explained(c *Collector, f report.Fault, t Trial) report.Fault {
	f.InjectedAt, f.RecoveredAt = injected, injected.Add(time.Minute)
	t.End, t.Redact = f.RecoveredAt, func(text string) (string, bool) { return text, true }
	c.Explain(&f, t)
	return f
}

func keyLines(f report.Fault) (texts []string) {
	for _, line := range f.Diagnosis.Lines {
		if line.Key {
			texts = append(texts, line.Text)
		}
	}
	return texts
}

func exited(at time.Time, code int32, reason string) *corev1.Pod {
	exit := &corev1.ContainerStateTerminated{ContainerID: at.String(), FinishedAt: metav1.NewTime(at), ExitCode: code, Reason: reason}
	return &corev1.Pod{Name: "vault-2", Status: corev1.PodStatus{
		ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", LastTerminationState: corev1.ContainerState{Terminated: exit}}},
	}}
}

func TestLoadingIsSeparatedFromTheElection(t *testing.T) {
	for name, loading := range map[string]float64{"takeover-text.log": 40.4, "takeover-json.log": 56.6} {
		g := NewWithT(t)
		var fast, slow Collector
		replay(t, &fast, name, injected, 1)
		f := explained(&fast, report.Fault{}, Trial{})
		g.Expect(f.ElectionMS).To(HaveValue(BeNumerically("~", 530, 50)))
		g.Expect(f.LoadingMS).To(HaveValue(BeNumerically("~", loading, 1)))
		g.Expect(f.Diagnosis.Summary).To(BeEmpty())
		g.Expect(f.Diagnosis.Lines).To(ContainElement(And(HaveField("Text", ContainSubstring("mounted")), HaveField("Similar", 34))))
		g.Expect(fmt.Sprint(f.Diagnosis.Lines)).NotTo(MatchRegexp("hmac|redacted"))

		// The election is a second after the injection.
		replay(t, &slow, name, injected.Add(time.Second-time.Duration(*f.ElectionMS)*100*time.Millisecond), 100)
		f = explained(&slow, report.Fault{}, Trial{})
		g.Expect(f.Diagnosis.Summary).To(MatchRegexp(`^After its election, vault-. spent [45]\.\d+ s loading`))
		g.Expect(keyLines(f)).To(HaveExactElements(ContainSubstring("acquired lock"), ContainSubstring("setup complete")))
	}
}

func TestLoadingWithoutALog(t *testing.T) {
	f := explained(new(Collector), report.Fault{OutageMS: 8000, Active: "vault-0"}, Trial{Events: []timeline.Event{
		{At: injected.Add(2 * time.Second), Kind: timeline.Leader, Subject: "vault-2", Value: "standby", Detail: "knows vault-1"},
		{At: injected.Add(8 * time.Second), Kind: timeline.Leader, Subject: "vault-1", Value: "active"},
	}})
	NewWithT(t).Expect(f.Diagnosis.Summary).To(HaveSuffix("(election 2 s, loading 6 s)."))
}

func TestSealErrorAtStartup(t *testing.T) {
	g, c := NewWithT(t), new(Collector)
	for i := range 4 {
		at := injected.Add(time.Duration(i) * 10 * time.Second)
		replay(t, c, "seal-error.log", at, 1)
		c.AddPod(exited(at, 1, "Error"), true)
		c.AddPod(exited(at, 1, "Error"), true)
	}
	f := explained(c, report.Fault{}, Trial{})
	g.Expect(f.Diagnosis.Summary).To(HaveSuffix("container vault of vault-2 exited with code 1 (4 times)."))
	g.Expect(keyLines(f)).To(ContainElements(HavePrefix("error parsing Seal configuration"), "* permission denied"))
}

func TestMissingPermissionOfTheTutorial(t *testing.T) {
	g, c := NewWithT(t), new(Collector)
	replay(t, c, "missing-permission.log", injected, 1)
	f := report.Fault{Successor: "vault-2", OutageMS: 60_000, BudgetMS: 14_000, Phases: report.Phases{Elected: new(150.0)}}
	f = explained(c, f, Trial{})
	g.Expect(f.Diagnosis.Summary).To(MatchRegexp("^Clients did not reach vault-2 .* permission to label its pod.$"))
	g.Expect(keyLines(f)).To(ContainElement(ContainSubstring("pods/vault-2, resp statuscode: 403")))
}

func TestOnlyOOMKillsOfTheRunAreNamed(t *testing.T) {
	g, c := NewWithT(t), new(Collector)
	c.AddPod(exited(injected.Add(-time.Hour), 137, "OOMKilled"), true)
	c.AddPod(exited(injected, 137, "Error"), true)
	c.AddPod(exited(injected.Add(time.Second), 1, "Error"), false)
	g.Expect(explained(c, report.Fault{}, Trial{}).Diagnosis.Summary).To(BeEmpty())
	g.Expect(c.OOMKills(injected)).To(BeEmpty())
	c.AddPod(exited(injected.Add(2*time.Second), 137, "OOMKilled"), false)
	g.Expect(explained(c, report.Fault{}, Trial{}).Diagnosis.Summary).To(HaveSuffix("vault of vault-2 was OOM-killed."))
	g.Expect(c.OOMKills(injected)).To(HaveLen(1))
}

func TestAFloodOfLinesIsBounded(t *testing.T) {
	g, c := NewWithT(t), new(Collector)
	for i := range maxEntries + 1 {
		c.add(&entry{At: injected, Text: fmt.Sprint(i, strings.Repeat(` "some" <line> +`, 30))})
	}
	replay(t, c, "takeover-text.log", injected, 1)
	g.Expect(len(c.entries)).To(BeNumerically("<", maxEntries))
	const trials = 60
	f, r, dir := explained(c, report.Fault{}, Trial{Of: trials}), &report.Report{}, t.TempDir()
	g.Expect(f.Diagnosis.Lines).To(ContainElement(HaveField("Text", ContainSubstring("setup complete"))))
	g.Expect(f.Diagnosis.Omitted).To(BeNumerically(">", maxEntries/2))
	for range trials {
		r.Faults = append(r.Faults, f)
	}
	testutil.Must(t, report.Write(dir, r, nil))
	page, err := os.Stat(filepath.Join(dir, report.HTMLFile))
	testutil.Must(t, err)
	g.Expect(page.Size()).To(BeNumerically("<", 1200<<10))
}

// stopForStalledDisk adds the logs of a sidecar that stops Vault after 17 s, and of the election 2 s later.
func stopForStalledDisk(t *testing.T, c *Collector) {
	t.Helper()
	sidecar := func(second time.Duration, level, message, why string) {
		line := fmt.Appendf(nil, `{"level":%q,"msg":%q,"pod":"vault-2","why":%q}`, level, message, why)
		c.AddLine("vault-2", "bootstrap", injected.Add(second*time.Second), line)
	}
	const cause = "Vault cannot write to its data volume"
	sidecar(3, "INFO", "postponing a move of the leadership", cause+", but Vault did not report that it is active")
	sidecar(3, "INFO", "postponing a move of the leadership", cause+", but no commit was late")
	sidecar(17, "WARN", "moving leadership away from this pod", cause+"; the sidecar stopped Vault")
	dump := "SIGQUIT: quit\nPC=0x48e7a1 m=0 sigcode=0\n\ngoroutine 1 gp=0xc000002380 m=nil [select, 2 minutes]:\n" +
		"github.com/hashicorp/raft.(*deferError).Error(...)\n\tgithub.com/hashicorp/raft@v1.7.3/future.go:109\n" +
		string(debug.Stack()) + "\t<autogenerated>:1 +0x1b fp=0x7506a6f9e70 sp=0x7506a6f9e58 pc=0x56157353097b\nrax    0xca\nrflags 0x286\n"
	for line := range strings.Lines(dump) {
		c.AddLine("vault-2", "vault", injected.Add(17400*time.Millisecond), []byte(line))
	}
	c.AddPod(exited(injected.Add(17*time.Second), 2, "Error"), true)
	c.AddLine("vault-0", "vault", injected.Add(19*time.Second), []byte("[INFO]  core: acquired lock, enabling active operation"))
	c.AddLine("vault-0", "vault", injected.Add(20*time.Second), []byte("[INFO]  core: post-unseal setup complete"))
}

func TestASlowDecisionOfTheSidecarIsNotAnElectionOrACrash(t *testing.T) {
	g, c := NewWithT(t), new(Collector)
	stopForStalledDisk(t, c)
	slow := report.Fault{OutageMS: 20_000, BudgetMS: 15_000, Phases: report.Phases{Elected: new(20_000.0), FirstWrite: new(20_000.0)}}
	f := explained(c, slow, Trial{})
	g.Expect(f.Diagnosis.Summary).To(Equal("The sidecar of vault-2 took 17 s to decide on a failover " +
		"(decision 17 s, election 2 s, loading 1 s); the sidecar logged: [WARN] moving leadership away from this pod " +
		`pod="vault-2" why="Vault cannot write to its data volume; the sidecar stopped Vault".`))
	g.Expect(keyLines(f)).To(HaveExactElements(
		ContainSubstring("moving leadership"), ContainSubstring("did not report"), ContainSubstring("no commit was late")))
	g.Expect(f.Diagnosis.Lines).To(ContainElement(HaveField("Text", HaveSuffix("because it was stopped with SIGQUIT"))))
	g.Expect(f.Diagnosis.Lines).To(HaveLen(7), "no line of the stack trace")

	c.AddPod(exited(injected.Add(30*time.Second), 2, "Error"), true)
	g.Expect(explained(c, slow, Trial{}).Diagnosis.Summary).To(ContainSubstring("vault-2 exited with code 2;"), "a later crash")
}

func TestAMoveAfterTheElectionIsNotItsCause(t *testing.T) {
	c := new(Collector)
	replay(t, c, "takeover-text.log", injected, 1)
	stopForStalledDisk(t, c)
	NewWithT(t).Expect(explained(c, report.Fault{}, Trial{}).Diagnosis.Decision).To(BeNil())
}
