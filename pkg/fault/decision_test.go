package fault

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// situation is the state on which a decision is made.
type situation struct {
	pod     corev1.Pod
	claim   corev1.PersistentVolumeClaim
	halted  bool
	denied  string // a resource
	finding error
}

func (s *situation) env() *Env {
	client := fake.NewClientset(&s.pod, &s.claim)
	if s.halted {
		_ = client.Tracker().Add(&corev1.ConfigMap{Namespace: "vault", Name: "vaultproof-halt"})
	}
	client.PrependReactor("*", s.denied, func(action k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("denied"))
	})
	return &Env{
		Client: client, Namespace: "vault", Container: "vault", decisions: &decisions{},
		Gates: func(context.Context, GateScope) error { return s.finding },
	}
}

func healthySituation() *situation {
	s := &situation{}
	s.pod.Namespace, s.pod.Name, s.pod.UID, s.pod.Status.Phase = "vault", "vault-0", "first", corev1.PodRunning
	s.pod.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.1"}}
	s.pod.Spec.Volumes = []corev1.Volume{{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-vault-0"}}}
	s.claim.Namespace, s.claim.Name = "vault", "data-vault-0"
	return s
}

func TestDecide(t *testing.T) {
	type edit = func(*situation)
	halted := func(s *situation) { s.halted = true }
	finding := func(s *situation) { s.finding = errors.New("ISO-06 failed") }
	terminating := func(s *situation) { s.claim.DeletionTimestamp = new(metav1.Now()) }
	crashing := func(s *situation) { s.pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault"}} }
	deny := func(resource string) edit { return func(s *situation) { s.denied = resource } }
	for name, c := range map[string]struct {
		edits      []edit
		disruption Disruption
		want       string
	}{
		"healthy":                      {},
		"halt":                         {edits: []edit{halted}, want: "vaultproof-halt"},
		"finding":                      {edits: []edit{finding}, want: "ISO-06"},
		"deleted PVC":                  {edits: []edit{terminating}, want: "PVC vault/data-vault-0 is Terminating"},
		"missing PVC":                  {edits: []edit{func(s *situation) { s.claim.Name = "other" }}, want: "no longer exists"},
		"deleted PVC, but pod is kept": {edits: []edit{terminating}, disruption: Disruption{KeepsPods: true}},
		"pod that is down":             {edits: []edit{crashing, halted, finding}},
		"down with a deleted PVC":      {edits: []edit{crashing, terminating}, want: "Terminating"},
		"repair":                       {edits: []edit{halted, finding}, disruption: Disruption{Repair: true}},
		"repair with a deleted PVC":    {edits: []edit{terminating}, disruption: Disruption{Repair: true}, want: "Terminating"},
		"role without PVCs":            {edits: []edit{deny("persistentvolumeclaims")}, want: "outlives pod vault-0"},
		"role without ConfigMaps":      {edits: []edit{deny("configmaps")}, want: "has halted the runs"},
		"a denial names its fix":       {edits: []edit{deny("configmaps")}, want: "`vaultproof setup failover -n vault --user"},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthySituation()
			for _, apply := range c.edits {
				apply(s)
			}
			c.disruption.Pods = []corev1.Pod{s.pod}
			_, err := s.env().Decide(t.Context(), c.disruption)
			if c.want == "" {
				NewWithT(t).Expect(err).NotTo(HaveOccurred())
			} else {
				NewWithT(t).Expect(err).To(MatchError(ContainSubstring(c.want)))
			}
		})
	}
}

func TestDecideKeepsAPodWithItsHostPath(t *testing.T) {
	g, s := NewWithT(t), healthySituation()
	s.pod.OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Name: "vault", Controller: new(true)}}
	s.pod.Spec.NodeName, s.pod.Spec.Volumes[0].Name, s.claim.Spec.VolumeName = "first", "data", "directory"
	s.pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/vault/data"}}
	env := s.env()
	volume := &corev1.PersistentVolume{Name: "directory"}
	volume.Spec.HostPath = &corev1.HostPathVolumeSource{Path: "/srv/vault"}
	set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
	set.Spec.Template.Spec = corev1.PodSpec{Containers: s.pod.Spec.Containers, Volumes: s.pod.Spec.Volumes}
	for _, object := range []runtime.Object{volume, set, &corev1.Node{Name: "first"},
		&corev1.Node{Name: "second"}} {
		g.Expect(env.Client.(*fake.Clientset).Tracker().Add(object)).To(Succeed())
	}
	_, err := env.Decide(t.Context(), Disruption{Pods: []corev1.Pod{s.pod}})
	g.Expect(err).To(MatchError(ContainSubstring("could start on node second")))
	_, err = env.Decide(t.Context(), Disruption{Pods: []corev1.Pod{s.pod}, KeepsPods: true})
	g.Expect(err).NotTo(HaveOccurred())
}

