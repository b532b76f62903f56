package ingress

import corev1 "k8s.io/api/core/v1"

// For the tests that import the installer of our own ingress, which imports this package.
var (
	ControllerPod = controllerPod
	RoutesIn      = routesIn
)

func Serving(controller string, pods ...corev1.Pod) []corev1.Pod {
	return (&finder{pods: pods}).serving(controller)
}
