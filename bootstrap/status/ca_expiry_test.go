package status

import (
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTheCAThatRunsOutFirstIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		root := func(validFor time.Duration) string {
			ca, err := issuer.NewCA("root", validFor)
			g.Expect(err).NotTo(HaveOccurred())
			return string(ca.PEM())
		}
		own, published := filepath.Join(t.TempDir(), "own"), filepath.Join(t.TempDir(), "published")
		board := NewBoard("vault-0")
		board.WatchCA(own, published)
		scrape := func() string {
			response := httptest.NewRecorder()
			board.metrics.handler().ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
			return response.Body.String()
		}
		g.Expect(scrape()).NotTo(ContainSubstring("ca_ttl_seconds"))
		testutil.WriteFile(t, own, root(time.Minute)+root(2*time.Hour))
		g.Expect(scrape()).To(ContainSubstring("vaultproof_ca_ttl_seconds 7200\n"))
		testutil.WriteFile(t, published, root(time.Hour))
		g.Expect(scrape()).To(ContainSubstring("vaultproof_ca_ttl_seconds 3600\n"))
	})
}
