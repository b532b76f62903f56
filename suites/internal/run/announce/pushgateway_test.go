package announce

import (
	"io"
	"net/http"
	"os/exec"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestARealPushgatewayKeepsTheLastRunOfEachCluster(t *testing.T) {
	g, address := NewWithT(t), testprogram.Address(t)
	// Debian's build persists to a system directory by default.
	gateway := exec.CommandContext(t.Context(), testprogram.Pushgateway(t), "--web.listen-address="+address, "--persistence.file=")
	testutil.Must(t, gateway.Start())
	t.Cleanup(func() { _ = gateway.Wait() }) // the end of the test kills it
	url := "http://" + address

	first, other, second := aReport(), aReport(), aReport()
	first.Target.Cluster, second.Target.Cluster = "staging", "staging"
	other.Target.Cluster = "projects/p/clusters/c" // a slash requires another encoding in the URL
	second.Verdict, second.Checks, second.Faults = report.Certified, second.Checks[:1], nil
	testutil.Retry(t, "the first push", func() error { return pushMetrics(t.Context(), url, first) })
	g.Expect(pushMetrics(t.Context(), url, other)).To(Succeed())
	g.Expect(pushMetrics(t.Context(), url, second)).To(Succeed())

	response, err := http.Get(url + "/metrics")
	testutil.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testutil.Must(t, err)
	metrics := string(body)
	g.Expect(metrics).To(MatchRegexp(`vaultproof_verdict\{cluster="staging",.*verdict="certified"} 1`))
	g.Expect(metrics).To(ContainSubstring(`vaultproof_check_failed{check="RES-01",cluster="projects/p/clusters/c"`))
	g.Expect(metrics).NotTo(ContainSubstring(`check="RES-01",cluster="staging"`))
}
