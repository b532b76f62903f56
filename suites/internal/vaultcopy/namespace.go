package vaultcopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

const (
	// NamePrefix is the name prefix of rehearsal namespaces.
	NamePrefix = "vaultproof-rehearse-"
	// roleLabel identifies the role of a pod: roleCopy, roleProxy, roleStandIn, cleanupPod or listener.
	roleLabel = fault.RehearsalLabel
	roleCopy  = fault.RehearsalCopy
	// cleanupPod is the pod that deletes the namespace at the deadline. It is also the control of the isolation test.
	cleanupPod = "keeper"
	// deletionTimeout is the time allowed to delete the namespace.
	deletionTimeout = 2 * time.Minute
	// stopGracePeriod is how long the cleanup pod lets the copies stop before it deletes the namespace (see
	// fault.StopCopies).
	stopGracePeriod = 30 * time.Second
	// cleanupGracePeriod is how long the cleanup pod may run after the deadline.
	cleanupGracePeriod = 10 * time.Minute
)

// ErrCluster means that the cluster could not run the rehearsal. It is not a finding about Vault.
var ErrCluster = errors.New("cluster error")

// copyNamespace is the namespace of one rehearsal.
type copyNamespace struct {
	t     *target.Target
	name  string
	image string // the current Vault image, whose binary the helper pods run
	until time.Time
	pull  []corev1.LocalObjectReference // pull secrets for that image
	claim *fault.Claim
	// created and jobs, by name, are the objects that this rehearsal created.
	created *corev1.Namespace
	jobs    map[string]*batchv1.Job
	// scheduling places the pods other than copies, which keep the placement of Vault.
	scheduling kube.Placement
	// hasCopies means that the Job of a copy may have been created.
	hasCopies bool
	// ipcLock means that the pods get IPC_LOCK, as Vault's do. Some images cannot execute Vault without it.
	ipcLock bool
	// seal is nil for a Shamir seal.
	seal *sealAccess
	// additions are the settings that copies have in addition to the original's.
	additions []vaulthcl.Block
	// unprobed explains, by address, why a probe of the isolation proved nothing.
	unprobed map[string]string
	standIns standIns
}

// newNamespace creates a namespace that deletes itself after until. Its NetworkPolicy exists before any copy does.
// If this process is killed before the cleanup pod runs, the next rehearsal, suite run or `vaultproof recover` deletes
// the namespace: its label identifies the run, and its claim shows whether that run is alive.
func newNamespace(ctx context.Context, t *target.Target, template corev1.PodSpec, o *original, until time.Time, inSandbox bool) (*copyNamespace, error) {
	if err := fault.RecoverNamespaces(ctx, t.Client, NamePrefix); err != nil {
		slog.Warn("cannot delete resources left by earlier rehearsals", "why", errortext.Why(err))
	}
	p := &copyNamespace{t: t, name: NamePrefix + strings.ToLower(rand.Text()[:8]), until: until, seal: o.seal, unprobed: map[string]string{}}
	p.image, p.ipcLock = t.ImageIn(o.pod.Spec), addsIPCLock(template, t.Container)
	pull, level := standalone.PullSecrets(template, []corev1.Pod{o.pod}), "restricted"
	if p.ipcLock {
		level = "privileged" // the only level that admits IPC_LOCK; the pods are otherwise restricted
	}
	var err error
	if p.scheduling, err = isolation.Scheduling(ctx, t); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCluster, err)
	}
	labels := map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: p.name, roleLabel: "namespace", "pod-security.kubernetes.io/enforce": level}
	if inSandbox { // keeps the cluster's egress closed while the copy exists, and removes it with the sandbox
		labels[target.SandboxLabel] = t.Namespace
	}
	p.created, err = t.Client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{
		Name:        p.name,
		Labels:      labels,
		Annotations: map[string]string{"vaultproof.dev/until": until.UTC().Format(time.RFC3339)}}, metav1.CreateOptions{})
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w: %s", err, applyRoles)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: creating a namespace for the copies: %w", ErrCluster, err)
	}
	for _, step := range []func(context.Context) error{
		p.bindUser, p.takeClaim, p.isolate, p.authorizeCleanupPod,
		func(ctx context.Context) error { return p.copyPullSecrets(ctx, pull) },
		func(ctx context.Context) error { return p.run(ctx, cleanupPod, cleanupPod, 1, p.cleanupPodSpec()) },
		func(ctx context.Context) error {
			return p.run(ctx, listener, listener, 1, isolation.Listener(p.image, p.pull))
		},
	} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(fmt.Errorf("%w: preparing namespace %s: %w", ErrCluster, p.name, err), p.remove(ctx))
		}
	}
	return p, nil
}

