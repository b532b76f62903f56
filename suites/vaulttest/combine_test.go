package vaulttest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

func TestLoseStandbyZoneSparesTheActivePod(t *testing.T) {
	for zones, want := range map[string][]string{
		"a b c": {"vault-1"}, "a a b": {"vault-2"}, "a b c b c": {"vault-1", "vault-3"}, "a a a": {"vault-1"}, "  ": {"vault-1"},
	} {
		var now faulttest.State
		for i, zone := range strings.Split(zones, " ") {
			now.Pods = append(now.Pods, target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("vault-", i)}}, Zone: zone})
		}
		now.Active = now.Pods[0]
		NewWithT(t).Expect(LoseStandbyZone(now)).To(HaveField("Pods", want), zones)
	}
	_, err := LoseStandbyZone(faulttest.State{})
	NewWithT(t).Expect(err).To(MatchError(fault.ErrUnavailable))
}

// reporting is a combination that reports its parts when it is chosen.
func reporting(parts func() measure.InEffect) Fault {
	return func(now faulttest.State) (fault.Fault, error) {
		measure.PacingOf(now).OnChange(parts())
		return &fault.PodDelete{}, nil
	}
}

func TestAChaosObjectLastsForItsDuration(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		timed := reporting(func() measure.InEffect {
			return measure.InEffect{Expires: time.Now().Add(measure.Lead + 45*time.Second), Timed: true}
		})
		result := (&simulated{}).run(t, Scenario{Fault: timed}, succeed)
		g.Expect(result.Held).To(BeNumerically("~", 45*time.Second, pollInterval))
		g.Expect(result).To(RecoverWithin(0))
	})
}

func TestTheMeasurementFollowsTheParts(t *testing.T) {
	g, started := NewWithT(t), false
	m := &measurement{unreachable: new(atomic.Bool), startDuring: func() { started = true }}
	pacing := measure.PacingOf(m.withParts(faulttest.State{}))
	pacing.OnChange(measure.InEffect{Faults: []fault.Fault{&fault.ClientPartition{Clients: "app=shop"}}})
	g.Expect(pacing.Served(time.Now())).To(BeFalse(), "a cache must not end the partition")
	pacing.OnChange(measure.InEffect{})
	g.Expect(pacing.Served(time.Now())).To(BeTrue())

	rolling := &rollingRestart{}
	pacing.Prepare(rolling)
	rolling.podDeleted()
	g.Expect(started).To(BeTrue())
	pacing.Prepare(&fault.Func{Name: tokenRevocation})
	g.Expect(m.injected(measure.Injection{Kind: "overlap"}, tokenRevocation)).To(BeTrue())
}

func TestAResultWithoutAnApplicationDescribesVault(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		result := (&simulated{down: failoverTime}).run(t, Scenario{}, succeed).withoutApplication()
		result.Report = "report.html"
		g.Expect(result).To(RecoverWithin(failoverTime))
		g.Expect(result).NotTo(RecoverWithin(time.Second))
		g.Expect(result.String()).To(HavePrefix("partition of zone-a: Vault was out for 3s\n"))
		g.Expect(RecoverWithin(0).FailureMessage(result)).To(ContainSubstring("report: report.html"))
		g.Expect(RecoverWithin(0).FailureMessage(result)).To(HavePrefix("Expected Vault to recover within 0s\n"))
		g.Expect(KeepPromises().FailureMessage(result)).To(ContainSubstring("report: report.html"))
		_, err := ResumeWithin(time.Minute).Match(result)
		g.Expect(err).To(MatchError(ContainSubstring("pass one to Inject")))

		down := (&simulated{down: forever}).run(t, Scenario{}, succeed).withoutApplication()
		g.Expect(down).NotTo(RecoverWithin(forever))
	})
}

func TestOnlyTenantsAndForwardedWorkloadsAreTheApplication(t *testing.T) {
	g, u := NewWithT(t), newUsage()
	u.tenants["own"] = Tenant{Namespace: "own", state: &tenantState{test: t.Name()}}
	u.tenants["other"] = Tenant{Namespace: "other", state: &tenantState{test: "TestOther"}}
	u.forwards.Store(&forward{t.Name(), "shared", "shop"}, nil)
	for pod, want := range map[string]bool{"own/any": true, "other/any": false, "shared/shop": true, "shared/billing": false} {
		namespace, name, _ := strings.Cut(pod, "/")
		g.Expect(u.applicationOf(t)(corev1.Pod{Namespace: namespace, Name: name})).To(Equal(want), pod)
	}
}

