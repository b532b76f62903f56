package podspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

const (
	oldImage = "hashicorp/vault:1.21.4"
	newImage = "hashicorp/vault:2.0.1"
	oldID    = "docker.io/hashicorp/vault@sha256:old"
)

// cluster has three Vault pods of an OnDelete StatefulSet, or of a Deployment.
type cluster struct {
	set        appsv1.StatefulSet
	deployment *appsv1.Deployment
	pods       []corev1.Pod
	revisions  map[string]corev1.PodTemplateSpec
	// admit is an admission webhook that rewrites Vault's image.
	admit func(image string) string
	// denied has requests such as "create pods".
	denied []string
}

func newCluster() *cluster {
	c := &cluster{admit: func(image string) string { return image }}
	c.set.ObjectMeta = metav1.ObjectMeta{Namespace: "vault", Name: "vault"}
	c.set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	c.set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{Name: "data"}}
	c.set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "sidecar", Image: "sidecar:1.0.0"}, {
		Name: "vault", Image: oldImage, ImagePullPolicy: corev1.PullIfNotPresent,
		Env:          []corev1.EnvVar{{Name: "VAULT_SEAL_TYPE", Value: "transit"}, {Name: "VAULT_LOG_LEVEL", Value: "info"}},
		VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/vault/data"}},
	}}
	c.start()
	return c
}

func (c *cluster) vault() *corev1.Container { return &c.set.Spec.Template.Spec.Containers[1] }

// start recreates all pods from the template.
func (c *cluster) start() {
	c.set.Status.CurrentRevision, c.set.Status.UpdateRevision = "old", "old"
	c.revisions = map[string]corev1.PodTemplateSpec{"old": *c.set.Spec.Template.DeepCopy()}
	c.pods = []corev1.Pod{c.newPod(0, oldID), c.newPod(1, oldID), c.newPod(2, oldID)}
}

func (c *cluster) newPod(ordinal int, id string) corev1.Pod {
	pod := corev1.Pod{Spec: *c.set.Spec.Template.Spec.DeepCopy(),
		Namespace: "vault", Name: fmt.Sprint("vault-", ordinal),
		Labels:          map[string]string{appsv1.ControllerRevisionHashLabelKey: c.set.Status.UpdateRevision},
		OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: "vault", Controller: new(true)}}}
	pod.Spec.Containers[1].Image = c.admit(c.vault().Image)
	claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + pod.Name}
	pod.Spec.Volumes = []corev1.Volume{{Name: "data", PersistentVolumeClaim: claim}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", ImageID: id}}
	return pod
}

type step func(*cluster)

func change(edit step) step {
	return func(c *cluster) {
		edit(c)
		c.set.Status.UpdateRevision = "new"
		c.revisions["new"] = *c.set.Spec.Template.DeepCopy()
	}
}

func setImage(image string) step { return change(func(c *cluster) { c.vault().Image = image }) }

func runImage(image string, policy corev1.PullPolicy) step {
	return func(c *cluster) {
		c.vault().Image, c.vault().ImagePullPolicy = image, policy
		c.start()
	}
}

func webhook(admit func(string) string) step {
	return func(c *cluster) {
		c.admit = admit
		c.start()
	}
}

func deny(requests ...string) step {
	return func(c *cluster) { c.denied = append(c.denied, requests...) }
}

func partition(n int32) step {
	return func(c *cluster) {
		c.set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{
			Type: appsv1.RollingUpdateStatefulSetStrategyType, RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: &n},
		}
	}
}

func replacePod(ordinal int, id string) step {
	return func(c *cluster) { c.pods[ordinal] = c.newPod(ordinal, id) }
}

// asDeployment must be the last step. Each revision becomes a ReplicaSet.
func asDeployment(paused bool, conditions ...appsv1.DeploymentCondition) step {
	return func(c *cluster) {
		c.deployment = &appsv1.Deployment{ObjectMeta: c.set.ObjectMeta}
		c.deployment.Spec = appsv1.DeploymentSpec{Template: c.set.Spec.Template, Paused: paused}
		c.deployment.Status = appsv1.DeploymentStatus{Replicas: 3, Conditions: conditions}
		for i := range c.pods {
			pod := &c.pods[i]
			hash := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
			pod.Labels, pod.Spec.Volumes = map[string]string{appsv1.DefaultDeploymentUniqueLabelKey: hash}, nil
			pod.OwnerReferences[0].Kind, pod.OwnerReferences[0].Name = "ReplicaSet", "vault-"+hash
			if hash == c.set.Status.UpdateRevision {
				c.deployment.Status.UpdatedReplicas++
			}
		}
	}
}

