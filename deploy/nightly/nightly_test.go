package nightly

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
)

// objects are a directory's rendered objects, by "Kind/namespace/name".
type objects map[string]runtime.Object

// rendered renders a directory of FS.
func rendered(t *testing.T, folder string) objects {
	t.Helper()
	all := objects{}
	for _, o := range deploytest.Render(t, FS, folder) {
		all[o.Kind+"/"+o.Namespace+"/"+o.Name] = o.Object
	}
	return all
}

func job(t *testing.T, all objects) corev1.PodSpec {
	t.Helper()
	found, is := all["CronJob/vaultproof-system/vaultproof-nightly"].(*batchv1.CronJob)
	if !is {
		t.Fatal("there is no CronJob vaultproof-nightly")
	}
	if found.Spec.ConcurrencyPolicy != batchv1.ForbidConcurrent {
		t.Errorf("two runs may overlap: %s", found.Spec.ConcurrencyPolicy)
	}
	if limit := found.Spec.JobTemplate.Spec.BackoffLimit; limit == nil || *limit != 0 {
		t.Error("a run that does not certify is tried again")
	}
	return found.Spec.JobTemplate.Spec.Template.Spec
}

func TestTheRunnerIsRestricted(t *testing.T) {
	all := rendered(t, "base")
	pod := job(t, all)
	if pod.HostNetwork || pod.HostPID || pod.SecurityContext.RunAsNonRoot == nil || !*pod.SecurityContext.RunAsNonRoot || pod.SecurityContext.SeccompProfile == nil {
		t.Errorf("the pod's security context is %+v", pod.SecurityContext)
	}
	for _, c := range pod.Containers {
		s := c.SecurityContext
		if s == nil || !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation || !slices.Contains(s.Capabilities.Drop, "ALL") {
			t.Errorf("container %s has the security context %+v", c.Name, s)
		}
	}
	if pod.TerminationGracePeriodSeconds == nil || *pod.TerminationGracePeriodSeconds < 210 {
		t.Error("a run that is ended has no time to undo its fault and to write its report")
	}
	if _, is := all["PersistentVolumeClaim/vaultproof-system/"+pod.Volumes[0].PersistentVolumeClaim.ClaimName]; !is {
		t.Errorf("the claim %s is not among the objects", pod.Volumes[0].PersistentVolumeClaim.ClaimName)
	}
}

// The runner's anti-affinity matches the labels of the stack's Vault pods.
func TestTheRunnerKeepsAwayFromVault(t *testing.T) {
	affinity := job(t, rendered(t, "base")).Affinity
	if affinity.NodeAffinity == nil || affinity.PodAntiAffinity == nil || len(affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution) != 1 {
		t.Fatalf("its affinity is %+v", affinity)
	}
	away := affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm
	selector, err := metav1.LabelSelectorAsSelector(away.LabelSelector)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range deploytest.Render(t, deploy.FS, "vault/base") {
		vault, is := o.Object.(*appsv1.StatefulSet)
		if is && (!selector.Matches(labels.Set(vault.Spec.Template.Labels)) || !slices.Contains(away.Namespaces, vault.Namespace) || away.TopologyKey != corev1.LabelHostname) {
			t.Errorf("it keeps away from %+v, which Vault's pods in namespace %s are not", away, vault.Namespace)
		}
	}
}

// Nothing else deletes old runs from the volume.
func TestTheVolumeDoesNotFillUp(t *testing.T) {
	args := job(t, rendered(t, "base")).Containers[0].Args
	if !slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "-keep=") && a != "-keep=0" }) {
		t.Errorf("its arguments are %q: all runs are kept", args)
	}
}