func TestPermitCoversOnlyItsPods(t *testing.T) {
	g, s := NewWithT(t), healthySituation()
	permit, err := s.env().Decide(t.Context(), Disruption{Pods: []corev1.Pod{s.pod}})
	g.Expect(err).NotTo(HaveOccurred())
	replacement := s.pod.DeepCopy()
	replacement.UID = "second"
	g.Expect(permit.Delete(t.Context(), replacement)).NotTo(Succeed())
	g.Expect(Permit{}.Delete(t.Context(), &s.pod)).NotTo(Succeed())
	g.Expect(permit.Delete(t.Context(), &s.pod)).To(Succeed())
}

func TestGatesLearnTheScope(t *testing.T) {
	g, s := NewWithT(t), healthySituation()
	env := s.env()
	var got GateScope
	env.Gates = func(_ context.Context, scope GateScope) error {
		got = scope
		return nil
	}
	decide := func(replicas int) GateScope {
		env.Target, env.RestartOnlyPod = &target.Target{Replicas: replicas}, true
		_, err := env.Decide(t.Context(), Disruption{Pods: []corev1.Pod{s.pod}})
		g.Expect(err).NotTo(HaveOccurred())
		return got
	}
	g.Expect(decide(1).Outage).To(BeTrue())
	g.Expect(decide(2).Outage).To(BeTrue())
	g.Expect(decide(3).Outage).To(BeFalse())
	end := env.InEffect()
	g.Expect(decide(3).LaterPart).To(BeTrue())
	end()
	g.Expect(decide(3).LaterPart).To(BeFalse())
}

// justRestarted is a Vault whose last pod started when the test did.
type justRestarted struct {
	storage            string
	started            time.Time
	sealedFor, lagsFor time.Duration
}

func (r justRestarted) State(context.Context) (states []target.PodState, _ error) {
	for i := range 3 {
		states = append(states, target.PodState{IsSelf: i == 0, RaftIndex: 20})
		states[i].Pod.Name = fmt.Sprint("vault-", i)
	}
	last := &states[2]
	running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(r.started)}
	last.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: running}}}
	last.Sealed = time.Since(r.started) < r.sealedFor
	if time.Since(r.started) < r.lagsFor {
		last.RaftIndex = 10
	}
	return states, nil
}

func (justRestarted) Healthy(states []target.PodState) error {
	if states[2].Sealed {
		return errors.New("pod vault-2 is sealed")
	}
	return nil
}

func (r justRestarted) Traits(context.Context) (target.Traits, error) {
	return target.Traits{Storage: r.storage}, nil
}

func (justRestarted) CheckPeerRemoval(context.Context, target.Traits, time.Duration) error {
	return nil
}

func TestNextRestartWaitsForItsTurn(t *testing.T) {
	for name, c := range map[string]struct {
		vault    justRestarted
		stopsPod bool
		wait     time.Duration
		want     error
	}{
		"the leader redials":     {justRestarted{storage: "raft"}, true, redialTimeout, nil},
		"without Raft":           {justRestarted{storage: "consul"}, true, 0, nil},
		"the pod catches up":     {justRestarted{storage: "raft", lagsFor: time.Minute}, true, time.Minute, nil},
		"the pod never does":     {justRestarted{storage: "raft", lagsFor: time.Hour}, true, turnTimeout, ErrUnsettled},
		"the pod stays sealed":   {justRestarted{storage: "raft", sealedFor: time.Hour}, true, turnTimeout, ErrUnsettled},
		"the fault stops no pod": {justRestarted{storage: "raft", sealedFor: time.Hour}, false, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.vault.started = time.Now()
				_, err := (&Env{Target: &target.Target{}}).awaitTurn(t.Context(), c.vault, c.stopsPod)
				if !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				NewWithT(t).Expect(time.Since(c.vault.started)).To(BeNumerically("~", c.wait, time.Second))
			})
		})
	}
}
