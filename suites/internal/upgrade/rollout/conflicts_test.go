package rollout

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

const onDelete, rolling = appsv1.OnDeleteStatefulSetStrategyType, appsv1.RollingUpdateStatefulSetStrategyType

// cluster has a StatefulSet and one pod with the old image.
func cluster(live *appsv1.StatefulSet) (*target.Target, *fake.Clientset) {
	pod := &corev1.Pod{Namespace: "keeper", Name: "safe-0", Spec: statefulSet(oldImage, onDelete).Spec.Template.Spec}
	client := fake.NewClientset(live, pod)
	return &target.Target{Client: client, Config: &rest.Config{}, Namespace: "keeper", StatefulSet: "safe", Container: "vault", Selector: labels.Everything()}, client
}

func requireOnlyReads(t *testing.T, client *fake.Clientset) {
	t.Helper()
	for _, action := range client.Actions() {
		if verb := action.GetVerb(); verb != "get" && verb != "list" {
			t.Errorf("unexpected request: %s %s", verb, action.GetResource().Resource)
		}
	}
}

func TestRunRefusesAControllerBeforeAnyChange(t *testing.T) {
	live := statefulSet(oldImage, rolling)
	live.OwnerReferences = []metav1.OwnerReference{{Kind: "Vault", Name: "safe", Controller: new(true)}}
	vault, client := cluster(live)
	r, err := Run(t.Context(), measure.On(vault, measure.Options{}), Options{Check: upgrade.Options{To: "2.0.1"}, Force: true, Logf: t.Logf})
	if r != nil || err == nil || !strings.Contains(err.Error(), "controlled by Vault safe") || !strings.Contains(err.Error(), "upgrade watch") {
		t.Errorf("got %v, %v; want a refusal that names the owner and upgrade watch", r, err)
	}
	requireOnlyReads(t, client)
}

func TestNegotiate(t *testing.T) {
	const pinned = newImage + "@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	healing, unknown := owner{kind: selfHealing}, owner{kind: selfHealing, unverified: errors.New("forbidden")}
	for name, c := range map[string]struct {
		set              set
		strategy         appsv1.StatefulSetUpdateStrategyType
		force            bool
		refusal          string
		readOnly, forced bool
	}{
		"Helm":                      {set: set{image: oldImage}, strategy: onDelete},
		"after helm upgrade":        {set: set{image: newImage, outdated: true}, strategy: onDelete, readOnly: true},
		"resumed":                   {set: set{image: newImage, outdated: true, held: true, edited: true}, strategy: onDelete},
		"not merged":                {set: set{owner: healing, image: oldImage}, strategy: onDelete, force: true, refusal: "merge image " + newImage},
		"not merged, RollingUpdate": {set: set{owner: healing, image: oldImage}, strategy: rolling, refusal: "set updateStrategy to OnDelete"},
		"merged":                    {set: set{owner: healing, image: newImage, outdated: true}, strategy: onDelete, readOnly: true},
		"merged with a digest":      {set: set{owner: healing, image: pinned, outdated: true}, strategy: onDelete, readOnly: true},
		"merged, RollingUpdate":     {set: set{owner: healing, image: newImage, outdated: true}, strategy: rolling, refusal: "upgrade watch"},
		"complete, RollingUpdate":   {set: set{owner: healing, image: newImage}, strategy: rolling, readOnly: true},
		"kubectl set image":         {set: set{owner: healing, image: newImage, outdated: true, edited: true}, strategy: onDelete, refusal: "not from Git"},
		"unreadable":                {set: set{owner: unknown, image: oldImage}, strategy: onDelete, refusal: "pass --force"},
		"unreadable, forced":        {set: set{owner: unknown, image: oldImage}, strategy: onDelete, force: true, forced: true},
		"unreadable, merged":        {set: set{owner: unknown, image: newImage, outdated: true}, strategy: onDelete, readOnly: true},
	} {
		s, opts := c.set, Options{Check: upgrade.Options{To: "2.0.1"}, Force: c.force}
		s.t, s.strategy.Type = &target.Target{Namespace: "keeper", StatefulSet: "safe"}, c.strategy
		forced, err := s.negotiate(&opts)
		switch {
		case (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%s: got error %v, want %q", name, err, c.refusal)
		case err == nil && (s.readOnly != c.readOnly || (forced != "") != c.forced):
			t.Errorf("%s: read-only is %t and the override %q", name, s.readOnly, forced)
		case s.image == pinned && (opts.Check.To != pinned || s.next != pinned):
			t.Errorf("%s: checks %s and expects %s, want the digest kept", name, opts.Check.To, s.next)
		}
	}
}

func TestEditedInCluster(t *testing.T) {
	const image = `{"f:spec":{"f:template":{"f:spec":{"f:containers":{"k:{\"name\":\"vault\"}":{"f:image":{}}}}}}}`
	for name, c := range map[string]struct {
		fields  map[string]string
		applied string
		want    bool
	}{
		"applied":                  {fields: map[string]string{"kustomize-controller": image, "kubectl-edit": `{"f:spec":{"f:replicas":{}}}`}},
		"edited":                   {fields: map[string]string{"kustomize-controller": `{"f:spec":{}}`, "kubectl-set": image}, applied: oldImage, want: true},
		"then applied server-side": {fields: map[string]string{"vaultproof": image, "kustomize-controller": image}},
		"then applied client-side": {fields: map[string]string{"vaultproof": image}, applied: newImage},
	} {
		live := statefulSet(newImage, onDelete)
		live.Annotations = map[string]string{corev1.LastAppliedConfigAnnotation: `{"spec":{"template":{"spec":{"containers":[{"name":"vault","image":"` + c.applied + `"}]}}}}`}
		for manager, fields := range c.fields {
			live.ManagedFields = append(live.ManagedFields, metav1.ManagedFieldsEntry{Manager: manager, FieldsV1: metav1.NewFieldsV1(fields)})
		}
		if got := editedInCluster(live, "vault"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestAMergedUpgradeNeverWritesTheStatefulSet(t *testing.T) {
	live := statefulSet(newImage, onDelete)
	live.Annotations = map[string]string{argoTrackingID: "secrets:apps/StatefulSet:keeper/safe"}
	vault, client := cluster(live)
	s, err := readSet(t.Context(), vault, serving(t, application("safe", `{"selfHeal":true}`)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.negotiate(&Options{Check: upgrade.Options{To: "2.0.1"}}); err != nil || len(s.pending) > 0 {
		t.Fatalf("got %v, with pending changes of %v", err, s.pending)
	}
	u := &running{vault: measure.On(vault, measure.Options{}), set: s, old: oldImage, roller: &roller{}, result: &Result{Image: newImage}}
	if err := errors.Join(u.begin(t.Context()), s.verify(t.Context()), s.release(t.Context())); err != nil || u.roller.image != newImage {
		t.Fatalf("got %v, with image %q", err, u.roller.image)
	}
	u.haltBeforeTakeover(t.Context(), []string{"safe-0"}, false)
	next := strings.Join(u.result.Next, "\n")
	if waits := strings.Index(next, `)" = `+oldImage+" ]"); waits < 0 || strings.Index(next, "delete pod safe-0") < waits || strings.Contains(next, "patch") {
		t.Errorf("want a wait for the old image, then the deletion, and no patch:\n%s", next)
	}
	u.haltAfterTakeover("", false)
	if back := u.result.Back; !strings.Contains(back[0], "suspend Argo CD application secrets") || len(u.result.Notes) > 0 {
		t.Errorf("the rollback starts with %q, and the notes are %q", back[0], u.result.Notes)
	}
	requireOnlyReads(t, client)
}
