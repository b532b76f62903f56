package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// chaosCluster has two Vault pods, a backup pod next to them, and the application shop. vault-1 has a memory limit.
func chaosCluster(t *testing.T, commands func(script string) (string, error)) *Env {
	pod := func(namespace, name, app string) *corev1.Pod {
		p := runningVault(name)
		p.Namespace, p.Labels, p.Annotations = namespace, map[string]string{"app": app}, map[string]string{"owner": name}
		p.Spec.Containers = []corev1.Container{{Name: "vault"}}
		p.Status.Phase = corev1.PodRunning
		return p
	}
	limited := pod("vault", "vault-1", "vault")
	limited.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
	node := &corev1.Node{Name: "n", Labels: map[string]string{"zone": "a"}}
	env := aCluster(t, func(script string, _ kube.Command) (string, error) { return commands(script) },
		limited, pod("vault", "backup", "backup"), pod("shop", "shop", "shop"), node)
	_, err := env.Client.CoreV1().Pods("vault").Update(t.Context(), pod("vault", "vault-0", "vault"), metav1.UpdateOptions{})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return env
}

func noOutput(string) (string, error) { return "", nil }

func chaosFrom(ctx context.Context, env *Env, kind, spec string) (*Chaos, error) {
	object, err := ParseChaos(fmt.Appendf(nil, "apiVersion: chaos-mesh.org/v1alpha1\nkind: %s\nmetadata: {name: x}\nspec: {%s}", kind, spec))
	if err != nil {
		return nil, err
	}
	isShop := func(p corev1.Pod) bool { return p.Namespace == "shop" }
	return NewChaos(ctx, env, object, ChaosScope{Vault: []string{"vault-0", "vault-1"}, IsApplication: isShop})
}

const (
	allVault     = "mode: all, selector: {labelSelectors: {app: vault}}"
	firstVault   = "mode: all, selector: {pods: {vault: [vault-0]}}"
	partitionFor = "action: partition, duration: 30s, "
)

func TestChaosRefusesAnUnsafeOrInvalidObject(t *testing.T) {
	env := chaosCluster(t, noOutput)
	for name, c := range map[string]struct{ kind, spec, want string }{
		"the namespace":        {"PodChaos", "action: pod-kill, mode: one, selector: {}", "matches pod vault/backup, which belongs to neither"},
		"a named pod":          {"PodChaos", "action: pod-kill, mode: all, selector: {pods: {vault: [backup]}}", "vault/backup"},
		"all namespaces":       {"PodChaos", `action: pod-kill, mode: all, selector: {namespaces: [""]}`, "belongs to neither"},
		"the target":           {"NetworkChaos", partitionFor + allVault + ", target: {mode: all, selector: {}}", "spec.target.selector matches"},
		"another cluster":      {"PodChaos", "action: pod-kill, remoteCluster: x, " + allVault, "remoteCluster"},
		"no pod":               {"PodChaos", "action: pod-kill, mode: all, selector: {labelSelectors: {app: x}}", "matches no pod"},
		"no mode":              {"PodChaos", "action: pod-kill, selector: {labelSelectors: {app: vault}}", `mode is ""`},
		"no duration":          {"NetworkChaos", "action: partition, " + allVault, "no spec.duration"},
		"an endless failure":   {"PodChaos", "action: pod-failure, " + allVault, "no spec.duration"},
		"a long duration":      {"StressChaos", "duration: 1h, stressors: {cpu: {workers: 1}}, " + allVault, "at most 4m30s"},
		"a negative duration":  {"NetworkChaos", "action: partition, duration: -1s, " + allVault, "positive duration"},
		"a number":             {"NetworkChaos", "action: partition, duration: 30, " + allVault, "spec.duration must have the type string"},
		"a misspelled field":   {"PodChaos", "action: pod-kill, mode: all, selector: {labelSelector: {app: vault}}", "spec.selector.labelSelector"},
		"another action":       {"NetworkChaos", "action: flood, duration: 1s, " + allVault, `spec.action is "flood"`},
		"another kind":         {"IOChaos", allVault, "use a PodChaos, NetworkChaos or StressChaos"},
		"options of stress-ng": {"StressChaos", `duration: 1s, stressors: {cpu: {workers: 1, options: ["--hdd 1"]}}, ` + allVault, "remove spec.stressngStressors"},
		"only stress-ng":       {"StressChaos", `duration: 1s, stressngStressors: "--vm 1", ` + allVault, "requires spec.stressors"},
		"no stressor":          {"StressChaos", "duration: 1s, " + allVault, "requires spec.stressors"},
	} {
		_, err := chaosFrom(t.Context(), env, c.kind, c.spec)
		NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring(c.want), Not(ContainSubstring("\n")))), name)
	}
	_, err := NewChaos(t.Context(), env, (*v1alpha1.PodChaos)(nil), ChaosScope{})
	NewWithT(t).Expect(err).To(MatchError(ErrUnavailable))
}

