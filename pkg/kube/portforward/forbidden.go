package portforward

import (
	"encoding/json"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// upgradeFunc is a spdy.Upgrader. It is generic because that interface returns a deprecated type.
type upgradeFunc[Connection any] func(*http.Response) (Connection, error)

// withTypedDenials returns a denied upgrade as an error that apierrors.IsForbidden recognizes. The library keeps only its
// text, and callers must distinguish a missing permission from an unreachable pod.
func withTypedDenials[Connection any](upgrade func(*http.Response) (Connection, error)) upgradeFunc[Connection] {
	return upgrade
}

func (upgrade upgradeFunc[Connection]) NewConnection(response *http.Response) (none Connection, err error) {
	if response.StatusCode != http.StatusForbidden {
		return upgrade(response)
	}
	defer response.Body.Close()
	// A proxy in front of the API server may send another body, which leaves this message.
	status := metav1.Status{Message: response.Status}
	_ = json.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(&status)
	status.Status, status.Code, status.Reason = metav1.StatusFailure, http.StatusForbidden, metav1.StatusReasonForbidden
	return none, &apierrors.StatusError{ErrStatus: status}
}
