package suites_test

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// The nightly CronJobs run the test binary.
func TestATestThatCannotStartPublishesTheCause(t *testing.T) {
	key := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 33)))
	self, err := os.Executable()
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	for _, c := range []struct{ entry, flags, cause string }{
		{"RunSuites", "-accepted=missing.yaml", "missing.yaml"},
		{"RunSuites", "-accepted=" + key, "[redacted]"},
		{"RunSuites", "-keep=all", "invalid --keep"},
		{"RunSuites", "-pushgateway=no-scheme", "invalid --pushgateway"},
		{"Run", "-keep=all", "invalid --keep"},
		{"Run", "-keep=all -list", ""},
		{"Run", "-accepted=missing.yaml -dry-run", ""},
	} {
		t.Run(c.entry+" "+c.flags, func(t *testing.T) {
			g, messages := NewWithT(t), make(chan string, 10)
			webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				messages <- string(body)
			}))
			defer webhook.Close()
			t.Chdir(t.TempDir())
			g.Expect(os.WriteFile("evidence.json", nil, 0o600)).To(Succeed())
			line := "-test.run=^TestEntryPoint$ -profile=audit -namespace=vault -cluster-name=prod -junit=junit.xml " +
				"-metrics-file=result.prom -evidence=evidence.json -webhook=" + webhook.URL + " " + c.flags
			process := exec.CommandContext(t.Context(), self, strings.Fields(line)...)
			process.Env = []string{"HOME=" + t.TempDir(), "ENTRY_POINT=" + c.entry, "KUBECONFIG=absent"}
			out, _ := process.CombinedOutput()
			g.Expect(process.ProcessState.ExitCode()).To(Equal(3), "%s", out)
			if c.cause == "" {
				g.Expect(messages).To(BeEmpty())
				g.Expect(os.ReadDir(".")).To(HaveExactElements(HaveField("Name()", "evidence.json")))
				return
			}
			g.Expect(messages).To(HaveLen(1), "%s", out)
			g.Expect(<-messages).To(And(ContainSubstring(c.cause), Not(ContainSubstring(key))))
			g.Expect(os.ReadFile("junit.xml")).To(ContainSubstring(c.cause))
			g.Expect(os.ReadFile("result.prom")).To(ContainSubstring(
				`vaultproof_verdict{cluster="prod",namespace="vault",profile="audit",verdict="infrastructure"} 1`))
			g.Expect("evidence.json").NotTo(BeAnExistingFile())
		})
	}
}