func TestChaosSelectsPodsAsChaosMeshDoes(t *testing.T) {
	env := chaosCluster(t, noOutput)
	for selector, want := range map[string]string{
		allVault: "vault-0, vault-1",
		"mode: one, selector: {labelSelectors: {app: vault}}":                                               "vault-[01]",
		`mode: fixed, value: "5", selector: {labelSelectors: {app: vault}}`:                                 "vault-0, vault-1",
		`mode: fixed-percent, value: "50", selector: {labelSelectors: {app: vault}}`:                        "vault-[01]",
		"mode: all, selector: {annotationSelectors: {owner: vault-1}}":                                      "vault-1",
		"mode: all, selector: {expressionSelectors: [{key: app, operator: NotIn, values: [backup]}]}":       "vault-0, vault-1",
		"mode: all, selector: {namespaces: [shop], nodeSelectors: {zone: a}, podPhaseSelectors: [Running]}": "shop/shop",
	} {
		f, err := chaosFrom(t.Context(), env, "PodChaos", "action: pod-kill, "+selector)
		NewWithT(t).Expect(err).NotTo(HaveOccurred(), selector)
		NewWithT(t).Expect(f.Target()).To(MatchRegexp("^"+want+"$"), selector)
	}
}

func TestChaosSparesTheTestsOwnPodsAndThoseWithoutAController(t *testing.T) {
	g, env := NewWithT(t), chaosCluster(t, noOutput)
	kill := &v1alpha1.PodChaos{Spec: v1alpha1.PodChaosSpec{Action: v1alpha1.PodKillAction}}
	kill.Spec.Mode = v1alpha1.AllMode
	f, err := NewChaos(t.Context(), env, kill, ChaosScope{
		Vault: []string{"vault-0", "vault-1"}, Ignored: labels.Set{"app": "backup"}.AsSelector(),
	})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(f.Target()).To(Equal("vault-0, vault-1"))
	_, err = f.Inject(t.Context())
	g.Expect(err).To(MatchError(ContainSubstring("has no controller")))
}

func TestChaosDeclaresItsEffects(t *testing.T) {
	env := chaosCluster(t, noOutput)
	for name, c := range map[string]struct {
		kind, spec         string
		terminates, blocks bool
	}{
		"kill":              {"PodChaos", "action: pod-kill, " + firstVault, true, false},
		"kill of a sidecar": {"PodChaos", "action: container-kill, containerNames: [sidecar], " + firstVault, false, false},
		"failure":           {"PodChaos", "action: pod-failure, duration: 9s, " + firstVault, true, true},
		"isolation":         {"NetworkChaos", partitionFor + firstVault, false, true},
		"partition":         {"NetworkChaos", partitionFor + firstVault + ", target: {" + allVault + "}", false, false},
		"the application":   {"NetworkChaos", partitionFor + "mode: all, selector: {namespaces: [shop]}", false, false},
		"CPU":               {"StressChaos", "duration: 9s, stressors: {cpu: {workers: 1}}, " + firstVault, false, false},
		"memory":            {"StressChaos", "duration: 9s, stressors: {memory: {workers: 1}}, " + firstVault, true, true},
	} {
		g := NewWithT(t)
		f, err := chaosFrom(t.Context(), env, c.kind, c.spec)
		g.Expect(err).NotTo(HaveOccurred(), name)
		g.Expect(f.Terminates(*runningVault("vault-0"))).To(Equal(c.terminates), name)
		g.Expect(f.Terminates(*runningVault("vault-1"))).To(BeFalse(), name)
		g.Expect(ObstaclesOf(f)&NoUnseal != 0).To(Equal(c.blocks), name)
		g.Expect(f.AffectsApplication()).To(Equal(name == "the application"), name)
	}
}

func TestChaosCreatesAJournaledCopyThatNamesItsPods(t *testing.T) {
	g, env := NewWithT(t), chaosCluster(t, noOutput)
	own := &v1alpha1.NetworkChaos{Namespace: "shop", Name: "mine"}
	own.Annotations = map[string]string{v1alpha1.PauseAnnotationKey: "true"}
	own.Spec = v1alpha1.NetworkChaosSpec{Action: v1alpha1.PartitionAction, Duration: new("30s")}
	own.Spec.Mode = v1alpha1.OneMode
	before := own.DeepCopy()
	f, err := NewChaos(t.Context(), env, own, ChaosScope{IsApplication: func(corev1.Pod) bool { return true }})
	g.Expect(err).NotTo(HaveOccurred())
	_, err = f.Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())

	var created v1alpha1.NetworkChaosList
	g.Expect(env.Chaos.List(t.Context(), &created)).To(Succeed())
	g.Expect(created.Items).To(HaveLen(1))
	g.Expect(created.Items[0].Namespace).To(Equal("vault"))
	g.Expect(created.Items[0].Labels).To(Equal(env.labels()))
	g.Expect(created.Items[0].Annotations).To(BeEmpty())
	g.Expect(created.Items[0].Spec.PodSelector).To(Equal(podSelector("shop", []string{"shop"})))
	g.Expect(openEntries(t, env.Journal.file.Name())).To(HaveLen(1))
	g.Expect(own).To(Equal(before))
}