// stoppedTest keeps the message with which the library stops a test.
type stoppedTest struct {
	*testing.T
	message string
}

func (s *stoppedTest) Fatalf(format string, args ...any) {
	s.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMisuseGetsOneLine(t *testing.T) {
	busy := &Vault{scope: newScope(t.Context()), usage: newUsage()}
	defer busy.scope.close()
	busy.usage.holder.Store(new(t.Name()))
	endless := Chaos(&v1alpha1.NetworkChaos{Spec: v1alpha1.NetworkChaosSpec{Action: v1alpha1.PartitionAction}})
	for want, misuse := range map[string]func(T){
		"was not started":     func(t T) { (*Vault)(nil).Inject(t, KillActive, nil) },
		"no spec.duration":    func(t T) { busy.Inject(t, endless, nil) },
		"the fault is nil":    func(t T) { busy.Inject(t, nil, nil) },
		"Overlap or Sequence": func(t T) { busy.disrupt(t, "injecting a fault", func(context.Context) error { return nil }) },
	} {
		stopped := &stoppedTest{T: t}
		var test sync.WaitGroup
		test.Go(func() { misuse(stopped) })
		test.Wait()
		NewWithT(t).Expect(stopped.message).To(And(ContainSubstring(want), Not(ContainSubstring("\n"))))
	}
	for want, choose := range map[string]Fault{
		"absent.yaml": ChaosFile("absent.yaml"), "it has 0 objects": ChaosYAML(""), "reading document 1": ChaosYAML("a: ["),
	} {
		_, err := choose(faulttest.State{})
		NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring(want), Not(ContainSubstring("\n")))))
	}
}

func TestTheScenariosThatRunOnAClusterAreTheExamples(t *testing.T) {
	g := NewWithT(t)
	read := func(path string) string {
		text, err := os.ReadFile(path)
		g.Expect(err).NotTo(HaveOccurred())
		return regexp.MustCompile(`(?m)^(//)?\t+`).ReplaceAllString(string(text), "")
	}
	const module = "../internal/e2e/library/testdata/scenarios/"
	examples, scenarios := read("example_test.go"), read(module+"scenario_test.go")
	for _, name := range []string{
		"TestKillWhileAZoneIsLost", "TestNetworkChaosFromAFile", "TestDrainDuringAKeyStoreOutage", "TestFlappingLink",
		"TestRotationDuringAPartition", "TestStackInItsOwnNamespace",
	} {
		body := regexp.MustCompile(`(?s)func ` + name + `.*?\{\n(.*?)\n\}`).FindStringSubmatch(scenarios)[1]
		g.Expect(strings.Count(body, "\n")).To(BeNumerically("<", 10))
		g.Expect(examples).To(ContainSubstring(body))
	}
	g.Expect(examples).To(ContainSubstring(read(module + "testdata/partition.yaml")))
}

func TestTheDocumentationOfFaultListsEveryFault(t *testing.T) {
	g := NewWithT(t)
	files, err := filepath.Glob("*.go")
	g.Expect(err).NotTo(HaveOccurred())
	var source string
	for _, file := range files {
		text, err := os.ReadFile(file)
		g.Expect(err).NotTo(HaveOccurred())
		source += string(text)
	}
	doc := regexp.MustCompile(`(?m)(^//.*\n)+type Fault `).FindString(source)
	declaration := regexp.MustCompile(`(?m)^(?:func |\t)([A-Z]\w+)(?:\(now faulttest.State\)|.*\) Fault \{| = onActive)`)
	faults := declaration.FindAllStringSubmatch(source, -1)
	g.Expect(len(faults)).To(BeNumerically(">", 20))
	for _, f := range faults {
		g.Expect(doc).To(ContainSubstring("[" + f[1] + "]"))
	}
}
