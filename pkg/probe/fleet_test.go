package probe

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/agent"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// cluster returns a fake client that immediately creates the pods of an indexed Job, with the given status.
func cluster(status corev1.PodStatus) *fake.Clientset {
	client := fake.NewClientset()
	client.PrependReactor("create", "jobs", func(action k8stesting.Action) (bool, runtime.Object, error) {
		job := action.(k8stesting.CreateAction).GetObject().(*batchv1.Job)
		job.Name = "probers-x"
		for i := range int(*job.Spec.Completions) {
			pod := &corev1.Pod{
				Name: fmt.Sprintf("probers-x-%d", i), Namespace: job.Namespace, Labels: map[string]string{"job-name": job.Name},
				Annotations: map[string]string{batchv1.JobCompletionIndexAnnotation: fmt.Sprint(i)}, Status: status}
			if err := client.Tracker().Add(pod); err != nil {
				return true, nil, err
			}
		}
		return false, nil, nil
	})
	return client
}

var runningStatus = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}}

// memberOf returns the member that owns a key.
func memberOf(key string) string {
	return strings.FieldsFunc(key, func(c rune) bool { return c == '/' || c == '-' })[0]
}

func TestAFleetSharesTheLoad(t *testing.T) {
	const size = 3
	vault := fakevault.New("vault-0")
	defer vault.Close()
	opts := every(Options{
		RunID: "run-1", Address: vault.URL, CA: vault.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token,
	}).withDefaults()
	opts.Log, opts.Rate, opts.Image = nil, 300, DefaultImage
	client := cluster(runningStatus)
	f := &Fleet{client: client, opts: opts}
	pods, err := f.run(t.Context(), size)
	if err != nil || !slices.Equal(pods, []string{"probers-x-0", "probers-x-1", "probers-x-2"}) {
		t.Fatalf("pods %v (%v)", pods, err)
	}
	for index, pod := range pods {
		server := httptest.NewServer(agent.New(t.Context(), slog.New(slog.DiscardHandler)).Handler())
		defer server.Close()
		p := &Prober{opts: f.member(index, size), client: client, pod: pod, link: newLink(reach(server.Listener.Addr().String()), func() {}), keepPod: true}
		if err := f.join(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	started := time.Now()
	testutil.Eventually(t, "operations of every member", func() bool {
		return time.Since(started) > 2*time.Second && len(f.AppendHistory(nil)) > 300
	})
	final, err := f.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := f.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Err(); err != nil {
		t.Error(err)
	}
	if jobs, err := client.BatchV1().Jobs("").List(t.Context(), metav1.ListOptions{}); err != nil || len(jobs.Items) > 0 {
		t.Errorf("%d Jobs are left (%v)", len(jobs.Items), err)
	}
	owners := map[string]int{}
	clients := map[int]string{}
	var all []history.Op
	for _, o := range f.AppendHistory(nil) {
		if err := o.Validate(); err != nil {
			t.Fatalf("%+v: %v", o, err)
		}
		owner := memberOf(o.Key)
		owners[owner]++
		if other, used := clients[o.Client]; used && other != owner && o.Client >= 0 {
			t.Fatalf("client %d is used by both %s and %s", o.Client, other, owner)
		}
		clients[o.Client] = owner
		all = append(all, o)
	}
	if len(owners) != size || owners["p0"] < 50 || owners["p2"] < 50 {
		t.Errorf("operations by member: %v", owners)
	}
	journals := map[string]bool{} // a long run has several journals per member
	for name := range final.Journals {
		journals[memberOf(name)] = true
	}
	if len(journals) != size {
		t.Errorf("journals of %v, want some of each member", journals)
	}
	if losses := history.Lost(all, final); len(losses) > 0 {
		t.Errorf("lost %v", losses)
	}
	result, err := history.Linearizable(t.Context(), all)
	if err != nil || !result.OK {
		t.Errorf("the history is %s: %s (%v)", result.Verdict, result.Info, err)
	}
}

func TestAFleetThatCannotRunLeavesNothing(t *testing.T) {
	synctest.Test(t, testAFleetThatCannotRunLeavesNothing)
}

func testAFleetThatCannotRunLeavesNothing(t *testing.T) {
	client := cluster(corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
		Image: "vaultproof/prober:none", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImageNeverPull"}},
	}}})
	f := &Fleet{client: client, opts: Options{RunID: "run-1", Image: DefaultImage}.withDefaults()}
	if _, err := f.run(t.Context(), 2); err == nil || !strings.Contains(err.Error(), "vaultproof/prober:none") {
		t.Errorf("without its image: %v", err)
	}
	if jobs, err := client.BatchV1().Jobs("").List(t.Context(), metav1.ListOptions{}); err != nil || len(jobs.Items) > 0 {
		t.Errorf("%d Jobs are left (%v)", len(jobs.Items), err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	f = &Fleet{client: fake.NewClientset(), opts: Options{RunID: "run-1", Image: DefaultImage}.withDefaults()} // no controller creates pods
	if _, err := f.run(ctx, 2); err == nil || !strings.Contains(err.Error(), "2 of 2 have no pod") {
		t.Errorf("without pods: %v", err)
	}
}

// Keys are retained or dropped entirely, so that each retained key can still be evaluated.
func TestFleetRetainsEntireKeys(t *testing.T) {
	f := &Fleet{opts: Options{Rate: 5 * maxRetainedRate}}
	some := &collector{oneKeyIn: f.member(0, 2).oneKeyIn}
	kept := 0
	for i := range 10_000 {
		if some.retains(fmt.Sprintf("p0/key-%d", i)) {
			kept++
		}
	}
	if kept < 1800 || kept > 2200 {
		t.Errorf("of 10000 keys %d are kept, want one in 5", kept)
	}
	if f.opts.Rate = maxRetainedRate; !(&collector{oneKeyIn: f.member(0, 2).oneKeyIn}).retains("p0/key-1") {
		t.Error("a small fleet drops a key")
	}
}

func TestProberAvoidsFaultTargetNodes(t *testing.T) {
	pod := podManifest(Options{RunID: "run-1", Avoid: []string{"node-a", "", "node-b"}}) // one pod has no node yet
	terms := pod.Spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	if len(terms) != 1 || len(terms[0].Preference.MatchFields) != 2 {
		t.Fatalf("the affinity is %+v, want one preference that excludes both nodes", terms)
	}
	for i, node := range []string{"node-a", "node-b"} {
		if f := terms[0].Preference.MatchFields[i]; f.Operator != corev1.NodeSelectorOpNotIn || !slices.Equal(f.Values, []string{node}) {
			t.Errorf("%+v, want away from %s", f, node)
		}
	}
	if *pod.Spec.ActiveDeadlineSeconds < 12*3600 {
		t.Errorf("the prober exits after %d s, while its run may still be in progress", *pod.Spec.ActiveDeadlineSeconds)
	}
}

// A prober that exits loses its records; the others must continue without it.
func TestFleetJobManifest(t *testing.T) {
	job := jobManifest(Options{RunID: "run-1", Namespace: "ns", Image: "prober"}, 5)
	pod := job.Spec.Template.Spec
	if *job.Spec.Completions != 5 || *job.Spec.Parallelism != 5 || *job.Spec.CompletionMode != batchv1.IndexedCompletion {
		t.Errorf("the Job is %+v", job.Spec)
	}
	if *job.Spec.BackoffLimitPerIndex != 0 || pod.RestartPolicy != corev1.RestartPolicyNever || *job.Spec.TTLSecondsAfterFinished == 0 {
		t.Errorf("a prober that exits is restarted, or terminates the others: %+v", job.Spec)
	}
	if job.Labels[labelRun] != "run-1" || job.Spec.Template.Labels[labelClient] != "vault" || *pod.AutomountServiceAccountToken {
		t.Errorf("labels %v and %v", job.Labels, job.Spec.Template.Labels)
	}
	if spread := pod.TopologySpreadConstraints; len(spread) != 1 || spread[0].TopologyKey != corev1.LabelHostname {
		t.Errorf("the probers are spread by %+v", spread)
	}
}

func TestAProberUsesNoMoreProcessorsThanItNeeds(t *testing.T) {
	for rate, want := range map[float64]int{-1: 1, 100: 1, 1000: 1, 5000: 3} {
		if n := processors(rate); n != want {
			t.Errorf("%d processors for %g operations a second, want %d", n, rate, want)
		}
	}
}
