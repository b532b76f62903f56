// Package watchdog runs a pod that undoes a change of a Kubernetes object if the run that made it is killed.
package watchdog

import (
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// HeartbeatAnnotation is on the changed object. A live run gives it a new value every HeartbeatInterval.
	HeartbeatAnnotation = "vaultproof.dev/heartbeat"
	HeartbeatInterval   = 10 * time.Second

	// The watchdog undoes the change when maxMissed reads in a row have found no new heartbeat.
	readInterval = 20 * time.Second
	maxMissed    = 3

	startTimeout = time.Minute
	stopTimeout  = 10 * time.Second
	label        = "vaultproof.dev/watchdog"
)

//go:embed watchdog.sh
var script string

// Change describes the change of one field, which the run makes as kube.FieldManager.
type Change struct {
	// Group, Resource, Namespace and Name identify the object. Its API version is v1.
	Group, Resource, Namespace, Name string
	// Field is the name of the field, and Written is its new value as the API server encodes it.
	Field, Written string
	// Original is the top-level JSON member that restores the field.
	Original string
	// Mark is the annotation whose MarkValue names the run. The undo removes it, the heartbeat and OtherMarks.
	Mark, MarkValue string
	OtherMarks      []string
	// ByUpdate uses the verb update instead of patch. It requires a top-level field.
	ByUpdate bool
	// Requires lists the permissions that the undo needs in addition to those for the object.
	Requires []rbacv1.PolicyRule
}

func (c Change) verb() string {
	if c.ByUpdate {
		return "update"
	}
	return "patch"
}

// Watchdog is the pod that watches one change.
type Watchdog struct {
	helpers kube.Helpers
	// meta has the name, labels and owner of all of the watchdog's objects.
	meta metav1.ObjectMeta
	// owner is nil if the pod uses the run's own service account.
	owner       *rbacv1.ClusterRole
	stopWaiting context.CancelFunc
}

// Start creates the watchdog for a change that the run is about to make. It does not wait for the pod, because
// Kubernetes starts it even if the run is killed first. It logs a warning if the pod does not start.
func Start(ctx context.Context, t *target.Target, run string, change Change) (*Watchdog, error) {
	account, err := chooseAccount(ctx, t, change.Namespace)
	if err != nil {
		return nil, err
	}
	placement, err := t.HelperPlacement(ctx)
	if err != nil {
		return nil, err
	}
	if err := placement.EnsureNamespace(ctx, t.Client, namespaceOf(t)); err != nil {
		return nil, err
	}
	waiting, stopWaiting := context.WithCancel(context.WithoutCancel(ctx))
	w := &Watchdog{
		helpers: kube.Helpers{Client: t.Client, Namespace: namespaceOf(t), Purpose: "watchdog", Placement: placement},
		meta: metav1.ObjectMeta{
			Name:   "vaultproof-watchdog-" + strings.ToLower(rand.Text()[:8]),
			Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run, label: change.Resource},
		},
		stopWaiting: stopWaiting,
	}
	if account == "" {
		account, err = w.meta.Name, w.createAccount(ctx, change)
	}
	if err == nil {
		_, err = w.helpers.CreatePod(ctx, w.pod(account, change))
	}
	if err != nil {
		return nil, errors.Join(err, w.Stop(ctx))
	}
	go w.awaitRunning(waiting)
	return w, nil
}

// awaitRunning also copies Vault's pull secrets if the pod needs them.
func (w *Watchdog) awaitRunning(ctx context.Context) {
	running := func(pod *corev1.Pod) (bool, error) { return kube.ContainersRunning(pod), nil }
	_, err := w.helpers.WaitPod(ctx, w.meta.Name, startTimeout, running)
	if err != nil && ctx.Err() == nil {
		slog.Warn("if this run is killed, its fault may last until you run `vaultproof recover` with the same --context and --artifacts", "reason", err.Error())
	}
}

