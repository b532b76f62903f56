package fault

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func runOn(client kubernetes.Interface, id string) *Env {
	return &Env{Client: client, Namespace: "vault", RunID: id}
}

func mustClaim(t *testing.T, e *Env) *Claim {
	t.Helper()
	claim, err := e.Claim(t.Context())
	if err != nil || claim == nil {
		t.Fatalf("run %s has claim %v (%v)", e.RunID, claim, err)
	}
	return claim
}

func TestAVaultIsTestedByOneRunAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		first := mustClaim(t, runOn(client, "r1"))
		time.Sleep(time.Hour)
		_, err := runOn(client, "r2").Claim(t.Context())
		if !errors.Is(err, ErrClaimed) || !strings.Contains(err.Error(), "run r1 on ") || !strings.Contains(err.Error(), " until ") {
			t.Errorf("a second run: %v, want the holder of the claim and its expiry", err)
		}
		if err := first.Release(t.Context()); err != nil {
			t.Error(err)
		}
		if err := mustClaim(t, runOn(client, "r2")).Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestAClaimedClusterNamesItsRun(t *testing.T) {
	client := fake.NewClientset()
	claimed := func() string {
		run, err := Claimed(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		return run
	}
	if run := claimed(); run != "" {
		t.Errorf("%s has a cluster without claims", run)
	}
	claim := mustClaim(t, runOn(client, "r1"))
	if run := claimed(); !strings.HasPrefix(run, "run r1 on ") {
		t.Errorf("%q has the cluster, want run r1", run)
	}
	if err := claim.Release(t.Context()); err != nil {
		t.Error(err)
	}
	if run := claimed(); run != "" {
		t.Errorf("%s has a cluster that was released", run)
	}
}

func TestTheSuccessorOfAKilledRunStartsSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		if _, err := runOn(client, "r1").createClaim(t.Context()); err != nil { // never renewed
			t.Fatal(err)
		}
		began := time.Now()
		claim := mustClaim(t, runOn(client, "r2"))
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("it took %s", took)
		}
		if err := claim.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestAKilledRunIsNotAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		lease, err := runOn(client, "r1").createClaim(t.Context()) // never renewed
		if err != nil {
			t.Fatal(err)
		}
		lease.UID = "that of " + types.UID(t.Name())
		if _, err := client.CoordinationV1().Leases("vault").Update(t.Context(), lease, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []time.Duration{claimTTL, 0} { // the second call uses the cached result
			began := time.Now()
			if run, err := Alive(t.Context(), client); run != "" || err != nil {
				t.Errorf("%q is alive (%v), want none", run, err)
			}
			if took := time.Since(began); took < want || want == 0 && took > 0 {
				t.Errorf("it took %s, want %s", took, want)
			}
		}
		claim := mustClaim(t, runOn(client, "r2"))
		if run, err := Alive(t.Context(), client); !strings.HasPrefix(run, "run r2 on ") {
			t.Errorf("%q is alive (%v), want run r2", run, err)
		}
		if err := claim.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestReleaseReportsALapsedClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		claim := mustClaim(t, runOn(client, "r1"))
		if err := client.CoordinationV1().Leases("vault").Delete(t.Context(), claimName, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * claimEvery)
		if err := claim.Release(t.Context()); !errors.Is(err, errLeaseExpired) {
			t.Errorf("%v, want errLapsed", err)
		}
	})
}

// leftoversOf returns one of each kind of object that recovery looks for.
func leftoversOf(t *testing.T, run string) ([]runtime.Object, *v1alpha1.PodChaos) {
	t.Helper()
	labels := map[string]string{managedBy: managedByValue, runLabel: run}
	node := &corev1.Node{ObjectMeta: marked("node-"+run, cordonAnnotation, runAnnotation(run)), Spec: corev1.NodeSpec{Unschedulable: true}}
	node.Namespace = ""
	role := cutRole(t, "role-"+run, []rbacv1.PolicyRule{rule("patch")}, nil)
	role.Annotations[runLabel] = run
	return []runtime.Object{
		node, role,
		&corev1.Pod{ObjectMeta: marked("held-"+run, HoldAnnotation, runAnnotation(run))},
		&corev1.Pod{ObjectMeta: labelled("pod-"+run, labels)},
		&corev1.Namespace{Name: "namespace-" + run, Labels: labels},
	}, &v1alpha1.PodChaos{ObjectMeta: labelled("chaos-"+run, labels)}
}

func TestRecoverSkipsLiveRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alive, aliveChaos := leftoversOf(t, "r1")
		dead, deadChaos := leftoversOf(t, "r2")
		client := fake.NewClientset(append(alive, dead...)...)
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(aliveChaos, deadChaos).Build()
		claim := mustClaim(t, runOn(client, "r1"))
		killed := runOn(client, "r2")
		killed.Namespace = "other"
		if _, err := killed.createClaim(t.Context()); err != nil {
			t.Fatal(err)
		}
		dir := leftBy(t, Ref{Kind: KindCordon, Name: "node-r1"})
		// This entry was undone from another machine, and the live run has cordoned the node since.
		leaveIn(t, filepath.Join(dir, "r3", JournalFile), "", Ref{Kind: KindCordon, Name: "node-r1"})
		heal := func(context.Context) error { t.Error("the key store fault of a running test was undone"); return nil }
		done, err := (&recovery{client: client, chaos: chaos, means: Means{Heal: heal}}).all(t.Context(), dir)
		want := []string{"Cordon node-r2", "Hold vault/held-r2", "Role vault/role-r2", "PodChaos vault/chaos-r2", "Pod vault/pod-r2", "Namespace namespace-r2", "Lease other/" + claimName}
		if err != nil || !slices.Equal(done.Removed, want) || !done.Alive {
			t.Errorf("undid %v (%v, another alive: %t), want %v", done.Removed, err, done.Alive, want)
		}
		if open := openEntries(t, filepath.Join(dir, "r1", JournalFile)); len(open) != 1 {
			t.Errorf("the journal of the live run has the open entries %v, want its cordon", open)
		}
		if err := claim.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// An upgrade rehearsal claims the namespace that it creates. The next one deletes the namespace of a killed rehearsal,
// even if that had no claim yet.
func TestNamespacesOfDeadRunsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made := func(name string, labels map[string]string) *corev1.Namespace {
			return &corev1.Namespace{Name: name, Labels: labels}
		}
		of := func(run string) map[string]string { return runOn(nil, run).labels() }
		client := fake.NewClientset(made("try-alive", of("alive")), made("try-killed", of("killed")), made("try-early", of("early")),
			made("try-others", nil), made("other-killed", of("killed")))
		alive := mustClaim(t, &Env{Client: client, Namespace: "try-alive", RunID: "alive"})
		killed := mustClaim(t, &Env{Client: client, Namespace: "try-killed", RunID: "killed"})
		killed.end() // as if its process had died
		if err := RecoverNamespaces(t.Context(), client, "try-"); err != nil {
			t.Fatal(err)
		}
		list, err := client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		var left []string
		for _, n := range list.Items {
			left = append(left, n.Name)
		}
		slices.Sort(left)
		if want := []string{"other-killed", "try-alive", "try-others"}; !slices.Equal(left, want) {
			t.Errorf("left are %v, want %v", left, want)
		}
		if err := alive.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestOtherRunsAreLeftAloneWithoutLeasePermissions(t *testing.T) {
	for _, verb := range []string{"create", "list"} {
		left, chaosLeft := leftoversOf(t, "r1")
		client := fake.NewClientset(left...)
		if _, err := runOn(client, "r1").createClaim(t.Context()); err != nil {
			t.Fatal(err)
		}
		client.PrependReactor(verb, "leases", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "leases"}, "", nil)
		})
		claim, err := runOn(client, "r2").Claim(t.Context())
		if claim != nil || err == nil || !strings.Contains(err.Error(), "vaultproof setup") {
			t.Errorf("without permission to %s Leases: claim %v (%v), want a refusal with the fix", verb, claim, err)
		}
		if verb != "list" {
			continue
		}
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(chaosLeft).Build()
		done, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), t.TempDir())
		if len(done.Removed) > 0 {
			t.Errorf("undid %v of a run that may be alive", done.Removed)
		}
		const want = "determining whether run r1 is still running: "
		if err == nil || err.Error() != want+errCannotListLeases.Error() {
			t.Errorf("got the error %v, want one that names the run and the permission", err)
		}
	}
}

func TestRunThatCannotRenewItsLeaseIsRefused(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("patch", "leases", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "leases"}, "", nil)
	})
	if _, err := runOn(client, "r1").Claim(t.Context()); !apierrors.IsForbidden(err) {
		t.Errorf("got %v, want the denial", err)
	}
	if run, err := Claimed(t.Context(), client); run != "" || err != nil {
		t.Errorf("the Lease of %s remains (%v)", run, err)
	}
}

func TestRecoveryWithoutLeftoversNeedsNoLeases(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("list", "leases", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "leases"}, "", nil)
	})
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	_, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), t.TempDir())
	if err != nil {
		t.Error(err)
	}
}
