package installer

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/stack"
)

func TestImagesArePinnedByDigest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "images.lock")
	const digest = "sha256:0123"
	if err := os.WriteFile(path, []byte("registry: r.example.com/v\nimages: {hashicorp/vault:1.21.1: {digest: \""+digest+"\"}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := Deployment{Chaos: &chaosmesh.Options{}}
	if err := (Settings{Digests: path, Registry: "r.example.com/v/"}).pin(&d); err != nil {
		t.Fatal(err)
	}
	if d.Stack.Registry != "r.example.com/v" || d.Stack.Digests["hashicorp/vault:1.21.1"] != digest || d.Chaos.Digests == nil {
		t.Errorf("the stack takes %v from %q, Chaos Mesh %v", d.Stack.Digests, d.Stack.Registry, d.Chaos.Digests)
	}
	if err := (Settings{Digests: path, Registry: "other.example.com"}).pin(&d); err == nil || !strings.Contains(err.Error(), "other.example.com") {
		t.Errorf("digests of another registry: %v", err)
	}
	d = Deployment{Stack: stack.Options{Registry: "r.example.com"}}
	if err := (Settings{}).pin(&d); err != nil || d.Stack.Digests != nil || d.Stack.Registry != "r.example.com" {
		t.Errorf("without a file: %+v (%v)", d.Stack, err)
	}
}

func TestTheExampleInstallsNoChaosMesh(t *testing.T) {
	s, err := parse([]byte(Example))
	if err != nil || slices.Contains(s.With, WithChaos) {
		t.Errorf("the add-ons are %q (%v)", s.With, err)
	}
}

// Without the context, the commands would go to another cluster.
func TestTheNextCommandsGoToTheSameCluster(t *testing.T) {
	d := Deployment{Stack: stack.Options{Namespace: "vault"}}
	for name, c := range map[string]struct{ path, context, kubectl, certify string }{
		"the current context": {"/home/a/config", "", "kubectl --kubeconfig /home/a/config --context CONTEXT -n vault get", "--kubeconfig /home/a/config --namespace"},
		"another one":         {"/home/a b/config", "prod eu", "kubectl --kubeconfig '/home/a b/config' --context 'prod eu' -n vault get", "--kubeconfig '/home/a b/config' --context 'prod eu' --namespace"},
	} {
		d.Stack.Cluster.Kubeconfig, d.Stack.Cluster.Context = c.path, c.context
		if text := d.Next(t.Context(), nil); !strings.Contains(text, c.kubectl) || !strings.Contains(text, c.certify) {
			t.Errorf("%s: want %q and %q in\n%s", name, c.kubectl, c.certify, text)
		}
	}
}