func (c *cluster) client(t *testing.T) *fake.Clientset {
	objects := []runtime.Object{&c.set}
	if c.deployment != nil {
		objects[0] = c.deployment
	}
	for i := range c.pods {
		objects = append(objects, &c.pods[i])
	}
	for name, template := range c.revisions {
		data, err := json.Marshal(appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: template}})
		if err != nil {
			t.Fatal(err)
		}
		objects = append(objects, &appsv1.ControllerRevision{
			Namespace: "vault", Name: name, Data: runtime.RawExtension{Raw: data},
		})
	}
	client := fake.NewClientset(objects...)
	client.PrependReactor("*", "*", func(action k8stesting.Action) (bool, runtime.Object, error) {
		if slices.Contains(c.denied, action.GetVerb()+" "+action.GetResource().Resource) {
			return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("denied"))
		}
		create, isCreate := action.(k8stesting.CreateActionImpl)
		if !isCreate {
			return false, nil, nil
		}
		if len(create.CreateOptions.DryRun) == 0 {
			t.Error("a pod was created without a dry run")
		}
		pod := create.Object.(*corev1.Pod).DeepCopy()
		pod.Spec.Containers[1].Image = c.admit(pod.Spec.Containers[1].Image)
		return true, pod, nil
	})
	return client
}

// verdict is "allowed", "unknown", or the kind of the pending change.
func verdict(err error) string {
	change, isChange := errors.AsType[*PendingChange](err)
	switch {
	case err == nil:
		return "allowed"
	case !isChange:
		return "unknown"
	}
	return map[ChangeKind]string{OtherImage: "image", FloatingTag: "tag", OtherSealOrStorage: "seal or storage"}[change.Kind]
}

func TestCheckReplacement(t *testing.T) {
	upgrade := setImage(newImage)
	sidecar := change(func(c *cluster) { c.set.Spec.Template.Spec.Containers[0].Image = "sidecar:2.0.0" })
	mirror := webhook(func(image string) string { return "mirror.example.com/hub/" + image })
	pin := webhook(func(image string) string { return image + "@sha256:old" })
	suffix := webhook(func(image string) string { return image + "-fips" })
	moveTag := func(c *cluster) { c.admit = func(image string) string { return image + "@sha256:new" } }
	failoverRole, auditRole := deny("get controllerrevisions"), deny("get controllerrevisions", "create pods")
	latest := func(policy corev1.PullPolicy) step { return runImage("hashicorp/vault:latest", policy) }
	quota := appsv1.DeploymentCondition{Type: appsv1.DeploymentReplicaFailure}
	for name, test := range map[string]struct {
		steps []step
		want  string
	}{
		"nothing is pending":              {nil, "allowed"},
		"an upgrade":                      {[]step{upgrade}, "image"},
		"an upgrade, failover role":       {[]step{upgrade, failoverRole}, "image"},
		"an upgrade, audit role":          {[]step{upgrade, auditRole}, "image"},
		"another repository":              {[]step{setImage("example.com/custom:1.21.4")}, "image"},
		"another spelling":                {[]step{setImage("docker.io/" + oldImage), auditRole}, "allowed"},
		"a renamed container":             {[]step{change(func(c *cluster) { c.vault().Name = "server" })}, "image"},
		"only a sidecar":                  {[]step{sidecar, auditRole}, "allowed"},
		"pinned to the running digest":    {[]step{setImage("hashicorp/vault@sha256:old"), auditRole}, "allowed"},
		"pinned to another digest":        {[]step{setImage(oldImage + "@sha256:new")}, "image"},
		"the controller has not seen it":  {[]step{func(c *cluster) { c.vault().Image, c.set.Generation = newImage, 2 }, auditRole}, "image"},
		"the pods were edited in place":   {[]step{suffix, func(c *cluster) { c.admit = func(s string) string { return s } }}, "image"},
		"the StatefulSet cannot be read":  {[]step{deny("get statefulsets")}, "unknown"},
		"the other pods cannot be listed": {[]step{deny("list pods")}, "unknown"},
		"an unknown controller":           {[]step{func(c *cluster) { c.pods[0].OwnerReferences[0].Kind = "CloneSet" }}, "unknown"},

		"a mirror":                               {[]step{mirror, auditRole}, "allowed"},
		"a mirror and a sidecar, no dry run":     {[]step{mirror, sidecar, deny("create pods")}, "allowed"},
		"a mirror and a sidecar, failover role":  {[]step{mirror, sidecar, failoverRole}, "allowed"},
		"a mirror and a sidecar, audit role":     {[]step{mirror, sidecar, auditRole}, "unknown"},
		"a mirror and an upgrade":                {[]step{mirror, upgrade, failoverRole}, "image"},
		"admission adds a digest":                {[]step{pin}, "allowed"},
		"admission adds a digest, audit role":    {[]step{pin, auditRole}, "allowed"},
		"admission adds the digest of a new tag": {[]step{pin, moveTag}, "image"},
		"admission pins a floating tag":          {[]step{latest(corev1.PullAlways), pin}, "allowed"},
		"admission changes the tag":              {[]step{suffix, sidecar, failoverRole}, "allowed"},
		"admission changes the tag, audit role":  {[]step{suffix, auditRole}, "unknown"},

		"a partition holds back every pod": {[]step{partition(3), upgrade, auditRole}, "allowed"},
		"a partition includes a pod":       {[]step{partition(2), upgrade}, "image"},
		"a partition with an upgraded pod": {[]step{partition(2), upgrade, replacePod(2, "vault@sha256:new")}, "image"},
		"a stuck rollout":                  {[]step{partition(0), upgrade, replacePod(2, "")}, "image"},
		"a raised partition downgrades": {[]step{
			partition(3), upgrade, replacePod(0, "new"), replacePod(1, "new"), replacePod(2, "new"),
		}, "image"},
		"a raised partition reverts a sidecar": {[]step{partition(3), sidecar, replacePod(2, oldID)}, "allowed"},
		"a reverted template with a new pod":   {[]step{upgrade, replacePod(2, "vault@sha256:new"), setImage(oldImage)}, "image"},
		"a finished upgrade": {[]step{
			upgrade, replacePod(0, "new"), replacePod(1, "new"), replacePod(2, "new"),
		}, "allowed"},

		"a Deployment":                       {[]step{mirror, auditRole, asDeployment(false)}, "allowed"},
		"a Deployment in a rollout":          {[]step{upgrade, asDeployment(false)}, "image"},
		"a paused Deployment":                {[]step{upgrade, asDeployment(true)}, "allowed"},
		"a paused Deployment with a new pod": {[]step{upgrade, replacePod(2, ""), asDeployment(true)}, "image"},
		"a paused Deployment at its quota":   {[]step{upgrade, asDeployment(true, quota)}, "image"},

		"latest":                          {[]step{latest(corev1.PullAlways)}, "tag"},
		"no tag":                          {[]step{runImage("hashicorp/vault", corev1.PullAlways)}, "tag"},
		"a minor version on another node": {[]step{runImage("hashicorp/vault:1.21", corev1.PullIfNotPresent)}, "tag"},
		"latest, never pulled":            {[]step{latest(corev1.PullNever)}, "allowed"},
		"a tag that was loaded into kind": {[]step{runImage("custom:dev", corev1.PullIfNotPresent)}, "allowed"},
		"a release, always pulled":        {[]step{runImage(oldImage+"-ent", corev1.PullAlways)}, "allowed"},
		"a commit, always pulled":         {[]step{runImage("custom:9f2c1ab", corev1.PullAlways)}, "allowed"},
		"one tag with two digests":        {[]step{replacePod(1, "docker.io/hashicorp/vault@sha256:new")}, "tag"},
		"two kinds of image ID":           {[]step{replacePod(1, "sha256:config")}, "allowed"},
		"one digest on two architectures": {[]step{
			runImage(oldImage+"@sha256:index", corev1.PullAlways), replacePod(1, "vault@sha256:arm64"),
		}, "allowed"},

		"another seal":      {[]step{change(func(c *cluster) { c.vault().Env[0].Value = "awskms" })}, "seal or storage"},
		"another log level": {[]step{change(func(c *cluster) { c.vault().Env[1].Value = "debug" })}, "allowed"},
		"another subPath":   {[]step{change(func(c *cluster) { c.vault().VolumeMounts[0].SubPath = "new" })}, "seal or storage"},
		"no PVC":            {[]step{change(func(c *cluster) { c.vault().VolumeMounts = nil })}, "seal or storage"},
		"another PVC": {[]step{change(func(c *cluster) {
			c.set.Spec.VolumeClaimTemplates[0].Name, c.vault().VolumeMounts[0].Name = "raft", "raft"
		})}, "seal or storage"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster()
			for _, apply := range test.steps {
				apply(c)
			}
			for _, container := range []string{"vault", ""} {
				err := CheckReplacement(t.Context(), c.client(t), container, c.pods...)
				if got := verdict(err); got != test.want {
					t.Errorf("container %q: got %s (%v), want %s", container, got, err, test.want)
				}
			}
		})
	}
}

