package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// leftovers selects what a run created for itself, and nothing else.
const leftovers = managedBy + "=" + managedByValue + "," + runLabel

// Recovered describes what Recover did.
type Recovered struct {
	// Removed lists the objects that were deleted or restored.
	Removed []string
	// Stripped lists those objects whose finalizers had to be removed and whose affected pods were replaced
	// because Chaos Mesh did not undo the fault.
	Stripped []string
	// Kept lists the objects that were left unchanged, because nothing proves that they are as a run left them. Their
	// journal entries are closed, so only an operator can undo them.
	Kept []*owned.Kept
	// Alive is true if another run was in progress on this cluster.
	Alive bool
}

// Means holds what recovery needs in addition to the Kubernetes API. A nil field is unavailable, and a
// journal entry that needs it results in an error that names the entry.
type Means struct {
	Power    NodePower // powers nodes on again
	Versions Versions  // re-enables secret versions in the key store
	// Heal ends all key store faults. They cannot be attributed to a run, so Heal is not called while any run
	// is alive.
	Heal func(context.Context) error
	// Vault provides the token that removes a login role. If it is nil, the token source of the run that created the
	// role is used.
	Vault *target.Target
}

// Recover undoes what earlier runs left behind in this cluster. It first undoes the open entries of every
// journal under journalDir (one directory per run). It then restores everything with a run's annotation
// (cordons, holds and restricted Roles) and deletes everything with a run's label (Chaos Mesh objects,
// pods and namespaces). It changes nothing else and nothing that belongs to a live run. After an error, it
// continues and undoes what it can.
func Recover(ctx context.Context, config *rest.Config, journalDir string, means Means) (Recovered, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return Recovered{}, fmt.Errorf("creating a Kubernetes client for recovery: %w", err)
	}
	chaos, err := chaosClient(config)
	if err != nil {
		return Recovered{}, err
	}
	cluster, err := ClusterID(ctx, client)
	if err != nil {
		return Recovered{}, err
	}
	return (&recovery{config: config, client: client, chaos: chaos, cluster: cluster, means: means}).all(ctx, journalDir)
}

// RecoverOwn undoes only the open entries of this run's own journal. Call it at the end of a run, to undo
// any fault that was not undone normally.
func (e *Env) RecoverOwn(ctx context.Context, means Means) (Recovered, error) {
	if e.Journal == nil {
		return Recovered{}, nil
	}
	path, cluster := e.Journal.location()
	r := &recovery{
		config: e.Config, client: e.Client, chaos: e.Chaos, cluster: cluster, means: means, dataElsewhere: e.DataElsewhere, own: true,
	}
	_, err := r.journal(ctx, path)
	r.fail(err)
	r.finish()
	return r.done, errors.Join(r.errs...)
}

func (r *recovery) all(ctx context.Context, journalDir string) (Recovered, error) {
	r.runs = &runs{client: r.client}
	r.done.Alive = r.anyAlive(ctx)
	if r.means.Heal != nil && !r.done.Alive {
		r.fail(r.means.Heal(ctx))
	}
	r.fail(r.journals(ctx, journalDir))
	r.sweepAnnotations(ctx)
	for _, kind := range slices.Sorted(maps.Keys(chaosKinds)) {
		r.fail(r.sweepChaos(ctx, kind))
	}
	r.fail(r.sweepPods(ctx))
	r.fail(r.sweepWatchdogs(ctx))
	r.fail(r.sweepNamespaces(ctx, ""))
	r.finish()
	r.fail(r.sweepClaims(ctx))
	return r.done, errors.Join(r.errs...)
}

type recovery struct {
	config  *rest.Config // to run commands in pods
	client  kubernetes.Interface
	chaos   ctrl.Client
	cluster string // its ClusterID
	means   Means
	runs    *runs // objects of live runs are kept; nil keeps none
	entry   Entry // the journal entry that is being undone; zero during a sweep
	done    Recovered
	errs    []error
	last    []func() // need the pods that faults took down
	inVault []func() // need an unsealed Vault

	pods map[types.UID]bool // see notePods

	dataElsewhere bool // as in Env
	own           bool // recovering this run's own journal
}

// finish undoes what had to wait for the end of all faults.
func (r *recovery) finish() {
	for _, undo := range slices.Concat(r.last, r.inVault) {
		undo()
	}
}

// fail records an error. An object that was kept is reported, and is not a failure.
func (r *recovery) fail(err error) {
	err = r.reportKept(err)
	if err != nil {
		r.errs = append(r.errs, err)
	}
}

