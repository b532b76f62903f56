package fault

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var byKubectl = metav1.PatchOptions{FieldManager: "kubectl"}

// killedRun returns the Env of a run that never undoes its faults, and its artifacts directory.
func killedRun(t *testing.T, client kubernetes.Interface) (*Env, string) {
	t.Helper()
	dir := leftBy(t, Ref{Kind: kindPod, Name: "prober"})
	journal, err := OpenJournal(filepath.Join(dir, "r1", JournalFile), "r1")
	testutil.Must(t, err)
	t.Cleanup(func() { journal.Close() })
	return &Env{Client: client, Namespace: "vault", Container: "vault", RunID: "r1", Journal: journal}, dir
}

// expectKept recovers twice. The first recovery must undo nothing and print a command, unless that is empty. The
// second must find nothing to do.
func expectKept(t *testing.T, client kubernetes.Interface, dir string, means Means, command string) {
	t.Helper()
	for _, want := range []string{command, ""} {
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
		done, err := (&recovery{client: client, chaos: chaos, means: means}).all(t.Context(), dir)
		testutil.Must(t, err)
		if len(done.Removed) > 0 {
			t.Errorf("undid %v", done.Removed)
		}
		got := ""
		for _, k := range done.Kept {
			got += k.Command
		}
		if got != want {
			t.Errorf("printed the command %q, want %q", got, want)
		}
	}
}

func TestRecoverKeepsAnOperatorsEditOfARole(t *testing.T) {
	const grant = `kubectl --context CONTEXT -n vault patch role registration --type=json --patch ` +
		`'[{"op":"add","path":"/rules/-","value":{"verbs":["patch"],"apiGroups":[""],"resources":["pods"]}}]'`
	for name, c := range map[string]struct {
		rule        rbacv1.PolicyRule
		journalLost bool
		command     string
	}{
		"edited":                   {rule("list"), false, grant},
		"edited, journal was lost": {rule("list"), true, grant},
		"restored by GitOps":       {rule("get", "patch"), false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			client := authorizing(&rbacv1.Role{ObjectMeta: labelled("registration", nil), Rules: []rbacv1.PolicyRule{rule("get", "patch")}},
				"vault", new(false))
			env, dir := killedRun(t, client)
			_, err := (&PatchDenied{Env: env, ServiceAccount: "vault", Pod: "vault-0"}).Inject(t.Context())
			testutil.Must(t, err)
			roles := client.RbacV1().Roles("vault")
			role, err := roles.Get(t.Context(), "registration", metav1.GetOptions{})
			testutil.Must(t, err)
			role.Rules = []rbacv1.PolicyRule{c.rule}
			_, err = roles.Update(t.Context(), role, metav1.UpdateOptions{FieldManager: "kubectl"})
			testutil.Must(t, err)
			if c.journalLost {
				dir = t.TempDir()
			}
			expectKept(t, client, dir, Means{}, c.command)
			now, err := roles.Get(t.Context(), "registration", metav1.GetOptions{})
			testutil.Must(t, err)
			if !reflect.DeepEqual(now.Rules, role.Rules) {
				t.Errorf("the rules are %v, want the operator's", now.Rules)
			}
			if len(now.Annotations) > 0 {
				t.Errorf("the Role still has the annotations %v", now.Annotations)
			}
		})
	}
}

func setUnschedulable(t *testing.T, client kubernetes.Interface, value string) {
	t.Helper()
	_, err := client.CoreV1().Nodes().Patch(t.Context(), "n", types.MergePatchType, []byte(`{"spec":{"unschedulable":`+value+`}}`), byKubectl)
	testutil.Must(t, err)
}

func TestRecoverKeepsAnOperatorsCordon(t *testing.T) {
	client := fake.NewClientset(nodeN())
	env, dir := killedRun(t, client)
	testutil.Must(t, env.cordon(t.Context(), Ref{Kind: KindCordon, Name: "n"}))
	setUnschedulable(t, client, "null")
	setUnschedulable(t, client, "true")
	expectKept(t, client, dir, Means{}, "kubectl --context CONTEXT uncordon n")
	if !readNode(t, client).Spec.Unschedulable {
		t.Error("the node was uncordoned")
	}
}

func TestLiveRunKeepsAnOperatorsCordon(t *testing.T) {
	client, ref := fake.NewClientset(nodeN()), Ref{Kind: KindCordon, Name: "n"}
	env, dir := killedRun(t, client)
	testutil.Must(t, env.cordon(t.Context(), ref))
	setUnschedulable(t, client, "null")
	setUnschedulable(t, client, "true")
	if err := env.release(t.Context(), ref); !owned.IsKept(err) {
		t.Errorf("got %v, want a kept node", err)
	}
	expectKept(t, client, dir, Means{}, "")
	if !readNode(t, client).Spec.Unschedulable {
		t.Error("the node was uncordoned")
	}
}

// Earlier releases set no field manager, so the API server recorded the name of the program.
func TestRecoverUncordonsForAnEarlierRelease(t *testing.T) {
	client := fake.NewClientset(nodeN())
	patch := `{"metadata":{"annotations":{"vaultproof.dev/cordon":"vaultproof run r1"}},"spec":{"unschedulable":true}}`
	_, err := client.CoreV1().Nodes().Patch(t.Context(), "n", types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: "shop.test"})
	testutil.Must(t, err)
	_, err = uncordon(t.Context(), client, Ref{Kind: KindCordon, Name: "n"}, ofRun)
	testutil.Must(t, err)
	if node := readNode(t, client); node.Spec.Unschedulable || len(node.Annotations) > 0 {
		t.Errorf("unschedulable: %t, annotations: %v", node.Spec.Unschedulable, node.Annotations)
	}
}