// applyRoles is the fix for a missing permission.
const applyRoles = "apply the roles of `vaultproof setup gate` or `vaultproof setup drill`"

// bindingTimeout is the time allowed for the API server to enforce a new RoleBinding.
const bindingTimeout = 30 * time.Second

// bindUser gives the kubeconfig user the permissions of a rehearsal in its namespace, unless the user has them. They
// cannot be granted in advance, other than in all namespaces, because the name is random.
func (p *copyNamespace) bindUser(ctx context.Context) error {
	needed := []target.Permission{
		{Verb: "create", Group: "batch", Resource: "jobs", Namespace: p.name},
		{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: p.name},
	}
	if missing, err := p.t.Missing(ctx, needed); err != nil || len(missing) == 0 {
		return err
	}
	self, err := p.t.Client.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("determining the name of the kubeconfig user: %w", err)
	}
	if _, err := p.t.Client.RbacV1().RoleBindings(p.name).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: p.meta(access.RehearsalRole),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: access.RehearsalRole},
		Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: self.Status.UserInfo.Username}},
	}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("granting the kubeconfig user permissions there: %w: %s", err, applyRoles)
	}
	if err := wait.PollUntilContextTimeout(ctx, 250*time.Millisecond, bindingTimeout, true, func(ctx context.Context) (bool, error) {
		missing, err := p.t.Missing(ctx, needed)
		return len(missing) == 0, err
	}); err != nil {
		return fmt.Errorf("waiting for ClusterRole %s to allow Jobs and exec: %w: %s", access.RehearsalRole, err, applyRoles)
	}
	return nil
}

// takeClaim marks this run as alive, so that other runs do not delete the namespace.
func (p *copyNamespace) takeClaim(ctx context.Context) (err error) {
	p.claim, err = (&fault.Env{Client: p.t.Client, Namespace: p.name, RunID: p.name}).Claim(ctx)
	return err
}

func (p *copyNamespace) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: p.name, Labels: map[string]string{
		kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: p.name, roleLabel: name,
	}}
}

// authorizeCleanupPod gives the cleanup pod a service account that may only delete this namespace.
func (p *copyNamespace) authorizeCleanupPod(ctx context.Context) error {
	meta, rbac := p.meta(cleanupPod), p.t.Client.RbacV1()
	if _, err := p.t.Client.CoreV1().ServiceAccounts(p.name).Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta}, metav1.CreateOptions{}); err != nil {
		return err
	}
	if _, err := rbac.Roles(p.name).Create(ctx, &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{
		APIGroups: []string{""}, Resources: []string{"namespaces"}, ResourceNames: []string{p.name}, Verbs: []string{"delete"},
	}}}, metav1.CreateOptions{}); err != nil {
		return err
	}
	_, err := rbac.RoleBindings(p.name).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: meta,
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: cleanupPod},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: p.name, Name: cleanupPod}},
	}, metav1.CreateOptions{})
	return err
}

// copyPullSecrets copies the image pull secrets, which a private image requires in this namespace too.
func (p *copyNamespace) copyPullSecrets(ctx context.Context, names []corev1.LocalObjectReference) error {
	for _, one := range names {
		secret, err := p.t.Client.CoreV1().Secrets(p.t.Namespace).Get(ctx, one.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue // the kubelet also ignores a missing Secret
		}
		if apierrors.IsForbidden(err) { // the nodes may have the image, or it is public
			slog.Warn("no permission to read Vault's image pull secret; starting the copies without it", "secret", one.Name)
			continue
		}
		if err != nil {
			return fmt.Errorf("reading Vault's image pull secret: %w", err)
		}
		meta := p.meta(one.Name)
		if _, err := p.t.Client.CoreV1().Secrets(p.name).Create(ctx, &corev1.Secret{ObjectMeta: meta, Type: secret.Type, Data: secret.Data}, metav1.CreateOptions{}); err != nil {
			return err
		}
		p.pull = append(p.pull, one)
	}
	return nil
}

