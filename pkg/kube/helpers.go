package kube

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

const (
	// createGracePeriod is how long a create request continues after its context has ended.
	createGracePeriod = 5 * time.Second
	// helperDeleteTimeout is how long the API server may take to accept a deletion.
	helperDeleteTimeout = 30 * time.Second
)

// creatorAnnotation identifies the process that created a helper. It is the proof of ownership for a caller that knows
// only the name: a create request that fails may have created the object, or found that of another client.
const creatorAnnotation = "vaultproof.dev/creator"

var (
	processID    = rand.Text()
	processMarks = Marks{Annotations: map[string]string{creatorAnnotation: processID}}
)

// Helpers creates, waits for and deletes the temporary pods and Jobs that vaultproof runs in a namespace.
type Helpers struct {
	Client    kubernetes.Interface
	Namespace string
	// Purpose describes the helpers in errors: "prober" results in "the prober pod".
	Purpose string
	// Placement is applied to every pod and Job.
	Placement Placement
}

// CreatePod creates a pod, with the default resources of [CreatePod] if the namespace requires them.
func (h Helpers) CreatePod(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	return createHelper(ctx, h.describe("pod", pod.GenerateName+pod.Name), func(ctx context.Context) (*corev1.Pod, error) {
		pod := pod.DeepCopy()
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, creatorAnnotation, processID)
		h.place(ctx, &pod.Spec)
		return CreatePod(ctx, h.Client.CoreV1().Pods(h.Namespace), pod, metav1.CreateOptions{})
	})
}

// CreateJob creates a Job.
func (h Helpers) CreateJob(ctx context.Context, job *batchv1.Job) (*batchv1.Job, error) {
	return createHelper(ctx, h.describe("Job", job.GenerateName+job.Name), func(ctx context.Context) (*batchv1.Job, error) {
		job := job.DeepCopy()
		metav1.SetMetaDataAnnotation(&job.ObjectMeta, creatorAnnotation, processID)
		h.place(ctx, &job.Spec.Template.Spec)
		return h.Client.BatchV1().Jobs(h.Namespace).Create(ctx, job, metav1.CreateOptions{})
	})
}

func (h Helpers) place(ctx context.Context, spec *corev1.PodSpec) {
	h.Placement.schedule(spec)
	h.addPullSecrets(ctx, spec)
}

// createHelper lets a request finish if ctx ends after it was sent. The API server may create the object in any case,
// and the caller needs the response to delete it.
func createHelper[T any](ctx context.Context, what string, create func(context.Context) (*T, error)) (created *T, err error) {
	request, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(createGracePeriod, cancel) })()
	if err = ctx.Err(); err == nil {
		created, err = create(request)
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = ctx.Err() // it distinguishes a timeout from an interrupt
	}
	if err != nil {
		return nil, fmt.Errorf("creating %s: %w", what, err)
	}
	return created, nil
}

// DeletePod deletes a pod that this process created with [Helpers.CreatePod], even if ctx has ended. The pod does not
// have to exist. It logs a warning for a pod that it must keep (see [DeleteMarked]).
func (h Helpers) DeletePod(ctx context.Context, name string) error {
	return deleteHelper(ctx, h.describe("pod", name), func(ctx context.Context) error {
		//lint:ignore disruption only a helper pod of this process has these marks
		_, err := DeleteMarked(ctx, h.Client.CoreV1().Pods(h.Namespace), name, processMarks)
		return err
	})
}

// PodCleanup returns a function that calls [Helpers.DeletePod]. If the name is not generated, register the function
// before creating the pod, because a request that fails may still create it.
func (h Helpers) PodCleanup(name string) func(context.Context) error {
	return func(ctx context.Context) error { return h.DeletePod(ctx, name) }
}

// DeleteCreatedJob is like [Helpers.DeletePod] for a Job and its dependents. The Job is the one that
// [Helpers.CreateJob] returned, or one that has passed [Marks.Prove].
func (h Helpers) DeleteCreatedJob(ctx context.Context, job *batchv1.Job, propagation metav1.DeletionPropagation) error {
	return deleteHelper(ctx, h.describe("Job", job.Name), func(ctx context.Context) error {
		return DeleteOwned(ctx, h.Client.BatchV1().Jobs(h.Namespace), job, Propagation(propagation))
	})
}

func deleteHelper(ctx context.Context, what string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), helperDeleteTimeout)
	defer cancel()
	if err := owned.Warn(request(ctx)); err != nil {
		return fmt.Errorf("deleting %s: %w", what, err)
	}
	return nil
}

func (h Helpers) describe(kind, name string) string {
	return fmt.Sprintf("the %s %s %s/%s", h.Purpose, kind, h.Namespace, name)
}
