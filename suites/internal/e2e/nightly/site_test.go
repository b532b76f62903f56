//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	"github.com/minio/minio-go/v7"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/suites/internal/drill/drilltest"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/promserver"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/receiver"
)

// site is a Vault with what a user has around it: a bucket, a webhook, a Pushgateway and a Prometheus with the shipped
// rules. Only the Vault runs in the cluster.
type site struct {
	administrator
	vault      *target.Target
	bucket     *minio.Client
	webhook    *receiver.Receiver
	prometheus promserver.Server
}

func newSite(t *testing.T, vault *target.Target) site {
	loadSuitesImage(t)
	weed, err := kindenv.Environment(t).Builder().SeaweedFS(t.Context(), kindenv.Mode(t))
	harness.Must(t, err)
	s := site{
		administrator: newAdministrator(t), vault: vault,
		bucket: drilltest.StartSeaweedFS(t, weed), webhook: receiver.Start(t, vault.Client),
	}
	forPods := func(address string) string {
		return receiver.Serve(t, vault.Client, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}))
	}

	address := testprogram.Address(t)
	// Debian's build persists to a system directory by default.
	gateway := exec.CommandContext(t.Context(), "prometheus-pushgateway", "--web.listen-address="+address, "--persistence.file=")
	harness.Must(t, gateway.Start())
	t.Cleanup(func() { _ = gateway.Wait() }) // the context has killed it
	rules, err := monitoring.FS.ReadFile(monitoring.NightlyRulesFile)
	harness.Must(t, err)
	s.prometheus = promserver.Start(t, fmt.Sprintf(
		"scrape_configs: [{job_name: pushgateway, honor_labels: true, scrape_interval: 2s, static_configs: [{targets: [%q]}]}]",
		address), rules)

	s.createSecret("vaultproof-exports", "WEBHOOK="+s.webhook.URL+"/webhook", "PUSHGATEWAY="+forPods(address))
	s.createSecret("vaultproof-drill-"+vault.Namespace+"-bucket", "AWS_ENDPOINT_URL="+forPods(s.bucket.EndpointURL().Host),
		"AWS_ACCESS_KEY_ID="+drilltest.AccessKey, "AWS_SECRET_ACCESS_KEY="+drilltest.SecretKey)
	return s
}

func (s site) createSecret(name string, variables ...string) {
	s.apply(s.run("kubectl create secret generic "+name+" -n "+access.Namespace+" --from-env-file /dev/stdin --dry-run=client -o yaml",
		strings.Join(variables, "\n")))
}

// schedule applies the output of setup, and suspends the CronJob, because the test starts its jobs.
func (s site) schedule(job, prefix string) cronJob {
	s.grant("nightly " + job + " --registry docker.io -n " + s.vault.Namespace)
	name := prefix + "-" + s.vault.Namespace
	s.run("kubectl patch cronjob "+name+" -n "+access.Namespace+` -p '{"spec": {"suspend": true}}'`, "")
	return findCronJob(s.t, s.vault.Client, name)
}

// allowAudit creates the policy and the role of the manual.
func (s site) allowAudit() {
	const name = "vaultproof-audit"
	policy := s.run("vaultproof setup nightly audit --policy", "")
	harness.Must(s.t, s.vault.WithRoot(s.t.Context(), func(ctx context.Context, root *api.Client) error {
		return root.Sys().PutPolicyWithContext(ctx, name, policy)
	}))
	cleanUpVault(s.t, s.vault, func(ctx context.Context, root *api.Client) error {
		return root.Sys().DeletePolicyWithContext(ctx, name)
	})
	allowLogin(s.t, s.vault, name, name+"-"+s.vault.Namespace, name)
}

func (s site) snapshot() []byte {
	snapshot, err := os.ReadFile(kindenv.SaveSnapshot(s.t, s.vault))
	harness.Must(s.t, err)
	return snapshot
}

func (s site) upload(name string, content []byte) {
	_, err := s.bucket.PutObject(s.t.Context(), drilltest.Bucket, name, bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
	harness.Must(s.t, err)
}

// night runs a job, which must end with one of the verdicts, and returns what its webhook has received.
func (s site) night(c cronJob, name string, verdicts ...report.Verdict) receiver.Exports {
	code, log := c.run(s.t, name)
	got := s.webhook.Take()
	s.t.Logf("log of the %s night:\n%s\nits message:\n%s", name, log, got.Message.Text)
	g := NewWithT(s.t)
	g.Expect(got.Message.Verdict).To(BeElementOf(verdicts))
	g.Expect(code).To(Equal(report.ExitCode(got.Message.Verdict)))
	g.Expect(log).NotTo(MatchRegexp(`hvs\.[\w-]{20}|eyJ[\w-]+\.eyJ`), "a token or a JWT is in the log")
	return got
}

// failingJobs returns those for which Prometheus fires VaultproofRunFailed.
func (s site) failingJobs() (jobs []string, _ error) {
	alerts, err := s.prometheus.Firing(s.t.Context(), "VaultproofRunFailed")
	for _, labels := range alerts {
		jobs = append(jobs, string(labels["profile"]))
	}
	return jobs, err
}

// retrieve copies the reports of the Vault's jobs, and returns their directory.
func (s site) retrieve() string {
	reports := harness.Reports(s.t)
	harness.Must(s.t, os.MkdirAll(reports, 0o755))
	dir, err := os.MkdirTemp(reports, s.t.Name()+"-") // the history page would include the runs of an earlier test
	harness.Must(s.t, err)
	s.t.Log(harness.Command(s.t, "retrieve", "--kubeconfig", harness.Kubeconfig(), "-n", s.vault.Namespace, dir).MustSucceed().Stdout())
	return dir
}
