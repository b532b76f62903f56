package nextstart

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// requestFailed explains a failed request, such as "list services".
func requestFailed(request string, err error) error {
	if apierrors.IsForbidden(err) {
		return podspec.RequestError{Text: "the kubeconfig user lacks permission to " + request, Cause: err}
	}
	return podspec.RequestError{Text: fmt.Sprintf("cannot %s: %s", request, bounded.Sentence(err)), Cause: err}
}

// vaultFailed explains a failed request to Vault, such as "read sys/audit".
func vaultFailed(request string, err error) error {
	return podspec.RequestError{Text: fmt.Sprintf("cannot %s: %s", request, bounded.Sentence(err)), Cause: err}
}

// missingProgram matches the messages of runc and of crun, which names the program.
var missingProgram = regexp.MustCompile(`executable file (\S+ )?not found`)

// execFailed explains why a command in a pod has no usable output. An image without a shell, or a command that the image
// does not support, is a limit of the check.
func execFailed(r *running, err error) error {
	if err == nil {
		return fmt.Errorf("a command in pod %s returned unexpected output", r.pod.Name)
	}
	text := fmt.Sprintf("cannot run a command in pod %s (pods/exec): %s", r.pod.Name, bounded.Sentence(err))
	if errors.As(err, new(exec.CodeExitError)) || missingProgram.MatchString(text) {
		return errors.New(text)
	}
	return podspec.RequestError{Text: text, Cause: err}
}

// podFailed explains why a pod cannot be queried. If Kubernetes reports that Vault is not running, no request failed.
func podFailed(r *running, err error) error {
	status, _ := kube.ContainerStatus(&r.pod, r.vault.Name)
	if r.pod.Status.Phase == corev1.PodPending || status.State.Waiting != nil || status.State.Terminated != nil {
		return errors.New("Vault does not run in pod " + r.pod.Name)
	}
	return podspec.RequestError{Text: bounded.Sentence(err), Cause: err}
}

// FailedRequests returns a gap for each object and each pod that could not be read. The checks omit a comparison
// whose input is unknown, so their reports do not have all of these.
func (s *Start) FailedRequests(live *Running) []assess.Gap {
	var r Report
	for _, o := range slices.SortedFunc(maps.Keys(s.UsedByVault()), func(a, b podspec.Object) int { return cmp.Compare(a.String(), b.String()) }) {
		if content := s.Contents[o]; content.Err != nil && !content.Missing() {
			r.skip(RequiredObjects, "the files and variables of the next start", podspec.Unreadable(o, content.Err))
		}
	}
	for _, pod := range live.pods {
		for _, err := range []error{pod.err, pod.chainErr, pod.execErr} {
			if RequestFailure(err) != nil {
				r.skip(Settings, "what the pods run with", err)
			}
		}
	}
	return r.Gaps
}

// reporting returns a copy of c that reports a failed list of Services, whose callers treat an address as unverifiable.
func (c Cluster) reporting(r *Report) Cluster {
	list := c.services
	c.services = func(namespace string) ([]corev1.Service, error) {
		services, err := list(namespace)
		if err != nil {
			r.skip(Settings, "the addresses in the configuration", requestFailed("list services in namespace "+namespace, err))
		}
		return services, err
	}
	return c
}

// RequestFailure returns err if a failed request caused it, and nil if it is a limit of what objects can show.
func RequestFailure(err error) error {
	if errors.As(err, new(podspec.RequestError)) {
		return err
	}
	return nil
}