func TestChaosHasAWitnessOnlyIfItTakesEffect(t *testing.T) {
	const netem = `[{"kind":"netem","packets":%d}]`
	for name, c := range map[string]struct {
		kind, spec, script string
		output             func(reading int) string
		want               string
	}{
		"partition": {"NetworkChaos", partitionFor + firstVault, saveScript, func(n int) string {
			return strings.Replace(saved, "[7:420]", fmt.Sprintf("[%d:420]", n), 1)
		}, "dropped packets"},
		"delay": {"NetworkChaos", "action: delay, duration: 30s, " + firstVault, schedulersScript, func(n int) string {
			return fmt.Sprintf(netem, n)
		}, "netem went from"},
		"stress": {"StressChaos", "duration: 30s, stressors: {cpu: {workers: 1}}, " + firstVault, programsScript, func(n int) string {
			return "vault\n" + strings.Repeat("stress-ng-cpu\n", n)
		}, "stress-ng runs in the cgroup of container vault"},
	} {
		synctest.Test(t, func(t *testing.T) {
			reading, step := 0, 1
			env := chaosCluster(t, func(script string) (string, error) {
				if script != c.script {
					return "", nil
				}
				reading += step
				return c.output(reading), nil
			})
			f, err := chaosFrom(t.Context(), env, c.kind, c.spec)
			NewWithT(t).Expect(err).NotTo(HaveOccurred(), name)
			mustHit(t, f, env, c.want)
			reading, step = 0, 0
			mustMiss(t, f, time.Minute)
		})
	}
}

func TestPodChaosIsWitnessedByKubernetes(t *testing.T) {
	for _, action := range []string{"pod-kill", "container-kill, containerNames: [vault]", "pod-failure, duration: 30s"} {
		synctest.Test(t, func(t *testing.T) {
			g, env := NewWithT(t), chaosCluster(t, noOutput)
			f, err := chaosFrom(t.Context(), env, "PodChaos", "action: "+action+", "+firstVault)
			g.Expect(err).NotTo(HaveOccurred())
			f.pods[0].OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Controller: new(true)}}
			f.scope.Vault = nil // the fake has no StatefulSet for the checks of a Vault pod
			mustMiss(t, f, time.Second)
			next := runningVault("vault-0")
			next.UID, next.Status.ContainerStatuses[0].ContainerID = "next", "containerd://next"
			_, err = env.Client.CoreV1().Pods("vault").Update(t.Context(), next, metav1.UpdateOptions{})
			g.Expect(err).NotTo(HaveOccurred())
			mustHit(t, f, env, "vault-0")
		})
	}
}

func TestChaosChangesNothingIfItIsUnsafeOrCannotWork(t *testing.T) {
	const memory = "duration: 9s, stressors: {memory: {workers: 1}}, "
	for want, c := range map[string]struct{ kind, spec string }{
		"no memory limit":        {"StressChaos", memory + firstVault},
		"lacks memStress":        {"StressChaos", memory + "mode: all, selector: {pods: {vault: [vault-1]}}"},
		"packet scheduler netem": {"NetworkChaos", "action: loss, duration: 9s, " + firstVault},
		"no running container x": {"PodChaos", "action: container-kill, containerNames: [x], " + firstVault},
		"storage has no lock":    {"PodChaos", "action: pod-kill, " + firstVault},
	} {
		g := NewWithT(t)
		env := chaosCluster(t, func(script string) (string, error) {
			if script == tryScript {
				return "", errors.New("Specified qdisc kind is unknown")
			}
			if c.kind == "StressChaos" {
				return "memStress", nil
			}
			return "", nil
		})
		env.NoStorageLock = true
		f, err := chaosFrom(t.Context(), env, c.kind, c.spec)
		g.Expect(err).NotTo(HaveOccurred())
		f.pods[0].OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Controller: new(true)}}
		env.Upgrading = true // the fake has no StatefulSet to compare the pod with
		_, err = f.Inject(t.Context())
		g.Expect(err).To(MatchError(ErrUnavailable), want)
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(openEntries(t, env.Journal.file.Name())).To(BeEmpty())
	}
}
