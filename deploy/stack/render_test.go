package stack

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

func testOptions() Options {
	opts, err := Options{Custody: Custody{
		Endpoint: "10.9.8.7:443", Project: "test-project", Audience: "https://custody.test", CAPEM: []byte("custody CA"),
	}}.withDefaults()
	if err != nil {
		panic(err)
	}
	return opts
}

func testFacts(t *testing.T) facts {
	t.Helper()
	made, err := plan{namespace: "vault", host: DefaultHost, now: time.Now()}.certificates(issuer.Keypair{}, issuer.Keypair{})
	if err != nil {
		t.Fatal(err)
	}
	return facts{
		apiServer: []netip.AddrPort{netip.MustParseAddrPort("10.96.0.1:443"), netip.MustParseAddrPort("172.18.0.2:6443")},
		custody:   []address{{"10.9.8.7/32", 443}},
		tls:       made,
	}
}

func rendered(t *testing.T) kube.Objects {
	t.Helper()
	objects, err := render(testOptions(), testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// typed decodes object into its Go type; a field that the type does not have is an error.
func typed[T runtime.Object](t *testing.T, objects kube.Objects, kind, name string, into T) T {
	t.Helper()
	object := objects.Find(kind, name)
	if object == nil {
		t.Fatalf("there is no %s %s", kind, name)
	}
	if err := strict(object, into); err != nil {
		t.Fatal(err)
	}
	return into
}

func strict(object *unstructured.Unstructured, into runtime.Object) error {
	if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(object.Object, into, true); err != nil {
		return fmt.Errorf("%s: %w", kube.String(object), err)
	}
	return nil
}

func TestEveryObjectIsValid(t *testing.T) {
	for _, object := range rendered(t) {
		into, err := scheme.Scheme.New(object.GroupVersionKind())
		if err != nil {
			t.Errorf("%s: %v", kube.String(object), err)
			continue
		}
		if err := strict(object, into); err != nil {
			t.Error(err)
		}
		if !kube.Managed(object) {
			t.Errorf("%s lacks the managed-by label", kube.String(object))
		}
		if ns := object.GetNamespace(); ns != "vault" && object.GetKind() != "Namespace" && object.GetKind() != "PriorityClass" {
			t.Errorf("%s is in namespace %q", kube.String(object), ns)
		}
	}
	broken := rendered(t).Find("StatefulSet", "vault")
	_ = unstructured.SetNestedField(broken.Object, true, "spec", "template", "spec", "readOnly")
	if err := strict(broken, &appsv1.StatefulSet{}); err == nil {
		t.Error("a field that does not exist was accepted")
	}
}

func TestNamespaceFollowsTheOptions(t *testing.T) {
	opts := testOptions()
	opts.Namespace = "keys"
	objects, err := render(opts, testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	if objects.Find("Namespace", "keys") == nil || objects.Find("Namespace", "vault") != nil {
		t.Error("the Namespace object was not renamed")
	}
	binding := typed(t, objects, "RoleBinding", "vault-service-registration", &rbacv1.RoleBinding{})
	if binding.Namespace != "keys" || binding.Subjects[0].Namespace != "keys" {
		t.Errorf("the role binding is for %s in %s", binding.Subjects[0].Namespace, binding.Namespace)
	}
}

// unrestricted returns an error if a pod violates Pod Security "restricted" or has a writable root filesystem.
func unrestricted(pod corev1.PodSpec) error {
	var problems []error
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	if s := pod.SecurityContext; s == nil || s.RunAsNonRoot == nil || !*s.RunAsNonRoot || s.RunAsUser == nil || *s.RunAsUser == 0 ||
		s.SeccompProfile == nil || s.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		addProblem("the pod's security context is %+v", s)
	}
	if pod.HostNetwork || pod.HostPID || pod.HostIPC || pod.ShareProcessNamespace != nil && *pod.ShareProcessNamespace {
		addProblem("the pod shares a namespace")
	}
	if pod.AutomountServiceAccountToken == nil || *pod.AutomountServiceAccountToken {
		addProblem("a token is mounted without being asked for")
	}
	for _, c := range append(slices.Clone(pod.InitContainers), pod.Containers...) {
		s := c.SecurityContext
		if s == nil || s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation || s.Privileged != nil ||
			s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem || s.RunAsNonRoot == nil || !*s.RunAsNonRoot ||
			s.Capabilities == nil || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) || len(s.Capabilities.Add) > 0 {
			addProblem("the security context of container %s is %+v", c.Name, s)
		}
		policy := corev1.PullIfNotPresent
		if strings.HasPrefix(c.Image, sidecarImage+":") {
			policy = corev1.PullNever // no public registry has this image
		}
		if c.ImagePullPolicy != policy || c.Resources.Requests.Cpu().IsZero() || c.Resources.Requests.Memory().IsZero() || !c.Resources.Limits.Cpu().IsZero() {
			addProblem("container %s: pull policy %s, resources %+v", c.Name, c.ImagePullPolicy, c.Resources)
		}
	}
	for _, v := range pod.Volumes {
		if v.HostPath != nil {
			addProblem("volume %s is of the host", v.Name)
		}
	}
	return errors.Join(problems...)
}

func TestPodIsRestricted(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	if err := unrestricted(pod); err != nil {
		t.Error(err)
	}
	for name, breakIt := range map[string]func(*corev1.PodSpec){
		"root":          func(p *corev1.PodSpec) { p.SecurityContext.RunAsUser = new(int64(0)) },
		"writable root": func(p *corev1.PodSpec) { p.Containers[1].SecurityContext.ReadOnlyRootFilesystem = new(false) },
		"capability": func(p *corev1.PodSpec) {
			p.Containers[0].SecurityContext.Capabilities.Add = []corev1.Capability{"IPC_LOCK"}
		},
		"host network":    func(p *corev1.PodSpec) { p.HostNetwork = true },
		"token":           func(p *corev1.PodSpec) { p.AutomountServiceAccountToken = nil },
		"no context":      func(p *corev1.PodSpec) { p.Containers[1].SecurityContext = nil },
		"host path":       func(p *corev1.PodSpec) { p.Volumes[0].HostPath = &corev1.HostPathVolumeSource{} },
		"unknown profile": func(p *corev1.PodSpec) { p.SecurityContext.SeccompProfile = nil },
	} {
		broken := pod.DeepCopy()
		breakIt(broken)
		if unrestricted(*broken) == nil {
			t.Errorf("%s was not detected", name)
		}
	}
}

func TestTokensAreOnlyWhereUsed(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	audiences := map[string]string{}
	for _, v := range pod.Volumes {
		if v.Projected == nil {
			continue
		}
		for _, source := range v.Projected.Sources {
			if source.ServiceAccountToken != nil {
				audiences[v.Name] = source.ServiceAccountToken.Audience
			}
		}
	}
	if len(audiences) != 2 || audiences["custody-token"] != "https://custody.test" || audiences["kube-api-access"] != "" {
		t.Errorf("audiences are %v", audiences)
	}
	mounts := map[string][]string{}
	for _, c := range pod.Containers {
		for _, m := range c.VolumeMounts {
			if _, isToken := audiences[m.Name]; isToken {
				mounts[c.Name] = append(mounts[c.Name], m.MountPath)
			}
		}
	}
	// Vault has no credential but its certificate: the sidecar registers it.
	slices.Sort(mounts["bootstrap"])
	if len(mounts["vault"]) != 0 ||
		!slices.Equal(mounts["bootstrap"], []string{"/var/run/secrets/custody", "/var/run/secrets/kubernetes.io/serviceaccount"}) {
		t.Errorf("token mounts are %v", mounts)
	}
	if mode := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" })].Secret.DefaultMode; mode == nil || *mode != 0o440 {
		t.Errorf("the private key has mode %v", mode)
	}
}

