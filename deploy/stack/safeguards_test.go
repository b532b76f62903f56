package stack

import (
	"net/netip"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// production returns the options of a stack in a user's cluster.
func production() Options {
	opts := testOptions()
	opts.Overlay, opts.Snapshots = overlayGKE, "gs://bucket/vault"
	return opts
}

func withNodes(objects ...runtime.Object) *fake.Clientset {
	return client("", append(objects, node(0), node(1), node(2))...)
}

func managedClaim(name string, annotations map[string]string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Name: name, Namespace: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy}, Annotations: annotations}
}

func TestDeployStartsNoOtherVersionOnExistingData(t *testing.T) {
	const old, upgrade = "hashicorp/vault:1.21.4", "vaultproof upgrade run --context CONTEXT -n vault --to hashicorp/vault:2.0.4"
	removed := []runtime.Object{managedClaim("data-vault-0", map[string]string{lastImage: old, lastVersion: "1.21.4"})}
	unrecorded := []runtime.Object{managedClaim("data-vault-2", nil)}
	upgraded := vaultPod("vault-1", true)
	upgraded.Labels[labelVersion] = "2.0.4"
	upgraded.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.4"}}
	const enterprise = "hashicorp/vault-enterprise:2.0.4-ent"
	licensed := []runtime.Object{managedClaim("data-vault-0", map[string]string{lastImage: enterprise, lastVersion: "2.0.4"})}
	onlySnapshots := []runtime.Object{&corev1.ConfigMap{
		Namespace: "vault", Name: custodyMap,
		Data: map[string]string{"project": "test-project", "prefix": "vault", ClusterField: "0a1b2c3d"},
	}}
	for name, c := range map[string]struct {
		cluster        []runtime.Object
		requested      string
		disposable     bool
		image, refusal string
	}{
		"new":                      {image: "hashicorp/vault:2.2.2"},
		"running":                  {cluster: existing(old, "1.21.4"), image: old},
		"running, same":            {cluster: existing(old, "1.21.4"), requested: "1.21.4", image: old},
		"running, newer":           {cluster: existing(old, "1.21.4"), requested: "2.0.4", refusal: upgrade},
		"running, older":           {cluster: existing(old, "1.21.4"), requested: "1.20.4", refusal: "vaultVersion: 1.21.4"},
		"a test's stack, newer":    {cluster: existing(old, "1.21.4"), requested: "2.0.4", disposable: true, image: "hashicorp/vault:2.0.4"},
		"removed":                  {cluster: removed, image: old},
		"removed, newer":           {cluster: removed, requested: "2.0.4", refusal: upgrade},
		"another edition":          {cluster: licensed, requested: "2.0.4", image: enterprise},
		"partly upgraded":          {cluster: append(existing("hashicorp/vault:2.0.4", "1.21.4"), upgraded), refusal: upgrade},
		"only snapshots":           {cluster: onlySnapshots, refusal: "--for-restore"},
		"unrecorded":               {cluster: unrecorded, refusal: "set `vaultVersion`"},
		"unrecorded, with version": {cluster: unrecorded, requested: "1.21.4", image: old},
		"interrupted first start":  {cluster: append(existing("hashicorp/vault:2.2.2", "")[:1], unrecorded...), image: "hashicorp/vault:2.2.2"},
	} {
		t.Run(name, func(t *testing.T) {
			g, opts, cluster := NewWithT(t), production(), withNodes(c.cluster...)
			opts.VaultVersion, opts.Disposable = c.requested, c.disposable
			err := preflight(t.Context(), cluster, opts)
			if c.refusal != "" {
				g.Expect(err).To(MatchError(ContainSubstring(c.refusal)))
				return
			}
			g.Expect(err).NotTo(HaveOccurred())
			objects, err := RenderFor(t.Context(), cluster, opts)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(vaultImageOf(objects)).To(Equal(c.image))
		})
	}
}

func TestVersionAndSealAreNotGuessed(t *testing.T) {
	for want, c := range map[string]Options{"`vaultVersion: ": {Seal: Shamir}, "`seal: shamir`": {VaultVersion: "2.0.4"}} {
		g, opts := NewWithT(t), production()
		opts.Seal, opts.VaultVersion = c.Seal, c.VaultVersion
		_, err := Manifests(opts, []netip.AddrPort{netip.MustParseAddrPort("10.96.0.1:443")})
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		opts.ForRestore = true
		g.Expect(Deploy(t.Context(), &rest.Config{}, opts)).To(MatchError(ContainSubstring(want)))
	}
}