func TestRecoverKeepsAHoldThatAnOperatorTookOver(t *testing.T) {
	client := fake.NewClientset(&corev1.Pod{ObjectMeta: marked("vault-0", HoldAnnotation, "incident 7")})
	dir := leftBy(t, Ref{Kind: KindHold, Namespace: "vault", Name: "vault-0"})
	expectKept(t, client, dir, Means{}, "kubectl --context CONTEXT -n vault annotate pod vault-0 vaultproof.dev/hold-")
}

// The precondition protects a hold that an operator sets between the read and the patch.
func TestReleaseHoldRequiresTheVersionThatItRead(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: marked("vault-0", HoldAnnotation, runAnnotation("r1"))}
	pod.UID, pod.ResourceVersion = "u", "7"
	client, patch := fake.NewClientset(pod), ""
	client.PrependReactor("patch", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
		patch = string(a.(k8stesting.PatchAction).GetPatch())
		return false, nil, nil
	})
	testutil.Must(t, ReleaseHold(t.Context(), client, Ref{Kind: KindHold, Namespace: "vault", Name: "vault-0"}))
	if want := `{"metadata":{"annotations":null,"resourceVersion":"7","uid":"u"}}`; patch != want {
		t.Errorf("the patch is %s, want %s", patch, want)
	}
}

func TestRecoverKeepsALabelThatVaultHasSetSince(t *testing.T) {
	client := labelledPods("true", "false")
	_, err := client.CoreV1().Pods("vault").Patch(t.Context(), "vault-1", types.MergePatchType,
		[]byte(`{"metadata":{"labels":{"vault-active":"true"}}}`), metav1.PatchOptions{FieldManager: "vault"})
	testutil.Must(t, err)
	ref := Ref{Kind: kindLabel, Namespace: "vault", Name: "vault-1/" + active}
	expectKept(t, client, leftBy(t, ref), Means{}, "kubectl --context CONTEXT -n vault label pod vault-1 vault-active=false --overwrite")
	ref.Detail = "the UID of a deleted pod"
	expectKept(t, labelledPods("true", "true"), leftBy(t, ref), Means{}, "")
}

func TestRecoverKeepsANodeThatWasPoweredOffAgain(t *testing.T) {
	lease := &coordinationv1.Lease{Namespace: leaseNamespace, Name: "n"}
	lease.Spec.RenewTime = new(metav1.NowMicro())
	client, power := fake.NewClientset(lease), &plug{off: map[string]bool{}}
	env, dir := killedRun(t, client)
	_, err := (&PowerOff{Env: env, Power: power, Node: "n"}).Inject(t.Context())
	testutil.Must(t, err)
	lease.Spec.RenewTime.Time = lease.Spec.RenewTime.Add(30 * time.Second)
	_, err = client.CoordinationV1().Leases(leaseNamespace).Update(t.Context(), lease, metav1.UpdateOptions{})
	testutil.Must(t, err)
	expectKept(t, client, dir, Means{Power: power}, "docker start n")
	if !power.off["n"] {
		t.Error("the node was powered on")
	}
	// Without power control, a node that an operator has started does not fail every later run.
	expectKept(t, client, leftBy(t, Ref{Kind: KindNode, Name: "n", Detail: time.Now().Format(time.RFC3339)}), Means{}, "")
}

func TestRecoverKeepsAVersionThatWasDisabledAgain(t *testing.T) {
	client, store := fake.NewClientset(), twoShares()
	env, dir := killedRun(t, client)
	_, err := (&CustodyLoss{Custody: store, Journal: env.Journal, Secrets: []string{"share-1"}}).Inject(t.Context())
	testutil.Must(t, err)
	store.change(t, true)
	store.change(t, false)
	expectKept(t, client, dir, Means{Versions: store}, "gcloud secrets versions enable 1 --secret share-1")
}

func TestRecoverResumesOnlyTheProcessesThatTheRunStopped(t *testing.T) {
	for name, c := range map[string]struct {
		after   time.Duration
		change  func(*nodeChange)
		scripts []string
		kept    bool
	}{
		"before the timer":     {0, func(*nodeChange) {}, []string{continueScript, cancelScript}, false},
		"after the timer":      {time.Hour, func(*nodeChange) {}, []string{listStoppedScript}, true},
		"the timer was killed": {time.Hour, func(c *nodeChange) { c.Daemon = "another" }, []string{continueScript}, false},
		"the pod was replaced": {0, func(c *nodeChange) { c.Pod = "another" }, nil, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var scripts []string
			env := aCluster(t, func(script string, _ kube.Command) (string, error) {
				scripts = append(scripts, script)
				return map[string]string{detachScript: "17", listStoppedScript: "process 42\n"}[script], nil
			})
			injected, err := (&ProcessStop{Env: env, Pod: "vault-0", Duration: time.Minute}).Inject(t.Context())
			testutil.Must(t, err)
			ref, change := openEntries(t, env.Journal.file.Name())[0].Ref, injected.(*processStopped).nodeChange
			c.change(&change)
			ref.Detail, scripts = detailOf(change), nil
			time.Sleep(c.after)
			_, err = env.undoAction(t.Context(), Entry{Ref: ref}, continueScript, endsWithProcess)
			if !slices.Equal(scripts, c.scripts) {
				t.Errorf("%s: ran %q, want %q", name, scripts, c.scripts)
			}
			if got := err != nil && strings.Contains(err.Error(), "kill -CONT 42"); got != c.kept {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}
