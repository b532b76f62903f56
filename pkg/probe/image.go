package probe

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// NoImage, as the prober's image, streams the prober into Vault's image even if the nodes have [DefaultImage].
const NoImage = "none"

// ChooseImage returns the prober image for a cluster, given the one that the user specified, if any. An empty result
// means that the prober is streamed into Vault's image. [DefaultImage] is in no registry of ours, so it is chosen only
// if it was loaded into the nodes.
func ChooseImage(specified string, nodes []corev1.Node) string {
	switch {
	case specified == NoImage:
		return ""
	case specified == "" && kube.Preloaded(nodes, DefaultImage):
		return DefaultImage
	}
	return specified
}
