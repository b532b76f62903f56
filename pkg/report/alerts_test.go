package report

import (
	"bytes"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAlertsStayText(t *testing.T) {
	g, r := NewWithT(t), sampleReport()
	r.Faults[0].Alerts = &Alerts{Fired: []Alert{
		{Name: "Paged<img src=x>\x1b[2J", Labels: map[string]string{"pod": "[a](b)\n# c"}, AfterMS: 2000},
	}}
	var page, markdown bytes.Buffer
	g.Expect(writeHTML(&page, r, nil)).To(Succeed())
	g.Expect(writeMarkdown(&markdown, r)).To(Succeed())
	for _, text := range []string{page.String(), markdown.String(), summaryOf(t, r)} {
		g.Expect(words(text)).To(ContainSubstring("fired after"))
		g.Expect(text).NotTo(ContainSubstring("\x1b[2J"))
		g.Expect(text).NotTo(ContainSubstring("\n# c"))
	}
	g.Expect(page.String()).To(ContainSubstring("Paged&lt;img"))
	g.Expect(markdown.String()).NotTo(MatchRegexp(`Paged<img|\[a\]\(b\)`))
}
