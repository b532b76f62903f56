package cli

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func printSetup(t *testing.T, args ...string) (string, kube.Objects) {
	t.Helper()
	text, _, err := execute(t, append([]string{"setup"}, args...)...)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	objects, err := kube.Decode([]byte(text))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return text, objects
}

func TestSetupKeepsTheBindingsOfOtherSubjects(t *testing.T) {
	const user, namespace = "oidc: a'b #c", "123" // YAML must not interpret either
	g := NewWithT(t)
	for _, job := range []string{"audit", "failover", "gate", "upgrade", "rollback"} {
		_, ofAccount := printSetup(t, job, "-n", namespace)
		_, ofBob := printSetup(t, job, "-n", namespace, "--user", "bob")
		_, objects := printSetup(t, job, "-n", namespace, "--user", user)
		var namespaces []string
		for _, object := range objects {
			if !strings.HasSuffix(object.GetKind(), "RoleBinding") {
				continue
			}
			namespaces = append(namespaces, object.GetNamespace())
			g.Expect(object.Object["subjects"]).To(ConsistOf(HaveKeyWithValue("name", user)))
			g.Expect(ofAccount.Find(object.GetKind(), object.GetName())).To(BeNil())
			g.Expect(ofBob.Find(object.GetKind(), object.GetName())).To(BeNil())
		}
		g.Expect(namespaces).To(ContainElement(namespace), job)
		g.Expect(namespaces).NotTo(ContainElement("vault"), job)
	}
}

func TestSetupConfiguresTheCronJob(t *testing.T) {
	g := NewWithT(t)
	withoutCluster(t)
	text, _ := printSetup(t, strings.Fields("nightly -n keys --registry r.example/a --trials 2 --cluster-name eu --chaos-mesh")...)
	for _, want := range []string{
		"-namespace=keys", "image: r.example/a/vaultproof/suites:", "-trials=2", `CLUSTER_NAME: "eu"`, "vaultproof-chaos-mesh",
	} {
		g.Expect(text).To(ContainSubstring(want))
	}
	g.Expect(text).NotTo(MatchRegexp(`\.invalid|(namespace:|namespaces:\s+-) vault\n`))
}

// withoutCluster hides the developer's kubeconfig and the service account of a pod.
func withoutCluster(t *testing.T) {
	t.Setenv("KUBECONFIG", writeFile(t, t.TempDir(), "kubeconfig", "apiVersion: v1\nkind: Config\n"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
}

func TestSetupNamesEachNightlyRunAfterItsNamespace(t *testing.T) {
	g := NewWithT(t)
	withoutCluster(t)
	for _, namespace := range []string{"keys", "vault"} {
		stdout, stderr, err := execute(t, "setup", "nightly", "-n", namespace, "--registry", "r.example")
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(stdout).To(ContainSubstring("\n  name: vaultproof-nightly-" + namespace + "\n"))
		g.Expect(stdout).NotTo(ContainSubstring("\n  name: vaultproof-nightly\n"))
		g.Expect(stderr).To(ContainSubstring("cannot read the cluster"))
	}
}

func TestSetupSchedulesAFailoverTestByDefault(t *testing.T) {
	withoutCluster(t)
	unnamed, _ := printSetup(t, "nightly", "-n", "a", "--registry", "r.example")
	named, _ := printSetup(t, "nightly", "failover", "-n", "a", "--registry", "r.example")
	NewWithT(t).Expect(named).To(Equal(unnamed))
}

func TestTheDrillAcceptsTheArgumentsOfItsCronJob(t *testing.T) {
	g := NewWithT(t)
	withoutCluster(t)
	_, objects := printSetup(t, strings.Fields("nightly drill s3://backups -n a --registry r.example --allow-seal-access")...)
	var cronJob batchv1.CronJob
	g.Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(objects.Find("CronJob", "vaultproof-drill-a").Object, &cronJob)).To(Succeed())
	line := strings.Join(cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args, " ")

	dir := t.TempDir()
	writeFile(t, dir, "target.yaml", "{}")
	writeFile(t, dir, "accepted.yaml", "[]")
	line = strings.NewReplacer(
		"/settings", dir, "/artifacts", t.TempDir(), "/keys", "testdata/migrate/init.txt",
		"$(REGISTRY)", "r.example", "$(CLUSTER_NAME)", "", "$(PUSHGATEWAY)", "", "$(WEBHOOK)", "",
	).Replace(line)
	stdout, _, err := execute(t, strings.Fields(line)...)
	g.Expect(ExitCode(err)).To(Equal(exitInfrastructure), "%v", err)
	g.Expect(stdout).To(ContainSubstring("/dev/null"), "outside a pod, only the cluster is missing")
}

func TestSetupRefusesBadInput(t *testing.T) {
	withoutCluster(t)
	for args, want := range map[string]string{
		"other --policy":           `unknown job "other"`,
		"audit":                    "--namespace",
		"audit -n a/b":             "namespace",
		"audit -n a --user=":       "--user is empty",
		"gate -n a --chaos-mesh":   "--chaos-mesh does not apply",
		"failover -n a --trials 1": "--trials does not apply",
		"nightly -n a":             "--registry is required",
		"nightly -n a --user bob":  "--user does not apply",

		"":                                        "exactly one job",
		"audit drill":                             "exactly one job",
		"nightly gate -n a":                       `unknown job "nightly gate"`,
		"nightly audit -n a --trials 1":           "--trials does not apply",
		"nightly -n a --allow-seal-access":        "--allow-seal-access does not apply",
		"nightly drill --policy":                  "needs no policy",
		"nightly drill a.snap -n a":               "s3://BUCKET/PREFIX",
		"nightly drill s3://id:secret@b -n a":     "without credentials",
		"nightly drill -n a --registry r.example": "no hardened stack was found",

		"gate -n a --no-secrets":                        "--no-secrets does not apply",
		"gate --policy --revoke":                        "vault policy delete",
		"gate -n a --revoke":                            "cannot read the cluster",
		"nightly -n a --registry r.example --context x": "cannot read the cluster",
		"nightly -n a --registry https://r.example":     "registry",
	} {
		stdout, _, err := execute(t, strings.Fields("setup "+args)...)
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring(want)), args)
		NewWithT(t).Expect(stdout).To(BeEmpty(), args)
	}
}
