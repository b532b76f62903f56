package monitoring

import (
	"cmp"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// The tests of package bootstrap/status look for the sidecar's metrics, and the next test for Vault's.
func TestRulesUseOnlyMetricsOfTheStack(t *testing.T) {
	NewWithT(t).Expect(stock(t).Metrics()).To(HaveEach(MatchRegexp(`^(up$|vaultproof_|vault_|go_)`)))
}

// A real Vault with the stack's telemetry settings loses one audit device, and then both.
func TestRulesFireOnTheMetricsOfARealVault(t *testing.T) {
	t.Parallel()
	g, rules := NewWithT(t), stock(t)
	config, err := deploy.FS.ReadFile("vault/base/vault.hcl")
	g.Expect(err).NotTo(HaveOccurred())
	server := testvault.NewHost(t).Server("vault")
	server.Configure(string(regexp.MustCompile(`(?ms)^telemetry \{.*?^\}`).Find(config)))
	server.Start()
	root := server.Initialize().Root()
	first, second := enableAudit(t, server, root, "first"), enableAudit(t, server, root, "second")

	var healthy map[string]string
	g.Eventually(func() map[string]string {
		healthy = scrape(t, root)
		return healthy
	}, time.Minute, time.Second).Should(HaveKey(HavePrefix("vault_autopilot_failure_tolerance{")))

	first.fail(t)
	g.Eventually(scrape, time.Minute).WithArguments(t, root).Should(HaveKey(HavePrefix("vault_audit_sink_failure{")))
	oneFailed := scrape(t, root)
	second.fail(t)
	request := func() error {
		_, err := root.Sys().ListAudit()
		return err
	}
	g.Eventually(request, time.Minute).ShouldNot(Succeed())
	second.repair(t)
	g.Eventually(request, time.Minute).Should(Succeed())
	allFailed := scrape(t, root)

	for _, name := range rules.Metrics() {
		if strings.HasPrefix(name, "vault_") || strings.HasPrefix(name, "go_") {
			g.Expect(slices.Collect(maps.Keys(allFailed))).To(ContainElement(HavePrefix(name+"{")), "Vault does not export %s", name)
		}
	}
	const failing, blocked = "VaultAuditDeviceFailing", "VaultAuditBlocked"
	scrapes := append(slices.Repeat([]map[string]string{healthy}, 6), oneFailed, allFailed)
	g.Expect(rules.Only(failing, blocked).Test(t, time.Minute, testalerts.Scenario{
		Name: "audit devices fail", Series: seriesOf(scrapes), Interval: time.Minute,
		FiredBy: map[time.Duration][]string{5 * time.Minute: nil, 6 * time.Minute: {failing}, 7 * time.Minute: {failing, blocked}},
	})).To(Succeed())
}

type auditFile struct {
	vault *testvault.Server
	path  string
}

func enableAudit(t *testing.T, vault *testvault.Server, root *api.Client, name string) auditFile {
	file := auditFile{vault, filepath.Join(t.TempDir(), name)}
	options := &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": file.path}}
	testutil.Must(t, root.Sys().EnableAuditWithOptions(name, options))
	return file
}

// fail replaces the file with a directory, and makes Vault reopen it.
func (f auditFile) fail(t *testing.T) {
	testutil.Must(t, os.Remove(f.path))
	testutil.Must(t, os.Mkdir(f.path, 0o700))
	testutil.Must(t, f.vault.Process().Signal(syscall.SIGHUP))
}

// repair needs no signal, because Vault tries to open the file for every request.
func (f auditFile) repair(t *testing.T) { testutil.Must(t, os.Remove(f.path)) }

// scrape returns Vault's metrics by series, with the labels that Prometheus adds.
func scrape(t *testing.T, root *api.Client) map[string]string {
	response, err := root.Logical().ReadRawWithData("sys/metrics", map[string][]string{"format": {"prometheus"}})
	testutil.Must(t, err)
	defer response.Body.Close()
	decoder := expfmt.SampleDecoder{Dec: expfmt.NewDecoder(response.Body, expfmt.ResponseFormat(response.Header)), Opts: &expfmt.DecodeOptions{}}
	values := map[string]string{}
	for {
		var samples model.Vector
		err := decoder.Decode(&samples)
		if err == io.EOF {
			return values
		}
		testutil.Must(t, err)
		for _, s := range samples {
			maps.Copy(s.Metric, model.Metric{"job": vaultJob, "namespace": "vault", "pod": "vault-0"})
			values[s.Metric.String()] = s.Value.String()
		}
	}
}

// seriesOf writes consecutive scrapes in promtool's notation.
func seriesOf(scrapes []map[string]string) map[string]string {
	series := map[string]string{}
	for name := range scrapes[len(scrapes)-1] {
		var values []string
		for _, s := range scrapes {
			values = append(values, cmp.Or(s[name], "_"))
		}
		series[name] = strings.Join(values, " ")
	}
	return series
}
