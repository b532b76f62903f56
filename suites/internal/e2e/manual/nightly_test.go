//go:build e2e

package manual

import (
	"context"
	"io"
	"log"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/receiver"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

const inSystem = "kubectl -n vaultproof-system "

func nightly(t *testing.T, term *terminal, vault *reference.Vault) {
	g, sink := NewWithT(t), receiver.Start(t, vault.Target.Client)
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	term.values["REGISTRY"], term.values["ARCH"] = server.Listener.Addr().String(), runtime.GOARCH
	term.values["WEBHOOK_URL"] = sink.URL + "/webhook"
	startJob := term.prepare(nightlyPage.steps(t), 1)[0]
	deleteEntityLater(term)
	// An unfinished run must undo its fault while it still has its roles.
	t.Cleanup(func() {
		term.run(inSystem + "delete --cascade=foreground cronjob/vaultproof-nightly-NAMESPACE secret/vaultproof-exports")
	})
	// The schedule must not start another job during the test. The alert rule needs the optional metrics.
	term.run(inSystem+`patch cronjob vaultproof-nightly-NAMESPACE -p '{"spec": {"suspend": true}}'`,
		inSystem+`patch configmap vaultproof-exports-NAMESPACE -p '{"data": {"PUSHGATEWAY": "`+sink.URL+`"}}'`)
	loadPushedImages(t, term.values["REGISTRY"])
	night := func() receiver.Exports {
		term.run(startJob)
		// Following the log would not wait for a pod that has not been scheduled yet.
		endedPods := func() string {
			return term.run(inSystem + "get job/first -o 'jsonpath={.status.succeeded}{.status.failed}'")
		}
		g.Eventually(endedPods, "15m", "5s").ShouldNot(BeEmpty())
		term.run(inSystem+"logs job/first", inSystem+"delete job/first --cascade=foreground")
		return sink.Take()
	}
	healthy := night()
	if healthy.Message.Verdict != report.VerdictPassed { // the manual's roles omit Chaos Mesh
		t.Errorf("the healthy Vault did not pass: %s", healthy.Message.Text)
	}

	setActiveSelector := func(value string) {
		term.run(`kubectl -n NAMESPACE patch service corp-vault-active -p '{"spec": {"selector": {"vault-active": ` + value + `}}}'`)
	}
	setActiveSelector("null")
	defer setActiveSelector(`"true"`)
	// The second night omits the faults, to save time.
	term.run(inSystem + `patch cronjob vaultproof-nightly-NAMESPACE --type json -p '[{"op": "add", ` +
		`"path": "/spec/jobTemplate/spec/template/spec/containers/0/args/-", "value": "-run-checks=ACT-02"}]'`)
	broken := night()
	g.Expect(broken.Message.Text).To(MatchRegexp("ACT-02 failed: .*corp-vault-active"))
	receiver.ExpectAlert(t, healthy, broken)
}

// loadPushedImages copies the images from the test's registry to the nodes, which cannot reach it.
func loadPushedImages(t *testing.T, host string) {
	pushed := map[name.Reference]v1.Image{}
	for _, image := range []string{images.SuitesRef, images.ProberRef} {
		ref, err := name.ParseReference(kube.InRegistry(host, image))
		harness.Must(t, err)
		pushed[ref], err = remote.Image(ref, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
		harness.Must(t, err)
	}
	archive := filepath.Join(t.TempDir(), "images.tar")
	harness.Must(t, tarball.MultiRefWriteToFile(archive, pushed))
	harness.Must(t, kindenv.Nodes(t).LoadImageArchive(t.Context(), archive))
}

// deleteEntityLater removes the entity of the job's login, which remains as configuration.md says.
func deleteEntityLater(term *terminal) {
	alias := fields{
		"alias_name":           term.run(inSystem + "get serviceaccount vaultproof -o 'jsonpath={.metadata.uid}'"),
		"alias_mount_accessor": strings.TrimSpace(term.run("vault read -field accessor sys/auth/kubernetes")),
	}
	term.cleanUpVault(func(ctx context.Context, c *api.Client) error {
		entity, err := c.Logical().WriteWithContext(ctx, "identity/lookup/entity", alias)
		if err != nil || entity == nil {
			return err
		}
		id, _ := entity.Data["id"].(string)
		_, err = c.Logical().DeleteWithContext(ctx, "identity/entity/id/"+id)
		return err
	})
}