// An unbound role, or one bound to another subject, is a mistake.
func TestEveryRoleIsBoundOnlyToTheRunner(t *testing.T) {
	all := rendered(t, "base")
	runner := rbacv1.Subject{Kind: "ServiceAccount", Name: "vaultproof-runner", Namespace: "vaultproof-system"}
	if got := job(t, all).ServiceAccountName; got != runner.Name {
		t.Errorf("the job runs as %s", got)
	}
	roles, bindings := 0, 0
	for name, object := range all {
		switch o := object.(type) {
		case *rbacv1.Role, *rbacv1.ClusterRole:
			roles++
			if _, bound := all[strings.Replace(name, "Role/", "RoleBinding/", 1)]; !bound {
				t.Errorf("%s is not bound", name)
			}
		case *rbacv1.RoleBinding:
			bindings++
			if !slices.Equal(o.Subjects, []rbacv1.Subject{runner}) {
				t.Errorf("%s gives to %v", name, o.Subjects)
			}
		case *rbacv1.ClusterRoleBinding:
			bindings++
			if !slices.Equal(o.Subjects, []rbacv1.Subject{runner}) {
				t.Errorf("%s gives to %v", name, o.Subjects)
			}
		}
	}
	if roles == 0 || roles != bindings {
		t.Errorf("%d roles and %d bindings", roles, bindings)
	}
	for c := range grants(all) {
		if strings.Contains(string(c), "*") && !strings.HasSuffix(string(c), " *") {
			t.Errorf("%q is a wildcard", c)
		}
	}
}

func TestOverlayBaseline(t *testing.T) {
	pod := job(t, rendered(t, "overlays/baseline"))
	c := pod.Containers[0]
	if !slices.Contains(c.Args, "-baseline=/baseline/report.json") || !slices.Contains(c.Args, "-profile=cluster") {
		t.Errorf("the arguments are %v", c.Args)
	}
	mounted := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "baseline" && m.MountPath == "/baseline" })
	given := slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "baseline" && v.ConfigMap != nil })
	if !mounted || !given {
		t.Errorf("the baseline is mounted: %v, given: %v", mounted, given)
	}
}

// withValues renders a user's kustomization with a custom values.env.
func withValues(t *testing.T, kustomization, values string) objects {
	t.Helper()
	tree := fstest.MapFS{"mine/kustomization.yaml": {Data: []byte(kustomization)}}
	err := fs.WalkDir(FS, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(FS, name)
		tree[name] = &fstest.MapFile{Data: text}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if values != "" {
		tree["components/values/values.env"].Data = []byte(values)
	}
	all := objects{}
	for _, o := range deploytest.Render(t, tree, "mine") {
		all[o.Kind+"/"+o.Namespace+"/"+o.Name] = o.Object
	}
	return all
}

func cronJob(t *testing.T, all objects) *batchv1.CronJob {
	t.Helper()
	job(t, all)
	return all["CronJob/vaultproof-system/vaultproof-nightly"].(*batchv1.CronJob)
}

// imagesOf returns the images configured for the runner and its pods.
func imagesOf(t *testing.T, all objects) []string {
	t.Helper()
	c := job(t, all).Containers[0]
	found := []string{c.Image}
	for _, arg := range c.Args {
		if name, value, _ := strings.Cut(arg, "="); name == "-prober-image" || name == "-registry" {
			for _, e := range c.Env { // as the kubelet does it
				value = strings.ReplaceAll(value, "$("+e.Name+")", e.Value)
			}
			found = append(found, value)
		}
	}
	return found
}

func TestValues(t *testing.T) {
	// The top-level domain .invalid is reserved, so no image is pulled until the user sets a registry.
	const unset = "set-your-registry.invalid"
	released := []string{unset + "/vaultproof/suites:v0.13.0", unset + "/vaultproof/prober:v0.13.0", unset}
	for _, folder := range []string{"base", "overlays/values"} {
		all := rendered(t, folder)
		if got := imagesOf(t, all); !slices.Equal(got, released) {
			t.Errorf("%s takes the images %q, want %q", folder, got, released)
		}
		if got := cronJob(t, all).Spec; got.Schedule != "30 1 * * *" || *got.TimeZone != "Etc/UTC" {
			t.Errorf("%s runs at %s %s", folder, got.Schedule, *got.TimeZone)
		}
	}
	const mine = "resources: [../overlays/baseline]\ncomponents: [../components/values]\n"
	all := withValues(t, mine, "REGISTRY=r.example:5000/p/r\nSCHEDULE=0 22 * * 6\nTIME_ZONE=Europe/Berlin\n")
	if got := imagesOf(t, all); !slices.Equal(got, []string{"r.example:5000/p/r/vaultproof/suites:v0.13.0", "r.example:5000/p/r/vaultproof/prober:v0.13.0", "r.example:5000/p/r"}) {
		t.Errorf("the images are %q", got)
	}
	if got := cronJob(t, all).Spec; got.Schedule != "0 22 * * 6" || *got.TimeZone != "Europe/Berlin" {
		t.Errorf("it runs at %s %s", got.Schedule, *got.TimeZone)
	}
	if !slices.Contains(job(t, all).Containers[0].Args, "-baseline=/baseline/report.json") {
		t.Error("the values took the baseline away")
	}
	for name := range all {
		if strings.Contains(name, "values") {
			t.Errorf("%s is applied, but is only an input for kustomize", name)
		}
	}
}

// exportsOf returns the runner's export flags, expanded as by the kubelet if the optional Secret does not exist.
func exportsOf(t *testing.T, all objects) []string {
	t.Helper()
	c := job(t, all).Containers[0]
	if len(c.EnvFrom) != 2 || !*c.EnvFrom[1].SecretRef.Optional {
		t.Fatalf("the variables come from %+v, want a ConfigMap and then an optional Secret", c.EnvFrom)
	}
	settings, found := all["ConfigMap/vaultproof-system/"+c.EnvFrom[0].ConfigMapRef.Name].(*corev1.ConfigMap)
	if !found {
		t.Fatalf("ConfigMap %s is not among the objects", c.EnvFrom[0].ConfigMapRef.Name)
	}
	var flags []string
	for _, arg := range c.Args {
		name, _, _ := strings.Cut(arg, "=")
		if !slices.Contains([]string{"-cluster-name", "-pushgateway", "-webhook"}, name) {
			continue
		}
		for key, value := range settings.Data {
			arg = strings.ReplaceAll(arg, "$("+key+")", value)
		}
		flags = append(flags, arg)
	}
	return flags
}

func TestExports(t *testing.T) {
	const overlay, released = "resources: [../overlays/values]\n", "REGISTRY=r.example\nSCHEDULE=0 22 * * 6\nTIME_ZONE=Etc/UTC\n"
	none := []string{"-cluster-name=", "-pushgateway=", "-webhook="}
	for name, c := range map[string]struct {
		all  objects
		want []string
	}{
		"the base":                     {rendered(t, "base"), none},
		"the default values":           {rendered(t, "overlays/values"), none},
		"values of an earlier release": {withValues(t, overlay, released), none},
		"all exports": {
			withValues(t, overlay, released+"CLUSTER_NAME=staging\nPUSHGATEWAY=http://push.example:9091\nWEBHOOK=https://hook.example/?a=b\n"),
			[]string{"-cluster-name=staging", "-pushgateway=http://push.example:9091", "-webhook=https://hook.example/?a=b"},
		},
	} {
		got := exportsOf(t, c.all)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the flags are %q, want %q", name, got, c.want)
		}
	}
}