// reportKept logs and records each object that was kept once, and returns the other errors.
func (r *recovery) reportKept(err error) error {
	kept, failed := owned.Split(err)
	var where []any
	if r.config != nil { // the manual commands select no context
		where = []any{"cluster", r.config.Host}
	}
	for _, k := range kept {
		if !slices.ContainsFunc(r.done.Kept, func(known *owned.Kept) bool { return known.Object == k.Object }) {
			r.done.Kept = append(r.done.Kept, k)
			slog.Warn(k.Error(), where...)
		}
	}
	return failed
}

func (r *recovery) removed(ref Ref) {
	r.done.Removed = append(r.done.Removed, ref.String())
	slog.Info("cleaned up after a run", "object", ref.String())
}

// journals undoes the open entries of all runs and marks them as done. Entries for other clusters stay open, because
// their names may refer to different objects here.
func (r *recovery) journals(ctx context.Context, dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*", JournalFile))
	if err != nil {
		return fmt.Errorf("finding journals in %s: %w", dir, err)
	}
	var elsewhere []string
	for _, path := range paths {
		other, err := r.journal(ctx, path)
		r.fail(err)
		if other {
			elsewhere = append(elsewhere, path)
		}
	}
	if len(elsewhere) > 0 {
		slog.Warn("earlier runs left changes on other clusters: "+
			"run `vaultproof recover --context CONTEXT` for each with the same --artifacts, or delete these runs if those clusters no longer exist",
			"journals", elsewhere)
	}
	return nil
}

// journal undoes the open entries of one journal, and reports whether it has any for another cluster.
func (r *recovery) journal(ctx context.Context, path string) (elsewhere bool, err error) {
	entries, broken, err := openFile(path)
	if len(broken) > 0 {
		slog.Warn("a fault journal has unreadable lines", "journal", path, "broken", broken)
	}
	r.fail(err) // still undo the entries that could be read
	all := len(entries)
	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.inOtherCluster(r.cluster) })
	elsewhere = len(entries) < all
	if len(entries) == 0 || r.keepsObjectsOf(ctx, entries[0].Run) {
		return elsewhere, nil
	}
	var faults, roles, unseal []Entry
	for _, e := range entries {
		switch e.Ref.Kind {
		case kindLoginRole, kindAuditDevice:
			roles = append(roles, e)
		case kindUnseal:
			unseal = append(unseal, e)
		default:
			faults = append(faults, e)
		}
	}
	r.inVault = append(r.inVault, func() { r.fail(r.undoEntries(ctx, path, roles)) })
	// A live run closes its own entry when it stops unsealing.
	if len(unseal) > 0 && !r.own {
		if err := r.notePods(ctx, unseal[0].Ref.Namespace); err != nil {
			return elsewhere, errors.Join(err, r.undoEntries(ctx, path, faults))
		}
		r.last = append(r.last, func() { r.fail(r.undoEntries(ctx, path, unseal)) })
	}
	return elsewhere, r.undoEntries(ctx, path, faults)
}

// undoEntries undoes entries of the journal at path, and marks them as done.
func (r *recovery) undoEntries(ctx context.Context, path string, entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	journal, err := OpenJournal(path, entries[0].Run)
	if err != nil {
		return err
	}
	defer journal.Close()
	journal.SetCluster(r.cluster)
	for _, e := range entries {
		r.entry = e
		err := r.reportKept(r.undo(ctx, e.Ref))
		r.entry = Entry{}
		switch {
		case errors.Is(err, errPostponed):
			slog.Warn("cannot clean up after a run: fix the cause, and run `vaultproof recover` with the same --context and --artifacts",
				"run", e.Run, "reason", err.Error())
		case err != nil:
			r.fail(fmt.Errorf("undoing %s of run %s: %w", e.Ref, e.Run, err))
		default:
			r.fail(journal.Done(e.Ref))
		}
	}
	return nil
}

// removeChaos deletes the object if it has the labels of a dead run. A name in a file is not enough to delete it.
func removeChaos(ctx context.Context, r *recovery, ref Ref) (removed bool, err error) {
	object := v1alpha1.AllKinds()[ref.Kind].SpawnObject()
	err = r.chaos.Get(ctx, ctrl.ObjectKey{Namespace: ref.Namespace, Name: ref.Name}, object)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", ref, err)
	}
	if r.keepsObjectsOf(ctx, object.GetLabels()[runLabel]) {
		return false, nil
	}
	// A library user may give the journal and the Env different run IDs.
	if err := runMarks("").Prove(object); err != nil {
		return false, err
	}
	// The journal does not record whether the storage has a lock.
	env := &Env{Config: r.config, Client: r.client, Chaos: r.chaos, DataElsewhere: r.dataElsewhere, NoStorageLock: true}
	err = env.remove(ctx, object, ref)
	return err == nil || errors.Is(err, errStripped), err
}

