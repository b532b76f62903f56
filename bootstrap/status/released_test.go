package status

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/onsi/gomega"
)

// During an update, the sidecars of two releases read each other's leadership.
func TestReleasedStatusLosesNoField(t *testing.T) {
	g := gomega.NewWithT(t)
	released, err := os.ReadFile("testdata/fa104aa0/status.json")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	var status Status
	g.Expect(json.Unmarshal(released, &status)).To(gomega.Succeed())
	g.Expect(json.Marshal(status)).To(gomega.MatchJSON(released))
}