// cleanupScript deletes the namespace at the Unix time in its first argument. It uses the Vault CLI, the only program
// certain to be in the image that can send a DELETE. The CLI prefixes the path with /v1/, which matches the API
// server's layout under /api.
const cleanupScript = `
account=/var/run/secrets/kubernetes.io/serviceaccount
until [ "$(date +%s)" -ge "$1" ]; do sleep 5; done
until vault delete -address=https://kubernetes.default.svc/api -ca-cert=$account/ca.crt \
  -header="Authorization=Bearer $(cat $account/token)" "namespaces/$2" > /dev/null; do sleep 10; done`

func (p *copyNamespace) cleanupPodSpec() corev1.PodSpec {
	spec := isolation.Small(p.image, p.pull, "/bin/sh", "-c", cleanupScript, "sh", strconv.FormatInt(p.until.Add(stopGracePeriod).Unix(), 10), p.name)
	spec.ServiceAccountName, spec.AutomountServiceAccountToken = cleanupPod, new(true)
	return spec
}

// run creates a Job whose pods stop on their own at, or soon after, the rehearsal's deadline.
func (p *copyNamespace) run(ctx context.Context, role, name string, pods int32, spec corev1.PodSpec) error {
	meta := p.meta(name)
	meta.Labels[roleLabel] = role
	deadline := time.Until(p.until) + cleanupGracePeriod
	if role == roleCopy { // before the cleanup pod deletes the namespace
		p.hasCopies = true
		deadline = max(0, time.Until(p.until)) + time.Second
	}
	if err := p.namespacePods().Fit(&spec); err != nil {
		return err
	}
	if p.ipcLock {
		spec.Containers[0].SecurityContext.Capabilities.Add = []corev1.Capability{ipcLock}
	}
	helpers := p.namespacePods().Helpers()
	if role != roleCopy {
		helpers.Placement = p.scheduling
	}
	job := testpod.Job(meta, pods, deadline, spec)
	if role == cleanupPod {
		job.Spec.BackoffLimit = new(int32(6))
	}
	job, err := helpers.CreateJob(ctx, job)
	if err != nil {
		return err
	}
	if p.jobs == nil {
		p.jobs = map[string]*batchv1.Job{}
	}
	p.jobs[name] = job
	return nil
}

// deleteJob requests the deletion of a Job, which then exists until its pods are gone.
func (p *copyNamespace) deleteJob(ctx context.Context, name string) error {
	if p.jobs[name] == nil {
		return nil // StopCopies finds a Job whose create request failed
	}
	if err := p.namespacePods().Helpers().DeleteCreatedJob(ctx, p.jobs[name], metav1.DeletePropagationForeground); err != nil {
		return fmt.Errorf("%w: %w", ErrCluster, err)
	}
	return nil
}

// remove deletes the namespace and waits until it is gone.
func (p *copyNamespace) remove(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	var running error
	if p.hasCopies {
		running = fault.StopCopies(ctx, p.t.Client, p.name)
	}
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	_ = p.claim.Release(ctx) // it expires by itself
	if running != nil {
		return running
	}
	err := kube.Retry{Interval: time.Second, Permanent: owned.IsKept}.Do(ctx, func(ctx context.Context) error {
		return fault.DeleteRehearsal(ctx, p.t.Client, p.created)
	})
	if owned.IsKept(err) {
		return owned.Warn(err)
	}
	if err == nil {
		err = kube.Retry{Interval: time.Second}.Do(ctx, p.checkDeleted)
	}
	if err != nil {
		return fmt.Errorf("rehearsal namespace %s still exists after %s (it deletes itself at %s): %w", p.name, deletionTimeout, p.until.Add(stopGracePeriod).Format(time.TimeOnly), err)
	}
	return nil
}

func (p *copyNamespace) checkDeleted(ctx context.Context) error {
	_, err := p.t.Client.CoreV1().Namespaces().Get(ctx, p.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return cmp.Or(err, errors.New("it is still terminating"))
}