// sweepChaos deletes all objects of a kind that have the label of a dead run.
func (r *recovery) sweepChaos(ctx context.Context, kind string) error {
	list := chaosKinds[kind].SpawnList()
	err := r.chaos.List(ctx, list, ctrl.MatchingLabels{managedBy: managedByValue}, ctrl.HasLabels{runLabel})
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
		return nil // Chaos Mesh is not installed
	}
	if apierrors.IsForbidden(err) {
		slog.Debug("cannot list Chaos Mesh objects of earlier runs", "kind", kind, "reason", err.Error())
		return nil // this user has created none
	}
	if err != nil {
		return fmt.Errorf("listing objects of kind %s: %w", kind, err)
	}
	for _, object := range list.GetItems() {
		if r.keepsObjectsOf(ctx, object.GetLabels()[runLabel]) {
			continue
		}
		r.fail(r.undo(ctx, Ref{Kind: kind, Namespace: object.GetNamespace(), Name: object.GetName()}))
	}
	return nil
}

func (r *recovery) sweepPods(ctx context.Context) error {
	pods, err := r.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: leftovers})
	if err != nil {
		return fmt.Errorf("listing pods of earlier runs: %w", err)
	}
	for _, p := range pods.Items {
		if kube.Needed(p.Annotations) || r.keepsObjectsOf(ctx, p.Labels[runLabel]) {
			continue
		}
		err := r.provePod(ctx, &p)
		if err == nil {
			//lint:ignore disruption provePod has proved that a run created this helper pod
			err = kube.DeleteOwned(ctx, r.client.CoreV1().Pods(p.Namespace), &p)
		}
		r.deleted(Ref{Kind: kindPod, Namespace: p.Namespace, Name: p.Name}, err)
	}
	return nil
}

// provePod returns an [owned.Kept] unless a run created the pod or its Job. The permission to get Jobs is optional.
func (r *recovery) provePod(ctx context.Context, pod *corev1.Pod) error {
	marks, owner := runMarks(pod.Labels[runLabel]), metav1.GetControllerOf(pod)
	if owner == nil || owner.Kind != "Job" {
		return marks.Prove(pod)
	}
	job, err := r.client.BatchV1().Jobs(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return nil // DeleteOwned still keeps a pod that an operator has changed
	}
	if err != nil {
		return err
	}
	return marks.Prove(job)
}

// deleted records the result of deleting an object that a run left behind.
func (r *recovery) deleted(ref Ref, err error) {
	switch {
	case apierrors.IsForbidden(err):
		// A run with more permissions left it. It is not a fault and does not block other runs.
		slog.Warn("cannot delete an object left by an earlier run: permission denied", "object", ref.String(), "why", err.Error())
	case err != nil && !apierrors.IsNotFound(err):
		r.fail(fmt.Errorf("deleting %s: %w", ref, err))
	default:
		r.removed(ref)
	}
}

// RecoverNamespaces deletes the namespaces with this name prefix that earlier runs left behind, and undoes
// nothing else. It is for callers that create a namespace of their own. Without permission to list Leases
// it cannot determine which runs are alive, and deletes nothing.
func RecoverNamespaces(ctx context.Context, client kubernetes.Interface, prefix string) error {
	r := &recovery{client: client, runs: &runs{client: client}}
	r.fail(r.sweepNamespaces(ctx, prefix))
	return errors.Join(r.errs...)
}

func (r *recovery) sweepNamespaces(ctx context.Context, prefix string) error {
	list, err := r.client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: leftovers})
	if err != nil {
		return fmt.Errorf("listing namespaces of earlier runs: %w", err)
	}
	for _, n := range list.Items {
		if !strings.HasPrefix(n.Name, prefix) || r.keepsObjectsOf(ctx, n.Labels[runLabel]) {
			continue
		}
		r.deleted(Ref{Kind: kindNamespace, Name: n.Name}, r.deleteNamespace(ctx, &n))
	}
	return nil
}

// deleteNamespace deletes a namespace that has the labels of a dead run.
func (r *recovery) deleteNamespace(ctx context.Context, namespace *corev1.Namespace) error {
	if namespace.Labels[RehearsalLabel] == "" {
		return kube.DeleteNamespace(ctx, r.client, namespace)
	}
	if err := StopCopies(ctx, r.client, namespace.Name); err != nil {
		return err
	}
	return DeleteRehearsal(ctx, r.client, namespace)
}