// Vault's service registration must find the sidecar's certificate, and no other container may see the key.
func TestRegistrarVolumes(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Spec
	mounted := func(container, path string) (m corev1.VolumeMount) {
		for _, c := range pod.Containers {
			if i := slices.IndexFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == path }); c.Name == container && i >= 0 {
				m = c.VolumeMounts[i]
			}
		}
		return m
	}
	env := map[string]string{}
	for _, e := range pod.Containers[slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "bootstrap" })].Env {
		env[e.Name] = e.Value
	}
	read := mounted("vault", "/var/run/secrets/kubernetes.io/serviceaccount")
	written := mounted("bootstrap", env["REGISTRAR_ACCESS"])
	if read.Name == "" || read.Name != written.Name || !read.ReadOnly || written.ReadOnly {
		t.Errorf("Vault reads %+v, the sidecar writes %+v; want one volume", read, written)
	}
	if env["REGISTRAR_PAIR"] != env["REGISTRAR_ACCESS"]+"/registrar.pem" {
		t.Errorf("the supervisor cannot find the registrar's key in %s", env["REGISTRAR_PAIR"])
	}
	private := mounted("bootstrap", path.Dir(env["LAST_GOOD_DIR"]))
	for _, v := range pod.Volumes {
		if (v.Name == read.Name || v.Name == private.Name) && (v.EmptyDir == nil || v.EmptyDir.Medium != corev1.StorageMediumMemory) {
			t.Errorf("volume %s is %+v; want one in memory", v.Name, v.VolumeSource)
		}
	}
	for _, c := range pod.Containers {
		if c.Name != "bootstrap" && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == private.Name }) || private.Name == "" {
			t.Errorf("container %s can read the copies of the sidecar's tokens, or they have no volume: %+v", c.Name, private)
		}
	}
}

