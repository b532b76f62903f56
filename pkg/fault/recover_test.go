package fault

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func labelled(name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "vault", Name: name, Labels: labels}
}

func chaosScheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	if err := errors.Join(v1alpha1.AddToScheme(s), corev1.AddToScheme(s)); err != nil {
		t.Fatal(err)
	}
	return s
}

var (
	ofARun = map[string]string{managedBy: managedByValue, runLabel: "r1"}
	ours   = map[string]string{managedBy: managedByValue} // the stack's own
)

func TestRecoverRemovesOnlyObjectsOfRuns(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "r1"), 0o755); err != nil {
		t.Fatal(err)
	}
	journal, err := OpenJournal(filepath.Join(dir, "r1", JournalFile), "r1")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"journalled", "foreign", "of-no-run", "gone"} {
		if err := journal.Begin(Ref{Kind: v1alpha1.KindNetworkChaos, Namespace: "vault", Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	journal.Close()

	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(
		&v1alpha1.NetworkChaos{ObjectMeta: labelled("journalled", ofARun)},
		&v1alpha1.NetworkChaos{ObjectMeta: labelled("of-no-run", ours)},
		&v1alpha1.NetworkChaos{ObjectMeta: labelled("foreign", nil)},
		&v1alpha1.PodChaos{ObjectMeta: labelled("left", ofARun)},
		&v1alpha1.PodChaos{ObjectMeta: labelled("others", map[string]string{runLabel: "r1"})},
	).Build()
	client := fake.NewClientset(
		&corev1.Pod{ObjectMeta: labelled("twin", ofARun)},
		&corev1.Pod{ObjectMeta: labelled("vault-0", ours)},
		&corev1.Namespace{Name: "probes", Labels: ofARun},
		&corev1.Namespace{Name: "vaultproof-capture-r1", Labels: ofARun},
		&corev1.Namespace{Name: "vaultproof-capture-of-a-user"},
		&corev1.Namespace{Name: "vault", Labels: ours},
	)
	done, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), dir)
	if err != nil || len(done.Kept) != 2 {
		t.Errorf("kept %v (%v), want the two objects that belong to no run", done.Kept, err)
	}
	want := []string{"NetworkChaos vault/journalled", "PodChaos vault/left", "Pod vault/twin", "Namespace probes", "Namespace vaultproof-capture-r1"}
	if !slices.Equal(done.Removed, want) {
		t.Errorf("removed %v, want %v", done.Removed, want)
	}
	for _, name := range []string{"foreign", "of-no-run"} {
		if err := chaos.Get(t.Context(), ctrl.ObjectKey{Namespace: "vault", Name: name}, &v1alpha1.NetworkChaos{}); err != nil {
			t.Errorf("%s is gone: %v", name, err)
		}
	}
	if _, err := client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{}); err != nil {
		t.Errorf("a pod of the stack is gone: %v", err)
	}
	for _, name := range []string{"vault", "vaultproof-capture-of-a-user"} {
		if _, err := client.CoreV1().Namespaces().Get(t.Context(), name, metav1.GetOptions{}); err != nil {
			t.Errorf("namespace %s, which belongs to no run, was deleted: %v", name, err)
		}
	}
	file, err := os.Open(filepath.Join(dir, "r1", JournalFile))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if open, _, err := Open(file); err != nil || len(open) != 0 {
		t.Errorf("open entries %v (%v), want none", open, err)
	}
}

// Upgrade checks and leak scans claim no Vault, but still need their pods.
func TestRequiredPodIsNotDeleted(t *testing.T) {
	needed, over := labelled("twin", ofARun), labelled("twin-of-yesterday", ofARun)
	needed.Annotations, over.Annotations = kube.NeededFor(time.Minute), kube.NeededFor(-time.Minute)
	client := fake.NewClientset(&corev1.Pod{ObjectMeta: needed}, &corev1.Pod{ObjectMeta: over})
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	done, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), t.TempDir())
	if err != nil || !slices.Equal(done.Removed, []string{"Pod vault/twin-of-yesterday"}) {
		t.Errorf("removed %v (%v), want the pod that is not needed any more", done.Removed, err)
	}
}

