package announce

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	. "github.com/onsi/gomega"
)

// The package of release 86b15dfc wrote the payload from sample data, with a placeholder in every empty field.
// A user's receiver may read any of these fields.
func TestReleasedWebhookLosesNoField(t *testing.T) {
	g := NewWithT(t)
	released, err := os.ReadFile("testdata/86b15dfc/webhook.json")
	g.Expect(err).NotTo(HaveOccurred())
	decoder := json.NewDecoder(bytes.NewReader(released))
	decoder.DisallowUnknownFields()
	var m Message
	g.Expect(decoder.Decode(&m)).To(Succeed())
	g.Expect(m.Risks).NotTo(BeEmpty())
}