// The drill's pod is as hardened as Vault's, has less access, and does not match the servers' selector.
func TestRestoreDrill(t *testing.T) {
	objects := rendered(t)
	job := typed(t, objects, "CronJob", drillName, &batchv1.CronJob{})
	set := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{})
	template := job.Spec.JobTemplate.Spec.Template
	pod := template.Spec
	if err := unrestricted(pod); err != nil {
		t.Error(err)
	}
	for _, v := range pod.Volumes {
		if v.Projected != nil && (len(v.Projected.Sources) != 1 || v.Projected.Sources[0].ServiceAccountToken.Audience != "https://custody.test") {
			t.Errorf("volume %s is %+v, want only a key store token", v.Name, v.Projected.Sources)
		}
	}
	if labels.SelectorFromSet(set.Spec.Selector.MatchLabels).Matches(labels.Set(template.Labels)) {
		t.Errorf("the labels %v match a Vault server", template.Labels)
	}
	if pod.Containers[0].Image != set.Spec.Template.Spec.Containers[0].Image || pod.InitContainers[0].Image != set.Spec.Template.Spec.Containers[1].Image {
		t.Errorf("images %s and %s are not those of the servers: snapshots are of their version", pod.Containers[0].Image, pod.InitContainers[0].Image)
	}
	if !maps.Equal(pod.NodeSelector, set.Spec.Template.Spec.NodeSelector) {
		t.Errorf("it runs on nodes %v, want Vault's", pod.NodeSelector)
	}
	var open []string
	for _, object := range objects {
		if object.GetKind() != "NetworkPolicy" {
			continue
		}
		policy := typed(t, objects, "NetworkPolicy", object.GetName(), &networkingv1.NetworkPolicy{})
		selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		if err != nil {
			t.Fatal(err)
		}
		if !selector.Matches(labels.Set(set.Spec.Template.Labels)) {
			t.Errorf("%s does not select the servers", policy.Name)
		}
		if selector.Matches(labels.Set(template.Labels)) {
			open = append(open, policy.Name)
		}
	}
	slices.Sort(open)
	if !slices.Equal(open, []string{"default-deny", "vault-custody", "vault-dns"}) {
		t.Errorf("policies %v select its pods, want only default deny, the key store and DNS", open)
	}
	if job.Spec.Suspend == nil || !*job.Spec.Suspend {
		t.Error("it runs where no snapshots are taken")
	}
	opts := testOptions()
	opts.Snapshots = "gs://backups/vault"
	taking, err := render(opts, testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	if job := typed(t, taking, "CronJob", drillName, &batchv1.CronJob{}); job.Spec.Suspend == nil || *job.Spec.Suspend {
		t.Error("it does not run where snapshots are taken")
	}
}

