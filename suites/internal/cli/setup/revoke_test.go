package setup

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// grant is one application of setup's output.
type grant struct {
	job  Job
	opts Options
}

func (g grant) objects(t *testing.T) kube.Objects {
	return slices.DeleteFunc(decode(t, g.job.roles(g.opts, g.job.suffix(g.opts)), nil), func(object *unstructured.Unstructured) bool {
		return !strings.HasSuffix(object.GetKind(), "RoleBinding")
	})
}

func (g grant) bindingNames(t *testing.T) sets.Set[string] { return sets.New(names(g.objects(t))...) }

func clusterWith(t *testing.T, grants ...grant) *fake.Clientset {
	var objects kube.Objects
	for _, g := range grants {
		objects = append(objects, g.objects(t)...)
	}
	return clusterOf(t, objects)
}

func clusterOf(t *testing.T, objects kube.Objects) *fake.Clientset {
	bindings := map[string]runtime.Object{}
	for _, object := range objects {
		typed, err := scheme.Scheme.New(object.GroupVersionKind())
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		NewWithT(t).Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed)).To(Succeed())
		bindings[kube.String(object)] = typed
	}
	return fake.NewSimpleClientset(slices.Collect(maps.Values(bindings))...)
}

func cronJobOf(serviceAccount string) *batchv1.CronJob {
	cronJob := &batchv1.CronJob{Namespace: "vaultproof-system", Name: "vaultproof-nightly"}
	cronJob.Spec.JobTemplate.Spec.Template.Spec.ServiceAccountName = serviceAccount
	return cronJob
}

func TestRevocationLeavesExactlyTheOtherGrant(t *testing.T) {
	in := func(namespace, user string) Options { return Options{Namespace: namespace, User: user} }
	chaos := Options{Namespace: "a", ChaosMesh: true}
	stack := Options{Namespace: "a", Stack: true, OtherKeyStore: true}
	for name, c := range map[string]struct{ revoked, other grant }{
		"another job":                {grant{job: Rollback, opts: in("a", "bob")}, grant{job: Upgrade, opts: in("a", "bob")}},
		"the shared check":           {grant{job: Gate, opts: in("a", "")}, grant{job: Upgrade, opts: in("a", "")}},
		"the shared load":            {grant{job: Upgrade, opts: in("a", "")}, grant{job: Failover, opts: in("a", "")}},
		"another user":               {grant{job: Gate, opts: in("a", "bob")}, grant{job: Gate, opts: in("a", "alice")}},
		"another Vault":              {grant{job: Gate, opts: in("a", "bob")}, grant{job: Gate, opts: in("b", "bob")}},
		"another Vault's nightly":    {grant{job: Nightly, opts: in("a", "")}, grant{job: Nightly, opts: in("b", "")}},
		"the nightly job":            {grant{job: Rollback, opts: in("a", "")}, grant{job: Nightly, opts: chaos}},
		"a user and the CronJob":     {grant{job: Failover, opts: in("a", "bob")}, grant{job: Nightly, opts: chaos}},
		"Chaos Mesh":                 {grant{job: Failover, opts: chaos}, grant{job: Failover, opts: in("b", "")}},
		"another Vault's Chaos Mesh": {grant{job: Failover, opts: in("b", "")}, grant{job: Failover, opts: chaos}},
		"the audit's account":        {grant{job: Audit, opts: in("a", "")}, grant{job: Audit, opts: in("b", "")}},
		"a nightly audit":            {grant{job: NightlyAudit, opts: stack}, grant{job: Audit, opts: in("a", "")}},
		"a nightly drill":            {grant{job: NightlyDrill, opts: stack}, grant{job: Nightly, opts: stack}},
		"the stack's nightly":        {grant{job: Nightly, opts: stack}, grant{job: NightlyDrill, opts: stack}},
		"an audit":                   {grant{job: Audit, opts: in("a", "bob")}, grant{job: Audit, opts: in("a", "")}},
	} {
		t.Run(name, func(t *testing.T) {
			kept := c.other.bindingNames(t)
			all := c.revoked.bindingNames(t).Union(kept)
			opts := Options{Namespace: c.revoked.opts.Namespace, User: c.revoked.opts.User}
			text, err := c.revoked.job.Revocation(t.Context(), clusterWith(t, c.revoked, c.other), opts)
			NewWithT(t).Expect(names(decode(t, text, err))).To(ConsistOf(sets.List(all.Difference(kept))))
		})
	}
}

func TestOnlyTheNightlyJobRevokesWhatItsCronJobNeeds(t *testing.T) {
	g, opts := NewWithT(t), Options{Namespace: "a", Installed: cronJobOf("vaultproof")}
	nightly := grant{Nightly, opts}
	_, err := Failover.Revocation(t.Context(), clusterWith(t, nightly), opts)
	g.Expect(err).To(MatchError(ContainSubstring("nothing to revoke")))

	want := nightly.bindingNames(t).Insert("CronJob vaultproof-system/vaultproof-nightly")
	text, err := Nightly.Revocation(t.Context(), clusterWith(t, nightly), opts)
	g.Expect(names(decode(t, text, err))).To(ConsistOf(sets.List(want)))
}

func TestRevocationKeepsTheCronJobOfTheHardenedStack(t *testing.T) {
	_, err := Nightly.Revocation(t.Context(), clusterWith(t), Options{Namespace: "vault", Installed: cronJobOf("vaultproof-runner")})
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("nothing to revoke")))
}

func TestRevocationKeepsABindingWithOtherSubjects(t *testing.T) {
	g, opts := NewWithT(t), Options{Namespace: "a"}
	client := clusterWith(t, grant{Rollback, opts})
	suffix := Rollback.suffix(opts)
	bindings := client.RbacV1().RoleBindings("a")
	edited, err := bindings.Get(t.Context(), "vaultproof-base"+suffix, metav1.GetOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	edited.Subjects = append(edited.Subjects, rbacv1.Subject{Kind: rbacv1.UserKind, Name: "ci"})
	_, err = bindings.Update(t.Context(), edited, metav1.UpdateOptions{})
	g.Expect(err).NotTo(HaveOccurred())

	text, err := Rollback.Revocation(t.Context(), client, opts)
	g.Expect(names(decode(t, text, err))).To(
		ConsistOf("ClusterRoleBinding vaultproof-base"+suffix, "RoleBinding a/vaultproof-rollback"+suffix))
}

func TestRevocationReportsABindingThatJobsShare(t *testing.T) {
	g, opts := NewWithT(t), Options{Namespace: "a"}
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	own, client := grant{Rollback, opts}, clusterWith(t, grant{Rollback, opts})
	subject := rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: "vaultproof-system", Name: "vaultproof"}
	shared := &rbacv1.RoleBinding{Namespace: "a", Name: "vaultproof-base", Subjects: []rbacv1.Subject{subject}}
	g.Expect(client.Tracker().Add(shared)).To(Succeed())

	text, err := Rollback.Revocation(t.Context(), client, opts)
	g.Expect(names(decode(t, text, err))).To(ConsistOf(sets.List(own.bindingNames(t))))
	g.Expect(log.String()).To(ContainSubstring("RoleBinding=vaultproof-base namespace=a"))
}
