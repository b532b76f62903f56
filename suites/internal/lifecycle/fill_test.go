package lifecycle

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestStackMemoryLimitMatchesTheOverlay(t *testing.T) {
	limit := resource.NewQuantity(stackMemoryLimit, resource.BinarySI)
	NewWithT(t).Expect(os.ReadFile("../../../deploy/vault/overlays/kind/kustomization.yaml")).
		To(ContainSubstring("memory: %s\n", limit))
}