func TestPlacement(t *testing.T) {
	objects := rendered(t)
	set := typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{})
	pod := set.Spec.Template.Spec
	if *set.Spec.Replicas != Pods || set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement || set.Spec.ServiceName != headlessService {
		t.Errorf("replicas %d, policy %s, service %s", *set.Spec.Replicas, set.Spec.PodManagementPolicy, set.Spec.ServiceName)
	}
	if class := set.Spec.VolumeClaimTemplates[0].Spec.StorageClassName; class == nil || *class != "standard" {
		t.Errorf("storage class of the kind overlay is %v", class)
	}
	anti := pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if len(anti) != 1 || anti[0].TopologyKey != corev1.LabelHostname {
		t.Errorf("anti-affinity is %+v", anti)
	}
	spread := pod.TopologySpreadConstraints
	if len(spread) != 1 || spread[0].TopologyKey != zoneLabel || spread[0].WhenUnsatisfiable != corev1.DoNotSchedule {
		t.Errorf("topology spread is %+v", spread)
	}
	for _, labels := range []map[string]string{anti[0].LabelSelector.MatchLabels, spread[0].LabelSelector.MatchLabels, set.Spec.Selector.MatchLabels} {
		for key, value := range labels {
			if set.Spec.Template.Labels[key] != value {
				t.Errorf("selector %s=%s does not match the pods", key, value)
			}
		}
	}
	budget := typed(t, objects, "PodDisruptionBudget", "vault", &policyv1.PodDisruptionBudget{})
	if budget.Spec.MaxUnavailable.IntValue() != 1 || *budget.Spec.UnhealthyPodEvictionPolicy != policyv1.AlwaysAllow {
		t.Errorf("disruption budget is %+v", budget.Spec)
	}
}

func TestOnlyTheHeadlessServicePublishesNotReady(t *testing.T) {
	for _, object := range rendered(t) {
		if object.GetKind() != "Service" {
			continue
		}
		var service corev1.Service
		if err := strict(object, &service); err != nil {
			t.Fatal(err)
		}
		headless := service.Spec.ClusterIP == corev1.ClusterIPNone
		if headless != service.Spec.PublishNotReadyAddresses || headless != (service.Name == headlessService) {
			t.Errorf("Service %s: headless %v, publishes not ready %v", service.Name, headless, service.Spec.PublishNotReadyAddresses)
		}
		if (service.Spec.Selector["vault-active"] == "true") == headless {
			t.Errorf("Service %s selects %v", service.Name, service.Spec.Selector)
		}
	}
}

// The kubelet does not verify certificates, so the sidecar must. A brief failure must not remove the pod from the
// Services.
func TestReadinessIsVerified(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	for _, c := range pod.Containers {
		if c.ReadinessProbe == nil {
			t.Fatalf("container %s has no readiness probe", c.Name)
		}
		if c.Name != "bootstrap" {
			continue
		}
		probe := c.ReadinessProbe
		if probe.HTTPGet == nil || probe.HTTPGet.Path != "/readyz" || probe.HTTPGet.Scheme != corev1.URISchemeHTTPS {
			t.Errorf("the sidecar's readiness is %+v", probe.ProbeHandler)
		}
		if probe.PeriodSeconds*probe.FailureThreshold < 10 || probe.TimeoutSeconds < 2 {
			t.Errorf("%d failures at %d s take a pod out, each after %d s; want 10 s at least of more than the sidecar's own time limit", probe.FailureThreshold, probe.PeriodSeconds, probe.TimeoutSeconds)
		}
	}
}

// Vault does not respond while a restore is loading. The probe uses /status because older sidecars serve it too; any
// other path would keep their Vault from becoming ready.
func TestProbesDoNotKillALoadingVault(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	at := func(name string) corev1.Container {
		return pod.Containers[slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == name })]
	}
	vault, sidecar := at("vault"), at("bootstrap")
	start := vault.StartupProbe
	if start == nil || start.HTTPGet == nil || start.HTTPGet.Path != "/status?started" || start.HTTPGet.Scheme != corev1.URISchemeHTTPS || start.HTTPGet.Port.IntVal != sidecar.Ports[0].ContainerPort {
		t.Fatalf("Vault's startup probe is %+v, want one that queries the sidecar, which tracks restores", start)
	}
	if killAfter := time.Duration(start.PeriodSeconds) * time.Duration(start.FailureThreshold) * time.Second; killAfter < 365*day {
		t.Errorf("an empty Vault is killed after %s, when a snapshot may still be loading", killAfter)
	}
	live := vault.LivenessProbe
	if live.HTTPGet.Path != "/v1/sys/init" {
		t.Errorf("the liveness probe requests %s, want a path that a loading leader serves", live.HTTPGet.Path)
	}
	if killAfter := time.Duration(live.PeriodSeconds) * time.Duration(live.FailureThreshold) * time.Second; killAfter < 3*time.Minute {
		t.Errorf("an unresponsive Vault is killed after %s, want at least 3m", killAfter)
	}
}