func TestSnapshotsAreRequiredUnlessDeclined(t *testing.T) {
	g, opts := NewWithT(t), production()
	opts.Snapshots = ""
	g.Expect(Deploy(t.Context(), &rest.Config{}, opts)).To(MatchError(ContainSubstring("`snapshots: none`")))
	g.Expect(testOptions().CheckRequired()).To(Succeed(), "on kind")
	opts.Disposable = true
	g.Expect(opts.CheckRequired()).To(Succeed(), "in a test")

	opts.Disposable, opts.Snapshots = false, NoSnapshots
	g.Expect(opts.CheckRequired()).To(Succeed())
	objects, err := Render(opts)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(typed(t, objects, "ConfigMap", custodyMap, &corev1.ConfigMap{}).Data).To(HaveKeyWithValue(snapshotsField, ""))
	g.Expect(typed(t, objects, "CronJob", drillName, &batchv1.CronJob{}).Spec.Suspend).To(HaveValue(BeTrue()))
}

func TestDeployKeepsAnEmergencySeal(t *testing.T) {
	set := existing("hashicorp/vault:2.0.4", "2.0.4")[0].(*appsv1.StatefulSet)
	set.Spec.Replicas = new(int32(0))
	for _, opts := range []Options{production(), testOptions()} {
		NewWithT(t).Expect(preflight(t.Context(), withNodes(set), opts)).
			To(MatchError(ContainSubstring("-n vault scale statefulset vault --replicas=3")))
	}
}

func TestDeployReliesOnNoAutoscalerByDefault(t *testing.T) {
	g, opts := NewWithT(t), production()
	var nodes []runtime.Object
	for i := range Pods {
		small := node(i)
		small.Status.Allocatable = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("6Gi")}
		nodes = append(nodes, small)
	}
	opts.Patches = []Patch{podPatch("{containers: [{name: vault, resources: {requests: {memory: 8Gi}, limits: {memory: 8Gi}}}]}")}
	g.Expect(preflight(t.Context(), client("", nodes...), opts)).To(MatchError(ContainSubstring("`autoscaled: true`")))
	g.Expect((&deployment{opts: opts}).decider(nil).Autoscaled).To(BeFalse())

	opts.Autoscaled = true
	g.Expect(preflight(t.Context(), client("", nodes...), opts)).To(Succeed())
	opts.Patches = []Patch{podPatch("{schedulingGates: [{name: example.com/quota}]}")}
	g.Expect(preflight(t.Context(), client("", nodes...), opts)).To(MatchError(ContainSubstring("scheduling gate example.com/quota")))
}

func TestSnapshotClaims(t *testing.T) {
	for location, want := range map[string][]string{
		"":                               nil,
		"gs://bucket/vault":              nil,
		"file:///snapshots":              {"snapshots-vault-0"},
		"file:///vault/data/bootstrap/s": {"data-vault-0", "snapshots-vault-0"},
	} {
		settings := &corev1.ConfigMap{
			Namespace: "vault", Name: custodyMap, Data: map[string]string{snapshotsField: location},
		}
		cluster := client("", settings, managedClaim("data-vault-0", nil), managedClaim("snapshots-vault-0", nil))
		NewWithT(t).Expect(SnapshotClaims(t.Context(), cluster, "vault")).To(ConsistOf(want), location)
	}
}

