package lifecycle

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestStackMemoryLimitMatchesTheManifests(t *testing.T) {
	limit := resource.NewQuantity(stackMemoryLimit, resource.BinarySI)
	NewWithT(t).Expect(os.ReadFile("../../../../deploy/vault/base/statefulset.yaml")).
		To(ContainSubstring("limits:\n              memory: %s\n", limit))
}