func TestRulesNameTheirPods(t *testing.T) {
	role := typed(t, rendered(t), "Role", "vault-service-registration", &rbacv1.Role{})
	var got []string
	for _, rule := range role.Rules {
		got = append(got, strings.Join(slices.Concat(rule.Verbs, rule.Resources, rule.ResourceNames), " "))
	}
	want := []string{
		"get patch delete pods vault-0 vault-1 vault-2", "get persistentvolumeclaims data-vault-0 data-vault-1 data-vault-2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the rules are %q, want %q", got, want)
	}
}

func TestNetworkPolicies(t *testing.T) {
	objects := rendered(t)
	deny := typed(t, objects, "NetworkPolicy", "default-deny", &networkingv1.NetworkPolicy{})
	if len(deny.Spec.PodSelector.MatchLabels) != 0 || len(deny.Spec.PolicyTypes) != 2 || deny.Spec.Ingress != nil || deny.Spec.Egress != nil {
		t.Errorf("default-deny is %+v", deny.Spec)
	}
	api := typed(t, objects, "NetworkPolicy", "vault-api-server", &networkingv1.NetworkPolicy{})
	if len(api.Spec.Egress) != 2 || api.Spec.Egress[1].To[0].IPBlock.CIDR != "172.18.0.0/16" || api.Spec.Egress[1].Ports[0].Port.IntValue() != 6443 {
		t.Errorf("vault-api-server is %+v", api.Spec.Egress)
	}
	for _, object := range objects {
		if object.GetKind() != "NetworkPolicy" {
			continue
		}
		text, err := kube.Objects{object}.YAML()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "192.0.2.") || strings.Contains(string(text), "0.0.0.0/0") {
			t.Errorf("%s still has a placeholder, or opens everything", kube.String(object))
		}
		if strings.Contains(string(text), "8210") != (object.GetName() == "vault-metrics" || object.GetName() == "vault-peers") {
			t.Errorf("%s: only scrapers and peers should reach the sidecar's port", kube.String(object))
		}
	}
	f := testFacts(t)
	f.custody = nil
	if _, err := render(testOptions(), f); err == nil || !strings.Contains(err.Error(), "vault-custody would allow no traffic") {
		t.Errorf("got %v, want an error about the missing address", err)
	}
}

func TestCertificateIsForEveryJoinedName(t *testing.T) {
	f := testFacts(t)
	names := []string{"vault-0.vault-internal", "vault-2.vault-internal.vault.svc.cluster.local", "vault-active.vault.svc", "127.0.0.1"}
	if err := issuer.Verify(f.tls.server, names, time.Now()); err != nil {
		t.Error(err)
	}
}

func TestChecksumFollowsTheConfiguration(t *testing.T) {
	sum := func(opts Options) string {
		objects, err := render(opts, testFacts(t))
		if err != nil {
			t.Fatal(err)
		}
		return typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Annotations[checksumAnnotation]
	}
	same, moved := testOptions(), testOptions()
	moved.Custody.Endpoint = "10.9.8.8:443"
	if sum(same) == "" || sum(same) != sum(testOptions()) {
		t.Error("the checksum is not stable")
	}
	if sum(same) == sum(moved) {
		t.Error("the checksum did not follow the custody endpoint")
	}
	built := testOptions()
	built.Sidecar = "sha256:1"
	if sum(same) == sum(built) {
		t.Error("the checksum did not change for a rebuilt sidecar")
	}
}

