//go:build e2e

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// setup grants nothing that depends on a Vault, so these namespaces stay empty.
	firstVault, secondVault = "setup-first", "setup-second"

	account = "system:serviceaccount:" + access.Namespace + ":" + access.Account
)

// administrator runs the commands of the manual, with kubectl's current context on the test's cluster.
type administrator struct {
	t   *testing.T
	bin string
}

func newAdministrator(t *testing.T) administrator {
	a := administrator{t, t.TempDir()}
	program, err := filepath.Abs(harness.Program(t))
	harness.Must(t, err)
	harness.Must(t, os.Symlink(program, filepath.Join(a.bin, "vaultproof")))
	// The nodes' kubectl matches the cluster's version.
	a.run("docker cp -L "+shell.Quote(harness.Cluster()+"-control-plane:/usr/bin/kubectl")+" "+shell.Quote(a.bin), "")
	harness.Must(t, kube.EnsureNamespace(t.Context(), harness.Client(t), access.Namespace))
	for _, namespace := range []string{firstVault, secondVault} {
		a.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: " + namespace + "}")
	}
	return a
}

func (a administrator) run(command, stdin string) string {
	a.t.Helper()
	process := harness.Shell(a.t, command)
	process.Cmd.Env = append(os.Environ(), "PATH="+a.bin+":"+os.Getenv("PATH"), "KUBECONFIG="+harness.Kubeconfig())
	process.Cmd.Stdin = strings.NewReader(stdin)
	return process.MustSucceed().Stdout()
}

// apply keeps the objects that are new until the test ends.
func (a administrator) apply(manifests string) {
	objects, err := kube.Decode([]byte(manifests))
	harness.Must(a.t, err)
	client, err := kube.New(harness.Config(a.t))
	harness.Must(a.t, err)
	var added kube.Objects
	for _, object := range slices.Backward(objects) {
		_, err := client.Get(a.t.Context(), object)
		if apierrors.IsNotFound(err) {
			added = append(added, object)
		}
	}
	if len(added) > 0 {
		text, err := added.YAML()
		harness.Must(a.t, err)
		a.t.Cleanup(func() { a.run("kubectl delete --ignore-not-found -f -", string(text)) })
	}
	a.run("kubectl apply --server-side --field-manager setup -f -", manifests)
}

func (a administrator) grant(args string) { a.apply(a.run("vaultproof setup "+args, "")) }

// grantAsReleased applies the names of earlier releases, in which the objects of the first nightly run had no suffix.
func (a administrator) grantAsReleased(args string) {
	suffixes := regexp.MustCompile(`(vaultproof-(?:nightly|artifacts|exports|settings))-` + firstVault + `\n`)
	a.apply(suffixes.ReplaceAllString(a.run("vaultproof setup "+args, ""), "${1}\n"))
}

func (a administrator) revoke(args string) {
	a.run("vaultproof setup "+args+" --revoke | kubectl delete -f -", "")
}

// may returns a function that asks the API server, whose authorizer follows a change with a short delay.
func (a administrator) may(user, verb, resource, namespace string) func() bool {
	resource, subresource, _ := strings.Cut(resource, "/")
	review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
		User: user,
		ResourceAttributes: &authorizationv1.ResourceAttributes{
			Verb: verb, Resource: resource, Subresource: subresource, Namespace: namespace,
		},
	}}
	return func() bool {
		reviews := harness.Client(a.t).AuthorizationV1().SubjectAccessReviews()
		result, err := reviews.Create(context.WithoutCancel(a.t.Context()), review, metav1.CreateOptions{})
		harness.Must(a.t, err)
		return result.Status.Allowed
	}
}

// nightlyRuns returns the Vault and the UID of the volume of each CronJob.
func (a administrator) nightlyRuns() (runs []string) {
	client := harness.Client(a.t)
	cronJobs, err := client.BatchV1().CronJobs(access.Namespace).List(a.t.Context(), metav1.ListOptions{})
	harness.Must(a.t, err)
	for _, cronJob := range cronJobs.Items {
		pod := cronJob.Spec.JobTemplate.Spec.Template.Spec
		for _, volume := range pod.Volumes {
			if volume.PersistentVolumeClaim != nil {
				runs = append(runs, pod.Containers[0].Args[1]+" "+a.volumeUID(volume.PersistentVolumeClaim.ClaimName))
			}
		}
	}
	return runs
}

