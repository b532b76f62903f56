package conformance

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestAuditDoesNotRequireWhatLintOnlyWarnsOf(t *testing.T) {
	optional := Check{ID: "OWN-02", Level: Should, Concurrency: ReadOnly}
	withCatalogue(t, Check{ID: "OWN-01", Level: Must, Concurrency: ReadOnly}, optional, Check{ID: "OWN-03", Level: Should, Concurrency: ReadOnly})
	Lint(optional, Static{Decisive: true})
	t.Cleanup(func() { delete(statics, optional.ID) })
	g := NewWithT(t)
	for profile, want := range map[string][]string{"audit": {"OWN-01", "OWN-03"}, "certify": {"OWN-01", "OWN-02", "OWN-03"}} {
		s := &session{opts: Options{Profile: profile}}
		g.Expect(s.readOptions()).To(Succeed())
		g.Expect(s.required).To(Equal(want))
		g.Expect(s.selected).To(HaveLen(3))
	}
}