// A gate keeps the registry, schedule and profile of the nightly run.
func TestCommentedComponents(t *testing.T) {
	text, err := fs.ReadFile(FS, "overlays/values/kustomization.yaml")
	if err != nil {
		t.Fatal(err)
	}
	mine := strings.NewReplacer("# - ", "- ", "../../", "../").Replace(string(text))
	all := withValues(t, mine, "REGISTRY=r.example\nSCHEDULE=0 22 * * 6\nTIME_ZONE=Europe/Berlin\n")
	args := job(t, all).Containers[0].Args
	if !slices.Contains(args, "-baseline=/baseline/report.json") || !slices.Contains(args, "-profile=cluster-unprivileged") {
		t.Errorf("the arguments are %q", args)
	}
	if got := cronJob(t, all).Spec.Schedule; got != "0 22 * * 6" || !slices.Contains(imagesOf(t, all), "r.example/vaultproof/suites:v0.13.0") {
		t.Errorf("it runs at %s, with %q", got, imagesOf(t, all))
	}
}

// The manifests must not refer to a namespace that does not exist.
func TestWithoutChaosMesh(t *testing.T) {
	all := withValues(t, "resources: [../base]\ncomponents: [../components/without-chaos-mesh]\n", "")
	for name := range all {
		if strings.Contains(name, "chaos-mesh") {
			t.Errorf("%s cannot be applied", name)
		}
	}
	if args := job(t, all).Containers[0].Args; !slices.Contains(args, "-profile=cluster-unprivileged") || slices.Contains(args, "-profile=cluster") {
		t.Errorf("the arguments are %q", args)
	}
	if lost := len(rendered(t, "base")) - len(all); lost != 2 {
		t.Errorf("%d objects are left out, want a Role and its binding", lost)
	}
}

