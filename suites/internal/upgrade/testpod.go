package upgrade

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

const (
	// testPodStartTimeout is the time allowed to pull and start the new image.
	testPodStartTimeout = 3 * time.Minute
	// testPodDeadline stops the test pod if vaultproof was killed. Kubernetes then deletes all of its objects.
	testPodDeadline = 6 * time.Minute
	// testPodRetention keeps a finished test pod so that its log can be read.
	testPodRetention = 2 * time.Minute
	// testPodName is the name prefix of the test pod's objects.
	testPodName = "vaultproof-upgrade-"
)

// TestPodResult is the result of testing this Vault's settings on the new version.
type TestPodResult struct {
	// Version is the version that the test pod reports.
	Version string `json:"version"`
	// ImageID includes the image digest. It is empty if the image was not pulled.
	ImageID string `json:"imageID,omitempty"`
	// Refused lists the items that the new version rejected.
	Refused []Hit `json:"refused"`
	// Untried explains why the test was not completed. It is empty otherwise.
	Untried string `json:"untried,omitempty"`
	// Taken counts the items that the new version accepted.
	Taken int `json:"taken"`
	// Reached explains why network isolation could not be confirmed. It is empty if it was confirmed.
	Reached string `json:"reached,omitempty"`
	// Replaced lists how the test pod differs from the next restart of a Vault pod.
	Replaced []string `json:"replaced,omitempty"`

	sameConfig bool // see standalone.Pod
	denied     bool // the kubeconfig user lacks a permission
}

// testPod is a pod on the new image with this Vault's configuration, security context and volumes. It has its own
// storage, no peers, service account or egress, and none of the original's secrets.
type testPod struct {
	target       *target.Target
	job          *batchv1.Job
	pod          string
	image        string // image ID, set when the pod runs
	neighborsErr error  // why the neighbor pods could not be created
	made         *standalone.Pod
}

// skipTestPodHint is the advice for a Vault for which no test pod can be created.
const skipTestPodHint = "skip the test pod with --test-pod=false, or list new-version in the --accepted file"

// unstartable explains why no test pod can be started, or returns "" if one can.
func (f *facts) unstartable(image string) string {
	if why := f.unread[partConfig]; why != "" {
		return "the test pod was not started because this Vault's configuration is unknown: " + why
	}
	if _, tag := kube.SplitTag(image); target.IsEnterprise(f.version) || strings.Contains(tag, "-ent") {
		return "Vault Enterprise requires a license to start, and the test pod receives none of this Vault's secrets: " + skipTestPodHint
	}
	return ""
}

// tryTestPod tests the Vault's settings on the new version. If that does not start, it tests the current version as a
// control: a test pod in which neither version starts proves nothing about the upgrade.
func tryTestPod(ctx context.Context, t *target.Target, found *facts, image string) *TestPodResult {
	result := try(ctx, t, found, image, true)
	if result.Version != "" || len(result.Refused) == 0 {
		return result
	}
	control := try(ctx, t, found, found.image, false)
	const current = "a test pod on the current version"
	switch {
	case control.rejectedConfig():
		result.Refused = append(result.Refused, Hit{current, "it also rejects the configuration, so any restart would fail", causeOf("current", "configuration")})
	case control.failedSetcap(found):
		result.Refused = append(result.Refused, Hit{current, "its entrypoint cannot run setcap either, so any restart would fail: set SKIP_SETCAP in the pod template", causeOf("current", "setcap")})
	case control.Version == "":
		result.Untried = "the current version does not start in a test pod either: " + result.Refused[0].What
		if control.Untried != "" {
			result.Untried = "the current version could not be tested for comparison (" + control.Untried + "); result of the new version: " + result.Refused[0].What
		}
		result.Refused = nil
	}
	return result
}

var (
	// invalidConfig matches the errors with which Vault rejects the text of its configuration.
	invalidConfig = regexp.MustCompile(`error loading configuration from|not supported, please specify|invalid value for 'tls_|Cluster address must be set|disable_mlock must be configured`)
	// missingFile matches the errors that a replaced volume can cause.
	missingFile = regexp.MustCompile(`no such file|permission denied|is a directory`)
)

// rejectedConfig reports whether Vault exited because of its configuration, and not because of the isolation.
func (r *TestPodResult) rejectedConfig() bool {
	return r.sameConfig && r.Version == "" && len(r.Refused) > 0 &&
		invalidConfig.MatchString(r.Refused[0].What) && !missingFile.MatchString(r.Refused[0].What)
}

// failedSetcap reports whether the entrypoint exited because of the template's security context, and not because of the
// isolation.
func (r *TestPodResult) failedSetcap(found *facts) bool {
	return r.Version == "" && len(r.Refused) > 0 && strings.Contains(r.Refused[0].What, "unable to set CAP_SETFCAP") && found.forbidsSetcap()
}

// imageOf returns the image of a pod that runs the version. The StatefulSet may already have the new image, because
// `helm upgrade` replaces no pods with HashiCorp's chart.
func imageOf(states []target.PodState, version, container string) string {
	at := slices.IndexFunc(states, func(s target.PodState) bool { return s.Version == version })
	if at < 0 {
		return ""
	}
	return kube.Container(states[at].Pod.Spec, container).Image
}

