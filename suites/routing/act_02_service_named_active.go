package routing

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// activeSuffix ends the name of the Service that the common charts create for the active pod.
const activeSuffix = "-active"

// namedActive checks the Services named *-active when no Service selects on the active label, because clients choose
// a Service by its name.
func namedActive(ctx context.Context, r *conformance.Case, active string) error {
	list, err := r.Target.Client.CoreV1().Services(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.ObservationError(fmt.Errorf("listing Services in namespace %s: %w", r.Target.Namespace, err))
	}
	for _, s := range list.Items {
		if !strings.HasSuffix(s.Name, activeSuffix) {
			continue
		}
		endpoints, err := r.Target.Endpoints(ctx, s.Name)
		if err != nil {
			return r.ObservationError(err)
		}
		if err := noStandby(s.Name, endpoints, active); err != nil {
			return err
		}
	}
	return nil
}

// noStandby checks that such a Service routes to no standby. Endpoints of another Vault have an empty Pod.
func noStandby(service string, endpoints []target.Endpoint, active string) error {
	var standbys []string
	for _, e := range endpoints {
		if e.Pod.Name != "" && e.Pod.Name != active {
			standbys = append(standbys, e.Pod.Name)
		}
	}
	if len(standbys) == 0 {
		return nil
	}
	return fmt.Errorf("Service %s routes to the standbys %s, want only the active pod %s: its selector must have %s: \"true\"", service, strings.Join(standbys, ", "), active, target.ActiveLabel)
}