// A deployment that omits the prefix would leave every restarted pod sealed.
func TestDeployKeepsTheLocationOfTheKeys(t *testing.T) {
	settings := &corev1.ConfigMap{
		Namespace: "vault", Name: custodyMap,
		Data: map[string]string{"project": "p", "prefix": "production"},
	}
	withData := []runtime.Object{settings, managedClaim("data-vault-0", nil)}
	for name, c := range map[string]struct {
		there           []runtime.Object
		project, prefix string
		refused         bool
	}{
		"the same":         {withData, "p", "production", false},
		"forgotten":        {withData, "p", DefaultPrefix, true},
		"another project":  {withData, "q", "production", true},
		"no data":          {[]runtime.Object{settings}, "p", DefaultPrefix, false},
		"a new deployment": {nil, "p", DefaultPrefix, false},
	} {
		g, opts := NewWithT(t), production()
		opts.Custody.Project, opts.Custody.Prefix = c.project, c.prefix
		if c.refused {
			err := preflight(t.Context(), withNodes(c.there...), opts)
			g.Expect(err).To(MatchError(ContainSubstring("custody.prefix: production")), name)
		} else {
			g.Expect(checkKeyLocation(t.Context(), withNodes(c.there...), opts)).To(BeEmpty(), name)
		}
	}
}

func TestOnlyAConfirmationEndsTheIsolationOfACopy(t *testing.T) {
	deployed := func(isCopy string) []runtime.Object {
		return []runtime.Object{managedClaim("data-vault-0", nil), &corev1.ConfigMap{
			Namespace: "vault", Name: custodyMap, Data: map[string]string{copyField: isCopy},
		}}
	}
	for name, c := range map[string]struct {
		there           []runtime.Object
		isCopy, stopped bool
		refusal         string
	}{
		"a new copy":    {nil, true, false, ""},
		"an update":     {deployed("true"), true, false, ""},
		"forgotten":     {deployed("true"), false, false, "--source-stopped"},
		"confirmed":     {deployed("true"), false, true, ""},
		"on production": {deployed(""), true, false, "is not a copy"},
		"both":          {deployed(""), true, true, "omit --copy"},
	} {
		g, opts := NewWithT(t), production()
		opts.Copy, opts.SourceStopped = c.isCopy, c.stopped
		if c.refusal == "" {
			g.Expect(checkCopy(t.Context(), withNodes(c.there...), opts)).To(BeEmpty(), name)
		} else {
			g.Expect(preflight(t.Context(), withNodes(c.there...), opts)).To(MatchError(ContainSubstring(c.refusal)), name)
		}
	}
}

func TestACopyIsIsolated(t *testing.T) {
	g, opts := NewWithT(t), testOptions()
	opts.Copy, opts.Snapshots = true, "gs://bucket/vault"
	objects, err := Render(opts)
	g.Expect(err).NotTo(HaveOccurred())
	set, err := statefulSetOf(objects)
	g.Expect(err).NotTo(HaveOccurred())
	containers := set.Spec.Template.Spec.Containers
	g.Expect(containers[0].Command[2]).To(ContainSubstring("\nexec /run/supervisor/supervisor isolate /bin/vault server "))
	g.Expect(containers[1].Env).To(ContainElement(corev1.EnvVar{Name: "COPY", Value: "true"}))
	g.Expect(objects.Find("CronJob", drillName).Object["spec"]).To(HaveKeyWithValue("suspend", true))
}

func TestManifestsAcceptASnapshotVolumeFromAPatch(t *testing.T) {
	opts := production()
	opts.Snapshots, opts.VaultVersion, opts.Seal = "file:///snapshots", "2.2.2", Shamir
	opts.Custody.CIDRs = []string{"192.0.2.2/32"}
	opts.Patches = []Patch{{Text: `{kind: StatefulSet, metadata: {name: vault}, spec: {template: {spec: {
  containers: [{name: bootstrap, volumeMounts: [{name: snapshots, mountPath: /snapshots}]}],
  volumes: [{name: snapshots, persistentVolumeClaim: {claimName: snapshots}}]}}}}`}}
	_, err := Manifests(opts, []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:443")})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
}

func TestSnapshotsRequireAVolumeThatOutlastsThePod(t *testing.T) {
	for location, valid := range map[string]bool{
		"file:///snapshots": false, "file:///tmp": false, "file:///vault/tls": false, "file:///vault/data/bootstrap/s": true,
	} {
		opts := production()
		opts.Snapshots = location
		opts.Patches = []Patch{{Text: `{kind: CronJob, metadata: {name: vault-restore-drill}, spec: {suspend: true}}`}}
		_, err := render(opts, testFacts(t))
		NewWithT(t).Expect(err == nil).To(Equal(valid), "%s: %v", location, err)
	}
}