// try runs a test pod on an image. If witness is true, it also verifies network isolation.
func try(ctx context.Context, t *target.Target, found *facts, image string, witness bool) *TestPodResult {
	result := &TestPodResult{}
	tw := &testPod{target: t}
	err := tw.start(ctx, found, image, witness)
	defer func() {
		if err := tw.remove(ctx); err != nil && result.Untried == "" {
			result.Untried = err.Error()
		}
	}()
	result.ImageID = tw.image
	if tw.job != nil {
		result.Replaced, result.sameConfig = tw.made.Replaced, tw.made.SameConfig
	}
	if err == nil {
		err = tw.tried(ctx, found, result, witness)
	}
	if err != nil {
		result.Untried, result.denied = errortext.Why(err), apierrors.IsForbidden(err)
	}
	if errors.Is(err, standalone.ErrConfigUnavailable) {
		result.Untried += ": " + skipTestPodHint
	}
	return result
}

// tried applies the Vault's settings to the test pod. If witness is true, it verifies isolation concurrently.
func (tw *testPod) tried(ctx context.Context, found *facts, result *TestPodResult, witness bool) error {
	if !witness {
		return tw.offer(ctx, found, result)
	}
	trying, stop := context.WithCancel(ctx)
	defer stop()
	reached := make(chan string, 1)
	go func() { reached <- tw.reached(trying) }()
	err := tw.offer(ctx, found, result)
	if result.Version != "" { // isolation cannot be tested after Vault has exited
		result.Reached = <-reached
	}
	return err
}

// start creates the test pod's objects. A Job owns them all, so deleting it or letting it expire removes them.
func (tw *testPod) start(ctx context.Context, found *facts, image string, witness bool) error {
	made, err := standalone.Build(found.nextStart(), found.config, tw.target.Scheme(), image)
	if err != nil {
		return err
	}
	tw.made = made
	name := testPodName + strings.ToLower(rand.Text()[:8])
	marks := map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: name, partLabel: partTestPod}
	unfitted := made.Spec.DeepCopy()
	if err := tw.namespacePods().Fit(&made.Spec); err != nil { // the test pod lacks the service account that permits Vault's user ID
		return err
	}
	if !equality.Semantic.DeepEqual(unfitted, &made.Spec) {
		made.Replaced = append(made.Replaced, "user and group IDs: assigned by OpenShift")
	}
	made.UseFiles(name)
	namespace := tw.target.Namespace
	// The pod waits for its ConfigMap, which is created after the NetworkPolicy that isolates it.
	job := testpod.Job(metav1.ObjectMeta{Name: name, Labels: marks}, 1, testPodDeadline, made.Spec)
	job.Spec.TTLSecondsAfterFinished = new(int32(testPodRetention.Seconds()))
	job.Spec.Template.Annotations = kube.NeededFor(testPodDeadline)
	job, err = tw.namespacePods().Helpers().CreateJob(ctx, job)
	if err != nil {
		return err
	}
	tw.job = job
	owner := []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: job.Name, UID: job.UID}}
	meta := metav1.ObjectMeta{Name: name, Namespace: namespace, Labels: marks, OwnerReferences: owner}
	denyPolicy := &networkingv1.NetworkPolicy{ObjectMeta: meta, Spec: networkingv1.NetworkPolicySpec{
		PodSelector: only(name, partTestPod),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
	}}
	if _, err := tw.target.Client.NetworkingV1().NetworkPolicies(namespace).Create(ctx, denyPolicy, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating the NetworkPolicy that isolates the test pod: %w", err)
	}
	if witness {
		tw.neighborsErr = tw.startNeighbors(ctx, found.image, made.Spec.ImagePullSecrets, meta)
	}
	if _, err := tw.target.Client.CoreV1().ConfigMaps(namespace).Create(ctx, &corev1.ConfigMap{ObjectMeta: meta, Data: made.Files}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating the test pod's ConfigMap: %w", err)
	}
	return tw.awaitPod(ctx)
}

// awaitPod waits until the Vault process is running or has exited.
func (tw *testPod) awaitPod(ctx context.Context) error {
	pods, err := tw.namespacePods().Await(ctx, tw.job.Name, 1, testPodStartTimeout)
	if err != nil {
		return fmt.Errorf("the test pod for the new version did not start: %w", err)
	}
	tw.pod = pods[0].Name
	for _, c := range pods[0].Status.ContainerStatuses {
		tw.image = c.ImageID
	}
	return nil
}

// namespacePods gives access to the test pod and its neighbors.
func (tw *testPod) namespacePods() isolation.Pods {
	return isolation.Pods{Config: tw.target.Config, Client: tw.target.Client, Namespace: tw.target.Namespace, NetworkTimeout: isolationTimeout}
}

// remove deletes the Job and its dependents.
func (tw *testPod) remove(ctx context.Context) error {
	if tw.job == nil {
		return nil
	}
	if err := tw.namespacePods().Helpers().DeleteCreatedJob(ctx, tw.job, metav1.DeletePropagationBackground); err != nil {
		return fmt.Errorf("%w (Kubernetes deletes it after %s)", err, testPodDeadline)
	}
	return nil
}