func TestEveryImageIsFromTheRegistry(t *testing.T) {
	opts := testOptions()
	opts.Registry = "europe-docker.pkg.dev/example/vault/"
	objects, err := render(opts, testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	pod := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	own := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	containers := slices.Concat(pod.InitContainers, pod.Containers)
	for i, c := range slices.Concat(own.InitContainers, own.Containers) {
		if want := opts.Registry + c.Image; containers[i].Image != want {
			t.Errorf("container %s is %s, want %s", c.Name, containers[i].Image, want)
		}
	}
}

func TestImagesByTheirDigests(t *testing.T) {
	opts := testOptions()
	digest := "sha256:" + strings.Repeat("1a", 32)
	opts.Registry, opts.Digests = "registry.example/vault", map[string]string{"hashicorp/vault:1.21.1": digest, "vaultproof/bootstrap:v0.13.0": digest}
	objects, err := render(opts, testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec.Containers {
		if !strings.HasPrefix(c.Image, "registry.example/vault/") || !strings.HasSuffix(c.Image, "@"+digest) {
			t.Errorf("container %s is %s", c.Name, c.Image)
		}
	}
	delete(opts.Digests, "vaultproof/bootstrap:v0.13.0")
	if _, err := render(opts, testFacts(t)); err == nil || !strings.Contains(err.Error(), "vaultproof/bootstrap") {
		t.Errorf("without a digest for the sidecar: %v", err)
	}
}

// The sidecar's tag does not change, and nodes pull a tag only once.
func TestARebuiltSidecarIsPulled(t *testing.T) {
	digest := "sha256:" + strings.Repeat("1a", 32)
	for name, c := range map[string]struct{ registry, sidecar, want string }{
		"by its digest":                {"registry.example/vault", digest, "registry.example/vault/vaultproof/bootstrap@" + digest},
		"identified by another string": {"registry.example/vault", "build 7", "registry.example/vault/vaultproof/bootstrap:v0.13.0"},
		"loaded into the nodes":        {"", digest, "vaultproof/bootstrap:v0.13.0"},
		"not identified":               {"registry.example/vault", "", "registry.example/vault/vaultproof/bootstrap:v0.13.0"},
	} {
		opts := testOptions()
		opts.Registry, opts.Sidecar = c.registry, c.sidecar
		objects, err := render(opts, testFacts(t))
		if err != nil {
			t.Fatal(err)
		}
		containers := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec.Containers
		if i := slices.IndexFunc(containers, func(one corev1.Container) bool { return one.Name == "bootstrap" }); containers[i].Image != c.want {
			t.Errorf("%s: the sidecar is %s, want %s", name, containers[i].Image, c.want)
		}
	}
}

// Every ConfigMap key that the sidecar references must exist, or the pod does not start.
func TestCustodyConfigMapHasEveryReferencedKey(t *testing.T) {
	opts := testOptions()
	opts.Custody.Region, opts.Snapshots = "europe-west1", "gs://backups/vault"
	objects, err := render(opts, testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	settings := typed(t, objects, "ConfigMap", custodyMap, &corev1.ConfigMap{}).Data
	if settings["region"] != "europe-west1" || settings["snapshots"] != "gs://backups/vault" {
		t.Errorf("the region is %q, and snapshots go to %q", settings["region"], settings["snapshots"])
	}
	for _, c := range slices.Concat(typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec.Containers,
		typed(t, objects, "CronJob", drillName, &batchv1.CronJob{}).Spec.JobTemplate.Spec.Template.Spec.Containers) {
		for _, e := range c.Env {
			if e.ValueFrom == nil || e.ValueFrom.ConfigMapKeyRef == nil || e.ValueFrom.ConfigMapKeyRef.Name != custodyMap {
				continue
			}
			if _, there := settings[e.ValueFrom.ConfigMapKeyRef.Key]; !there {
				t.Errorf("ConfigMap %s lacks %s, which %s reads", custodyMap, e.ValueFrom.ConfigMapKeyRef.Key, e.Name)
			}
		}
	}
}

// The sidecar's name on Docker Hub is in a namespace that the project does not own.
func TestSidecarIsPulledOnlyFromTheUsersRegistry(t *testing.T) {
	for registry, want := range map[string]string{"": "Never", "registry.example.com/team": "IfNotPresent"} {
		objects, err := build(Options{Namespace: "vault", Overlay: "minimal", Registry: registry})
		if err != nil {
			t.Fatal(err)
		}
		var got []any
		for _, container := range containersOf(objects) {
			if strings.Contains(container["image"].(string), sidecarImage) {
				got = append(got, container["imagePullPolicy"])
			}
		}
		if len(got) < 3 || slices.ContainsFunc(got, func(policy any) bool { return policy != want }) {
			t.Errorf("with registry %q, the pull policies are %v, want %s for the sidecar, its init container and the restore drill", registry, got, want)
		}
	}
}