// Leftovers of a killed run with more permissions, on another Vault, must not prevent this run.
func TestForbiddenDeletionDoesNotFailRecovery(t *testing.T) {
	ofARun := map[string]string{managedBy: managedByValue, runLabel: "r1"}
	client := fake.NewClientset(
		&corev1.Pod{Namespace: "default", Name: "guest", Labels: ofARun},
		&corev1.Namespace{Name: "probes", Labels: ofARun},
	)
	client.PrependReactor("delete", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", nil)
	})
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	if done, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), t.TempDir()); err != nil || len(done.Removed) != 0 {
		t.Errorf("removed %v, error %v", done.Removed, err)
	}
}

func TestRecoverWithoutLeftovers(t *testing.T) {
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	done, err := (&recovery{client: fake.NewClientset(), chaos: chaos}).all(t.Context(), t.TempDir())
	if err != nil || len(done.Removed) != 0 {
		t.Errorf("removed %v, error %v", done.Removed, err)
	}
}

func TestNothingIsInjectedWithoutARecord(t *testing.T) {
	journal, err := OpenJournal(filepath.Join(t.TempDir(), JournalFile), "r")
	if err != nil {
		t.Fatal(err)
	}
	journal.Close() // as if the disk were gone
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	env := &Env{Chaos: chaos, Namespace: "vault", RunID: "r", Journal: journal}
	object := &v1alpha1.PodChaos{ObjectMeta: env.objectMeta("kill", "vault-0")}
	if _, err := env.create(t.Context(), object); err == nil {
		t.Error("created without a record")
	}
	var list v1alpha1.PodChaosList
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 0 {
		t.Errorf("%d objects exist (%v), want none", len(list.Items), err)
	}
}

// The API server may have created the object despite the error. The fault must not stay active for the rest of the run.
func TestObjectIsRemovedAfterALostResponse(t *testing.T) {
	env := aCluster(t, nil)
	lost := errors.New("the connection was reset")
	env.Chaos = ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, client ctrl.WithWatch, object ctrl.Object, options ...ctrl.CreateOption) error {
			return errors.Join(client.Create(ctx, object, options...), lost)
		},
	}).Build()
	if _, err := env.create(t.Context(), env.sigkill("kill", "vault-0", "vault")); !errors.Is(err, lost) {
		t.Errorf("%v, want %v", err, lost)
	}
	var list v1alpha1.PodChaosList
	if err := env.Chaos.List(t.Context(), &list); err != nil || len(list.Items) > 0 {
		t.Errorf("%d objects are left (%v), want none", len(list.Items), err)
	}
	if open := openEntries(t, env.Journal.file.Name()); len(open) > 0 {
		t.Errorf("the journal has %v to undo", open)
	}
}

func TestFaultsAreRefusedBeforeTheyStart(t *testing.T) {
	running := corev1.ContainerStatus{Name: "vault", ContainerID: "containerd://a", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}, Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{running}}}
	env := &Env{Client: fake.NewClientset(pod), Chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build(), Namespace: "vault", Container: "vault", RunID: "r"}
	env.commands = func(context.Context, kube.Command) (string, error) { return "", errors.New("there is no shell") }
	for name, f := range map[string]Fault{
		"no daemon for a kill":      &ProcessKill{Env: env, Pod: "vault-0"},
		"no daemon for a partition": &ZonePartition{Env: env, Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1"}},
		"no pods outside":           &ZonePartition{Env: env, Zone: "a", Inside: []string{"vault-0"}},
		"no such container":         &ProcessKill{Env: &Env{Client: env.Client, Namespace: "vault", Container: "other"}, Pod: "vault-0"},
	} {
		if _, err := f.Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: %v, want ErrUnavailable", name, err)
		}
	}
}

