//go:build e2e

package disaster

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// vaultCLI runs `vault operator raft snapshot save FILE` in the source's first pod, and downloads the file.
const vaultCLI = `#!/bin/sh
kubectl exec -i -n %s vault-0 -c vault -- \
  sh -c 'cd /tmp && VAULT_TOKEN=$(cat) vault "$@" && cat "$5"' - "$@" < admin.token > "$5"
`

// adminPolicy is the source's own policy with the name of one of the stack's.
const adminPolicy = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`

func TestMigration(t *testing.T) {
	g, ctx := NewWithT(t), t.Context()
	w, store := newWorkstation(t), serveKeyStore(t)
	w.writeSettings(t, store)
	// The version must come from the snapshot, and the cluster already has Chaos Mesh.
	harness.Shell(t, "sed -i '/^vaultVersion:/d; s/^with:.*/namespace: "+oldNamespace+"/' "+w.path("stack.yaml")).MustSucceed()
	s := newSite(t, w, harness.Cluster(), harness.Kubeconfig(), oldNamespace)
	t.Cleanup(func() { s.removeObjects(t) })
	store.trust(t, s)
	s.attachSnapshots(t)

	source, err := shape.New(s.config, shape.Shape{Name: "source", Image: kindenv.LoadVault(t, images.PortableVault),
		Replicas: 3, Storage: shape.Raft, Unsealer: shape.Manual})
	harness.Must(t, err)
	harness.Cleanup(t, source.Remove)
	harness.Must(t, source.Deploy(ctx))
	sourceRoot, err := source.Client("vault-0")
	harness.Must(t, err)
	token, verify := populate(t, sourceRoot)
	w.write(t, "admin.token", token+"\n")
	w.write(t, "old.keys", initOutput(source))
	harness.Must(t, os.WriteFile(w.path("bin/vault"), fmt.Appendf(nil, vaultCLI, source.Namespace()), 0o700))

	term := s.terminal(t, "--context OLD -n OLD_NAMESPACE", "-n "+source.Namespace())
	steps := migrationPage.commands(t)
	term.run(steps[0])
	g.Expect(term.prepare(steps[1].text+" --namespace "+source.Namespace()).Run().Output()).
		To(ContainSubstring("nothing was deployed"), "the stack must not share the source's namespace")
	output := term.prepare(steps[1].text).MustSucceed().Output()
	g.Expect(output).To(ContainSubstring("Vault " + images.PortableVault))
	term.run(command{text: "kubectl logs -n vault -l component=server --all-containers --tail=-1 > pods.log"})
	logs, err := os.ReadFile(w.path("pods.log"))
	harness.Must(t, err)
	term.run(command{text: `kubectl get configmap -n vault vault-ca -o jsonpath='{.data.ca\.crt}' > vault-ca.crt`})
	newKey, err := s.find(ctx, t).Secret(ctx, target.ShareSecret+"0")
	harness.Must(t, err)
	g.Expect(source.Keys).NotTo(ContainElement(string(newKey)))
	for i, secret := range append(source.Keys, source.Token, token, string(newKey)) {
		g.Expect(strings.Contains(output+string(logs), secret)).To(BeFalse(), "secret %d is in a log", i)
	}
	verify(s.clientWith(t, token))
	_, err = s.clientWith(t, source.Token).Auth().Token().LookupSelf()
	g.Expect(err).To(MatchError(ContainSubstring("403")), "the source's root token")
	g.Expect(sourceRoot.Sys().ListAudit()).To(HaveKey("file/"), "the source keeps its root token and audit device")

	term.run(steps[2:4]...)
	s.find(ctx, t)
	verify(s.clientWith(t, token))
	r := term.prepare(steps[4].text).Run().Report(w.path("artifacts"))
	g.Expect(r.Verdict).To(Equal(report.Certified), "%q", r.Reasons)
}

// initOutput returns what `vault operator init` printed.
func initOutput(v *shape.Vault) (text string) {
	for i, key := range v.Keys {
		text += fmt.Sprintf("Unseal Key %d: %s\n", i+1, key)
	}
	return text + "\nInitial Root Token: " + v.Token + "\n\nVault initialized with 5 key shares and a key threshold of 3.\n"
}

// populate fills the source. It returns a child of the root token, and a function that verifies the data with a client.
func populate(t *testing.T, root *api.Client) (token string, verify func(*api.Client)) {
	write := func(c *api.Client, path string, data map[string]any) map[string]any {
		t.Helper()
		response, err := c.Logical().Write(path, data)
		harness.Must(t, err)
		if response == nil {
			return nil
		}
		return response.Data
	}
	for _, engine := range []string{"kv", "transit", "pki"} {
		harness.Must(t, root.Sys().Mount(engine, &api.MountInput{Type: engine, Config: api.MountConfigInput{MaxLeaseTTL: "87600h"}}))
	}
	harness.Must(t, root.Sys().PutPolicy("admin", adminPolicy))
	write(root, "sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": "/tmp/audit.log"}})
	write(root, "kv/app", map[string]any{"password": "correct horse"})
	plaintext := base64.StdEncoding.EncodeToString([]byte("battery staple"))
	encrypted := write(root, "transit/encrypt/app", map[string]any{"plaintext": plaintext})
	ca := write(root, "pki/root/generate/internal", map[string]any{"common_name": "example.com", "key_type": "ec", "ttl": "43800h"})
	write(root, "pki/roles/app", map[string]any{"allow_any_name": true, "key_type": "ec", "ttl": "1h"})
	created, err := root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"admin"}, TTL: "24h"})
	harness.Must(t, err)

	return created.Auth.ClientToken, func(c *api.Client) {
		g := NewWithT(t)
		g.Expect(c.Logical().Read("kv/app")).To(HaveField("Data", HaveKeyWithValue("password", "correct horse")))
		g.Expect(write(c, "transit/decrypt/app", map[string]any{"ciphertext": encrypted["ciphertext"]})).
			To(HaveKeyWithValue("plaintext", plaintext))
		g.Expect(write(c, "pki/issue/app", map[string]any{"common_name": "app.example.com"})).
			To(HaveKeyWithValue("issuing_ca", ca["certificate"]))
		g.Expect(c.Sys().GetPolicy("admin")).To(Equal(adminPolicy))
		g.Expect(c.Sys().KeyStatus()).To(HaveField("Term", 2))
	}
}
