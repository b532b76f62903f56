package installer

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
)

func TestProgramsSelectsEachImagesBinary(t *testing.T) {
	d := Deployment{
		Stack:   stack.Options{Registry: "mirror", Custody: stack.Custody{Project: "p", Audience: "a"}},
		Ingress: &traefik.Options{Registry: "mirror"},
	}
	pods, err := d.pods(t.Context(), nil, fake.NewClientset())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string][]string{}
	for image, command := range programs(pods) {
		name, _, _ := strings.Cut(image, ":")
		got[name] = command
	}
	want := map[string][]string{
		"mirror/hashicorp/vault": nil, "mirror/vaultproof/bootstrap": {"/usr/local/bin/bootstrap"}, "mirror/traefik": {"/usr/local/bin/traefik"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the programs are %v, want %v", got, want)
	}
	if pods[0].NodeSelector[pool] != poolOwner {
		t.Errorf("the first pods go to nodes %v, want Vault's", pods[0].NodeSelector)
	}
}

func TestImagesAreJudged(t *testing.T) {
	waits := func(reason, message string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
	}
	for name, c := range map[string]struct {
		state   corev1.ContainerState
		id      string
		problem string
		open    int
	}{
		"it runs":                {state: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		"it has helped":          {state: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 2}}},
		"it is there":            {state: waits("RunContainerError", "no such file"), id: "sha256:1"},
		"it is being pulled":     {state: waits("ContainerCreating", ""), open: 1},
		"one try failed":         {state: waits("ErrImagePull", "timeout"), open: 1},
		"it cannot be pulled":    {state: waits("ImagePullBackOff", "no such host"), problem: "node n cannot pull image mirror/x:1 (ImagePullBackOff no such host)"},
		"its name is invalid":    {state: waits("InvalidImageName", ""), problem: "cannot pull image mirror/x:1"},
		"it is for another node": {state: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: "exec /x: exec format error"}}, problem: "image mirror/x:1 does not match the architecture of node n"},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n", Containers: []corev1.Container{{Name: "a", Image: "mirror/x:1"}}}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "a", State: c.state, ImageID: c.id}}
		problems, open := evaluateImages(pod)
		if open != c.open || (c.problem == "") != (len(problems) == 0) || len(problems) > 0 && !strings.Contains(problems[0].Error(), c.problem) {
			t.Errorf("%s: %d are open, and %v; want %d and %q", name, open, problems, c.open, c.problem)
		}
	}
	unplaced := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a"}}}}
	unplaced.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes"}}
	if _, pending := evaluateImages(unplaced); pending != 1 {
		t.Errorf("a pod without a node has %d pending containers, want 1", pending)
	}
}

// A namespace with a deployed Vault has a default-deny policy, which also applies to the trial's pods.
func TestATrialAllowsAndThenDeniesItsTraffic(t *testing.T) {
	tr := &trial{client: fake.NewClientset(), namespace: "given", name: "trial"}
	policies := func() (ingress, egress []string) {
		t.Helper()
		all, err := tr.client.NetworkingV1().NetworkPolicies(tr.namespace).List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		direction := func(from, to *metav1.LabelSelector) string {
			return from.MatchLabels[trialLabel] + " to " + to.MatchLabels[trialLabel]
		}
		for _, policy := range all.Items {
			for _, rule := range policy.Spec.Ingress {
				ingress = append(ingress, direction(rule.From[0].PodSelector, &policy.Spec.PodSelector))
			}
			for _, rule := range policy.Spec.Egress {
				egress = append(egress, direction(&policy.Spec.PodSelector, rule.To[0].PodSelector))
			}
			if len(policy.Spec.PolicyTypes) != 1 {
				t.Errorf("policy %s is for %v, and would shut more than it opens", policy.Name, policy.Spec.PolicyTypes)
			}
		}
		return ingress, egress
	}
	want := []string{"trial-call to trial-listen"}
	if err := tr.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	if in, out := policies(); !slices.Equal(in, want) || !slices.Equal(out, want) {
		t.Errorf("open are %q and %q, want %q", in, out, want)
	}
	if err := tr.blockIngress(t.Context()); err != nil {
		t.Fatal(err)
	}
	if in, out := policies(); len(in) > 0 || !slices.Equal(out, want) {
		t.Errorf("got ingress %q and egress %q, want only the client's egress", in, out)
	}
}

func TestATrialRemovesEarlierTrialsOfItsStackOnly(t *testing.T) {
	client := fake.NewClientset()
	for _, of := range []string{"vault", "other"} {
		if err := (&trial{client: client, namespace: "default", name: of, of: of}).start(t.Context(), "listen"); err != nil {
			t.Fatal(err)
		}
	}
	if err := (&trial{client: client, namespace: "default", of: "vault"}).removeEarlier(t.Context()); err != nil {
		t.Fatal(err)
	}
	left, err := client.BatchV1().Jobs("default").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(left.Items) != 1 || left.Items[0].Name != "other-listen" {
		t.Errorf("these Jobs are left (%v): %v; want only other-listen", err, left.Items)
	}
}

// A quota in an existing namespace rejects pods without resource requests.
func TestATrialSetsResourceRequests(t *testing.T) {
	needs := (&trial{}).container("call", "vault", "sh").Resources
	if needs.Requests.Cpu().IsZero() || needs.Requests.Memory().IsZero() || needs.Limits.Memory().IsZero() {
		t.Errorf("got resources %v, want requests and a limit like those of Vault's pods", needs)
	}
}