// Stop deletes the watchdog, even if ctx has ended. The watchdog may be nil.
func (w *Watchdog) Stop(ctx context.Context) error {
	if w == nil {
		return nil
	}
	w.stopWaiting()
	err := w.helpers.DeletePod(ctx, w.meta.Name)
	if w.owner == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return errors.Join(err, owned.Warn(kube.DeleteOwned(ctx, w.helpers.Client.RbacV1().ClusterRoles(), w.owner)))
}

func namespaceOf(t *target.Target) string { return cmp.Or(t.HelperNamespace(), target.SystemNamespace) }

func (w *Watchdog) pod(account string, change Change) *corev1.Pod {
	security := kube.RestrictedPod(nil)
	if !w.helpers.Placement.AssignsUsers {
		security.RunAsUser, security.RunAsGroup = new(int64(100)), new(int64(1000)) // as in Vault's image
	}
	pod := &corev1.Pod{ObjectMeta: w.meta, Spec: corev1.PodSpec{
		ServiceAccountName: account, AutomountServiceAccountToken: new(true), EnableServiceLinks: new(false),
		RestartPolicy: corev1.RestartPolicyOnFailure, TerminationGracePeriodSeconds: new(int64(0)), SecurityContext: security,
		// The node that the run cordons may be the only one for this pod.
		Tolerations: []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}},
		Volumes:     []corev1.Volume{{Name: "home", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		Containers: []corev1.Container{{
			Name: "watchdog", Image: w.helpers.Placement.Image, ImagePullPolicy: corev1.PullIfNotPresent,
			Command: []string{"/bin/sh", "-c", script}, Env: w.variables(change),
			VolumeMounts: []corev1.VolumeMount{{Name: "home", MountPath: "/tmp"}},
			Resources: corev1.ResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("25m"), corev1.ResourceMemory: resource.MustParse("64Mi")},
				Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")},
			},
			SecurityContext: kube.RestrictedContainer(),
		}},
	}}
	pod.Namespace = w.helpers.Namespace
	return pod
}

// variables returns the input of the script.
func (w *Watchdog) variables(c Change) []corev1.EnvVar {
	self := apiPath("", "pods", w.helpers.Namespace, w.meta.Name)
	if w.owner != nil {
		self = apiPath(rbacv1.GroupName, "clusterroles", "", w.owner.Name)
	}
	return []corev1.EnvVar{
		{Name: "HOME", Value: "/tmp"},
		{Name: "ACCOUNT", Value: "/var/run/secrets/kubernetes.io/serviceaccount"},
		{Name: "INTERVAL", Value: strconv.Itoa(int(readInterval.Seconds()))},
		{Name: "MAX_MISSED", Value: strconv.Itoa(maxMissed)},
		{Name: "HEARTBEAT", Value: HeartbeatAnnotation},
		{Name: "OBJECT", Value: apiPath(c.Group, c.Resource, c.Namespace, c.Name)},
		{Name: "MARK", Value: fmt.Sprintf("%q:%q", c.Mark, c.MarkValue)},
		{Name: "WRITTEN", Value: fmt.Sprintf("%q:%s", c.Field, c.Written)},
		{Name: "MANAGED_FIELD", Value: strconv.Quote("f:" + c.Field)},
		{Name: "MANAGER", Value: fmt.Sprintf(`{"manager":%q,"operation":"Update"`, kube.FieldManager)},
		{Name: "VERB", Value: c.verb()},
		{Name: "ORIGINAL", Value: c.Original},
		{Name: "ANNOTATIONS", Value: strings.Join(append([]string{c.Mark, HeartbeatAnnotation}, c.OtherMarks...), " ")},
		{Name: "SELF", Value: self},
	}
}

func apiPath(group, resource, namespace, name string) string {
	path := "/api/v1/"
	if group != "" {
		path = "/apis/" + group + "/v1/"
	}
	if namespace != "" {
		path += "namespaces/" + namespace + "/"
	}
	return path + resource + "/" + name
}
