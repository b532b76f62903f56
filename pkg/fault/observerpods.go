package fault

import (
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"
)

// checkNoObserverPods returns ErrUnavailable if the pods to be evicted include one of this run's probes, or the pod
// that runs the suites. That pod predates the run and lacks its label, so it is recognized by the host name.
func (e *Env) checkNoObserverPods(pods []corev1.Pod) error {
	host, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("determining which pod vaultproof runs in: %w", err)
	}
	for _, p := range pods {
		run, labeled := p.Labels[runLabel]
		if (labeled && run == e.RunID) || p.Name == host {
			return fmt.Errorf("%w: pod %s/%s of this run is on node %s and would be evicted too: "+
				"run it in a different namespace than Vault", ErrUnavailable, p.Namespace, p.Name, p.Spec.NodeName)
		}
	}
	return nil
}
