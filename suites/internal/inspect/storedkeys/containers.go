package storedkeys

import (
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var (
	// serverCommand matches a command that starts a server, and serverImage an image that does so by default.
	serverCommand = regexp.MustCompile(`\b(vault|bao|entrypoint\.sh) server\b|^server\s+-(config|dev)`)
	serverImage   = regexp.MustCompile(`(^|/)(vault|openbao)(-enterprise)?[:@]`)
)

// RunsServer reports whether a container runs a Vault server.
func RunsServer(c corev1.Container) bool {
	text := podspec.CommandLines(c)
	return serverCommand.MatchString(text) || serverImage.MatchString(c.Image) && slices.Contains([]string{"", "server"}, text)
}

// Statuses returns the status of every container of a pod.
func Statuses(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses, pod.Status.EphemeralContainerStatuses)
}