func TestStuckFinalizerIsRemovedAndReported(t *testing.T) {
	object := &v1alpha1.NetworkChaos{ObjectMeta: labelled("stuck", ofARun)}
	object.Finalizers = []string{"chaos-mesh/records"}
	object.Status.Experiment.Records = []*v1alpha1.Record{
		{Id: "vault/vault-0", Phase: v1alpha1.Injected}, {Id: "vault/vault-0/vault", Phase: v1alpha1.Injected}, {Id: "vault/vault-1", Phase: v1alpha1.NotInjected},
	}
	stuckSoon(t)
	var deleted []string
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(object, claimedPod("vault-0"), claimedPod("vault-1")).
		WithInterceptorFuncs(replacing(corev1.ConditionTrue, &deleted)).Build()
	err := sharingPods(t, &Env{Client: fake.NewClientset(), Chaos: chaos}).remove(t.Context(), object, refOf(object))
	if !errors.Is(err, errStripped) {
		t.Errorf("error %v, want errStripped", err)
	}
	if !slices.Equal(deleted, []string{"vault-0"}) {
		t.Errorf("replaced %v, want the pod where the fault was not undone", deleted)
	}
	if err := chaos.Get(t.Context(), ctrl.ObjectKeyFromObject(object), object); ctrl.IgnoreNotFound(err) != nil || err == nil {
		t.Errorf("the object is there still (%v)", err)
	}
}

// A stripped fault must not hide one that could not be undone at all.
func TestRecoverReportsStrippedAndFailedSeparately(t *testing.T) {
	dir := leftBy(t, Ref{Kind: v1alpha1.KindNetworkChaos, Namespace: "vault", Name: "stuck"})
	leaveIn(t, filepath.Join(dir, "r2", JournalFile), "", Ref{Kind: KindNode, Name: "n"}) // there is no power control
	object := &v1alpha1.NetworkChaos{ObjectMeta: labelled("stuck", ofARun)}
	object.Finalizers = []string{"chaos-mesh/records"}
	old := stripAfter
	stripAfter = 3 * pollEvery
	t.Cleanup(func() { stripAfter = old })
	r := &recovery{client: fake.NewClientset(), chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(object).Build()}
	done, err := r.all(t.Context(), dir)
	if err == nil || errors.Is(err, errStripped) || !strings.Contains(err.Error(), "start its machine") {
		t.Errorf("error %v, want only the node's", err)
	}
	if want := []string{"NetworkChaos vault/stuck"}; !slices.Equal(done.Stripped, want) || !slices.Equal(done.Removed, want) {
		t.Errorf("stripped %v, removed %v; want %v in both", done.Stripped, done.Removed, want)
	}
	if open := openEntries(t, filepath.Join(dir, "r1", JournalFile)); len(open) > 0 {
		t.Errorf("%v is open still", open)
	}
}

func TestPodDeleteHasItsWitness(t *testing.T) { synctest.Test(t, testPodDeleteHasItsWitness) }

func testPodDeleteHasItsWitness(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil)}
	pod.UID = "old"
	env := &Env{Client: fake.NewClientset(pod), Namespace: "vault"}
	injected, err := (&PodDelete{Env: env, Pod: "vault-0"}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if w, err := injected.Witness(t.Context()); err != nil || !strings.Contains(w.Evidence, "UID old was deleted") {
		t.Errorf("witness %q (%v)", w.Evidence, err)
	}
	stays := &podDeleted{fault: &PodDelete{Env: &Env{Client: fake.NewClientset(pod), Namespace: "vault"}, Pod: "vault-0"}, uid: "old"}
	ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := stays.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("a pod that stays: %v, want ErrNoWitness", err)
	}
}