func (a administrator) volumeUID(name string) string {
	claim, err := harness.Client(a.t).CoreV1().PersistentVolumeClaims(access.Namespace).Get(a.t.Context(), name, metav1.GetOptions{})
	harness.Must(a.t, err)
	return string(claim.UID)
}

func nightlyOf(namespace string) string {
	return "nightly --registry docker.io --trials 1 -n " + namespace
}

func TestSetupGivesEachVaultItsNightlyRun(t *testing.T) {
	g, a := NewWithT(t), newAdministrator(t)
	a.grantAsReleased(nightlyOf(firstVault))
	volume := a.volumeUID("vaultproof-artifacts")
	first := "-namespace=" + firstVault + " " + volume

	a.grant(nightlyOf(secondVault))
	g.Expect(a.nightlyRuns()).To(ContainElement(first), "the second Vault took over the first one's CronJob")
	second := "-namespace=" + secondVault + " " + a.volumeUID("vaultproof-artifacts-"+secondVault)
	a.grant(nightlyOf(firstVault))
	a.grant(nightlyOf(secondVault))
	g.Expect(a.nightlyRuns()).To(ConsistOf(first, second))

	a.revoke("nightly -n " + firstVault)
	g.Eventually(a.may(account, "create", "pods/exec", firstVault)).Should(BeFalse())
	g.Expect(a.may(account, "delete", "pods", secondVault)()).To(BeTrue())
	g.Expect(a.may(account, "create", "pods", access.Namespace)()).To(BeTrue())
	g.Expect(a.may(account, "patch", "nodes", "")()).To(BeTrue())
	g.Expect(a.nightlyRuns()).To(ConsistOf(second))
	g.Expect(a.volumeUID("vaultproof-artifacts")).To(Equal(volume))

	a.revoke("nightly -n " + secondVault)
	g.Eventually(a.may(account, "list", "nodes", "")).Should(BeFalse())
	g.Eventually(a.may(account, "create", "pods", access.Namespace)).Should(BeFalse())
}

func TestSetupRevokesOneJob(t *testing.T) {
	const alice, bob, in = "alice@vaultproof.test", "bob@vaultproof.test", " -n " + firstVault
	g, a := NewWithT(t), newAdministrator(t)
	a.grantAsReleased(nightlyOf(firstVault))
	a.grant("rollback" + in)
	for _, args := range []string{"rollback --user " + alice, "upgrade --user " + alice, "rollback --user " + bob} {
		a.grant(args + in)
	}
	g.Eventually(a.may(bob, "delete", "persistentvolumeclaims", firstVault)).Should(BeTrue())

	for user, args := range map[string]string{account: "rollback", alice: "rollback --user " + alice} {
		g.Expect(a.may(user, "delete", "persistentvolumeclaims", firstVault)()).To(BeTrue(), user)
		a.revoke(args + in)
		g.Eventually(a.may(user, "delete", "persistentvolumeclaims", firstVault)).Should(BeFalse(), user)
		g.Expect(a.may(user, "create", "pods/exec", firstVault)()).To(BeTrue(), user)
		g.Expect(a.may(user, "list", "nodes", "")()).To(BeTrue(), user)
	}
	g.Expect(a.nightlyRuns()).To(HaveLen(1))

	a.revoke("upgrade --user " + alice + in)
	g.Eventually(a.may(alice, "create", "pods/exec", firstVault)).Should(BeFalse())
	g.Eventually(a.may(alice, "list", "nodes", "")).Should(BeFalse())
	g.Expect(a.may(bob, "delete", "persistentvolumeclaims", firstVault)()).To(BeTrue())

	a.grant("audit --no-secrets --user " + alice + in)
	g.Eventually(a.may(alice, "create", "pods/portforward", firstVault)).Should(BeTrue())
	g.Expect(a.may(alice, "get", "secrets", firstVault)()).To(BeFalse())
	a.revoke("audit --user " + alice + in)
	g.Eventually(a.may(alice, "list", "pods", "")).Should(BeFalse())
}
