package nextstart

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestFailedRequestsDifferFromCheckLimits(t *testing.T) {
	timeout := context.DeadlineExceeded
	waiting := running{pod: corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodPending}}}
	for name, c := range map[string]struct {
		pod  running
		want string
	}{
		"a pod times out":  {running{err: podFailed(&running{}, timeout)}, "transient"},
		"a pod is Pending": {running{err: podFailed(&waiting, timeout)}, ""},
		"exec times out":   {running{execErr: execFailed(&running{}, timeout)}, "transient"},
		"exec is denied":   {running{execErr: execFailed(&running{}, errForbidden)}, "denied"},
		"a read-only run":  {running{execErr: execFailed(&running{}, target.ErrReadOnly)}, "denied"},
		"no shell":         {running{execErr: execFailed(&running{}, errors.New(`exec: "sh": executable file not found in $PATH`))}, ""},
		"no shell in crun": {running{execErr: execFailed(&running{}, errors.New("executable file `sh` not found in $PATH"))}, ""},
		"no cat":           {running{execErr: execFailed(&running{}, exec.CodeExitError{Err: errors.New("exit"), Code: 127})}, ""},
	} {
		got := ""
		for _, gap := range (&Start{}).FailedRequests(&Running{pods: []running{c.pod}}) {
			if got = "denied"; gap.Transient {
				got = "transient"
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailedListOfServicesIsAGap(t *testing.T) {
	var r Report
	c := Cluster{services: func(string) ([]corev1.Service, error) { return nil, errForbidden }}.reporting(&r)
	_, _, err := (&Start{Namespace: "vault"}).serviceOf(c, &Running{}, "vault-internal")
	if !errors.Is(err, errUnknown) || len(r.Gaps) != 1 || !apierrors.IsForbidden(r.Gaps[0].Err) {
		t.Errorf("got %v and the gaps %+v, want one for the denied request", err, r.Gaps)
	}
}