// Module gke schedules node replacement outside this window.
func TestARunIsOverInSixHours(t *testing.T) {
	c := cronJob(t, rendered(t, "base"))
	run := c.Spec.JobTemplate.Spec
	longest := *c.Spec.StartingDeadlineSeconds + *run.ActiveDeadlineSeconds + *run.Template.Spec.TerminationGracePeriodSeconds
	if longest > 6*3600 {
		t.Errorf("it may end %d s after its time", longest)
	}
}

// The example pipelines must parse.
func TestPipelinesAreYAML(t *testing.T) {
	entries, err := fs.ReadDir(FS, "pipelines")
	if err != nil || len(entries) != 5 {
		t.Fatalf("%d pipelines (%v), want 5", len(entries), err)
	}
	for _, e := range entries {
		text, err := fs.ReadFile(FS, path.Join("pipelines", e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		var pipeline map[string]any
		if err := yaml.UnmarshalStrict(text, &pipeline); err != nil {
			t.Errorf("%s: %v", e.Name(), err)
			continue
		}
		for _, wrong := range pipelineDefects(pipeline, string(text)) {
			t.Errorf("%s: %s", e.Name(), wrong)
		}
	}
}

// pipelineDefects lists the defects of an example pipeline.
func pipelineDefects(pipeline map[string]any, text string) []string {
	var found []string
	jobs, github := pipeline["jobs"].(map[string]any)
	for name, one := range jobs {
		job, _ := one.(map[string]any)
		steps, _ := job["steps"].([]any)
		if job["runs-on"] == nil || len(steps) == 0 {
			found = append(found, "job "+name+" has no runner or no steps")
		}
		for _, s := range steps {
			step, _ := s.(map[string]any)
			if (step["uses"] == nil) == (step["run"] == nil) {
				found = append(found, "job "+name+" has a step that neither runs nor uses something")
			}
			action, _ := step["uses"].(string)
			with, _ := step["with"].(map[string]any)
			if strings.HasPrefix(action, "actions/upload-artifact@") && with["path"] != "artifacts/" {
				found = append(found, "job "+name+" uploads more than reports, which hold no secret")
			}
		}
	}
	if !github {
		for name, one := range pipeline {
			job, is := one.(map[string]any)
			if is && job["stage"] != nil && job["script"] == nil {
				found = append(found, "job "+name+" has no script")
			}
		}
	}
	if strings.Contains(text, "-kubeconfig") && !strings.Contains(text, "vaultproof recover") {
		found = append(found, "a run that is cancelled leaves its fault in a cluster that stays")
	}
	if !strings.Contains(text, "-baseline") {
		found = append(found, "it compares with no baseline")
	}
	if always := strings.Contains(text, "if: always()") || strings.Contains(text, "when: always"); !always {
		found = append(found, "a run that failed leaves no report")
	}
	return found
}

func TestInvalidPipelinesAreDetected(t *testing.T) {
	for name, text := range map[string]string{
		"no steps":  "jobs: {certify: {runs-on: x}}\n# -baseline if: always()",
		"no runner": "jobs: {certify: {steps: [{run: x}]}}\n# -baseline if: always()",
		"odd step":  "jobs: {certify: {runs-on: x, steps: [{name: x}]}}\n# -baseline if: always()",
		"no script": "gate: {stage: prove}\n# -baseline when: always",
		"no gate":   "gate: {stage: prove, script: [x]}\n# when: always",
		"secrets":   "jobs: {certify: {runs-on: x, steps: [{uses: actions/upload-artifact@v4, with: {path: .}}]}}\n# -baseline if: always()",
		"fault":     "gate: {stage: prove, script: [x -baseline y -kubeconfig z]}\n# when: always",
		"no report": "gate: {stage: prove, script: [x -baseline y]}",
	} {
		var pipeline map[string]any
		if err := yaml.UnmarshalStrict([]byte(text), &pipeline); err != nil {
			t.Fatal(err)
		}
		if found := pipelineDefects(pipeline, text); len(found) != 1 {
			t.Errorf("%s: %q, want one complaint", name, found)
		}
	}
}