func TestCheckContainerRestart(t *testing.T) {
	for name, test := range map[string]struct {
		steps []step
		want  string
	}{
		"the pod keeps its spec":      {[]step{setImage(newImage)}, "allowed"},
		"an upgraded standby":         {[]step{setImage(newImage), replacePod(2, "vault@sha256:new")}, "image"},
		"latest is pulled again":      {[]step{runImage("hashicorp/vault:latest", corev1.PullAlways)}, "tag"},
		"latest is on the node":       {[]step{runImage("hashicorp/vault:latest", corev1.PullIfNotPresent)}, "allowed"},
		"the pods cannot be compared": {[]step{deny("list pods")}, "unknown"},
	} {
		c := newCluster()
		for _, apply := range test.steps {
			apply(c)
		}
		err := CheckContainerRestart(t.Context(), c.client(t), "vault", c.pods[0])
		if got := verdict(err); got != test.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, test.want)
		}
	}
}

func TestPendingUpgradeNamesBothImagesAndTheFix(t *testing.T) {
	c := newCluster()
	setImage(newImage)(c)
	message := fmt.Sprint(CheckReplacement(t.Context(), c.client(t), "vault", c.pods...))
	for _, want := range []string{"vault-0", "StatefulSet vault/vault", oldImage, newImage, "vaultproof upgrade run"} {
		if !strings.Contains(message, want) {
			t.Errorf("%q does not contain %q", message, want)
		}
	}
}