// A process that hangs on SIGTERM uses its entire grace period, and the fault still counts.
func TestPodDeleteWaitsForTheGracePeriod(t *testing.T) {
	grace := int64(45)
	pod := &corev1.Pod{Name: "vault-0", Namespace: "vault", UID: "old"}
	for want, seconds := range map[time.Duration]*int64{75 * time.Second: &grace, 60 * time.Second: nil} {
		pod.Spec.TerminationGracePeriodSeconds = seconds
		env := &Env{Client: fake.NewClientset(pod.DeepCopy()), Namespace: "vault"}
		injected, err := (&PodDelete{Env: env, Pod: "vault-0"}).Inject(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		patient, ok := injected.(SlowWitness)
		if !ok || patient.Patience() != want {
			t.Errorf("a deleted pod with grace period %v has the witness timeout %v, want %s", seconds, patient, want)
		}
	}
}

// leftBy returns a journal directory in which a dead run has left ref open.
func leftBy(t *testing.T, ref Ref) string {
	t.Helper()
	dir := t.TempDir()
	leaveIn(t, filepath.Join(dir, "r1", JournalFile), "", ref)
	return dir
}

// leaveIn writes the journal of a dead run that left ref open on a cluster.
func leaveIn(t *testing.T, path, cluster string, ref Ref) {
	t.Helper()
	if err := os.Mkdir(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	journal, err := OpenJournal(path, filepath.Base(filepath.Dir(path)))
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	journal.SetCluster(cluster)
	if err := journal.Begin(ref); err != nil {
		t.Fatal(err)
	}
}

func TestRecoverUndoesTheClockSkewOfAnEarlierRelease(t *testing.T) {
	dir := leftBy(t, Ref{Kind: "TimeChaos", Namespace: "vault", Name: "clock"})
	skew := &v1alpha1.TimeChaos{ObjectMeta: labelled("clock", ofARun)}
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(skew).Build()
	done, err := (&recovery{client: fake.NewClientset(), chaos: chaos}).all(t.Context(), dir)
	if err != nil || !slices.Equal(done.Removed, []string{"TimeChaos vault/clock"}) {
		t.Errorf("removed %v (%v), want the TimeChaos", done.Removed, err)
	}
	if err := chaos.Get(t.Context(), ctrl.ObjectKeyFromObject(skew), skew); !apierrors.IsNotFound(err) {
		t.Errorf("reading the TimeChaos returned %v, want it deleted", err)
	}
}

// Recovery enables disabled secret versions, or reports which ones to enable.
func TestRecoverEnablesVersions(t *testing.T) {
	dir := leftBy(t, Ref{Kind: kindSecretVersion, Namespace: "share-0", Name: "1"})
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	r := &recovery{client: fake.NewClientset(), chaos: chaos}
	if _, err := r.all(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "enable version 1 of secret share-0") {
		t.Errorf("without a key store: %v, want the version to enable", err)
	}
	store := twoShares()
	r = &recovery{client: fake.NewClientset(), chaos: chaos, means: Means{Versions: store}}
	done, err := r.all(t.Context(), dir)
	if err != nil || store.state["share-0"][1].State != custody.Enabled || !slices.Equal(done.Removed, []string{"SecretVersion share-0/1"}) {
		t.Errorf("versions %v (%v), undone %v; want version 1 enabled and reported", store.state["share-0"], err, done.Removed)
	}
}

func TestRecoverReleasesHolds(t *testing.T) {
	dir := leftBy(t, Ref{Kind: KindHold, Namespace: "vault", Name: "vault-0"})
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil)}
	pod.Annotations = map[string]string{HoldAnnotation: runAnnotation("r1")}
	client := fake.NewClientset(pod)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	_, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), dir)
	now, getErr := client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{})
	if err != nil || getErr != nil || now.Annotations[HoldAnnotation] != "" {
		t.Errorf("annotations %v (%v, %v), want no hold", now.Annotations, err, getErr)
	}
}
