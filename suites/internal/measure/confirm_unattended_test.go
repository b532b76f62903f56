package measure

import (
	"errors"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/prompt"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestCIIsNoConsentForTheClusterOfTheEnvironment(t *testing.T) {
	t.Setenv("CI", "true")
	t.Setenv(prompt.YesEnv, "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "pod.invalid")
	t.Setenv("KUBERNETES_SERVICE_PORT", "443")
	t.Setenv("KUBECONFIG", testutil.WriteFile(t, filepath.Join(t.TempDir(), "config"), `
clusters: [{name: a, cluster: {server: "https://current.invalid"}}]
contexts: [{name: production, context: {cluster: a}}]
current-context: production`))
	for name, c := range map[string]struct {
		server string
		opts   Options
		want   error
	}{
		"the current context": {"https://current.invalid", Options{}, ErrDeclined},
		"the pod's cluster":   {"https://pod.invalid:443", Options{}, ErrDeclined},
		"confirmed":           {"https://current.invalid", Options{Yes: true}, nil},
		"named":               {"https://current.invalid", Options{ClusterNamed: true}, nil},
		"another cluster":     {"https://other.invalid", Options{}, nil},
	} {
		err := On(&target.Target{Config: &rest.Config{Host: c.server}, StatefulSet: "vault"}, c.opts).Confirm(t.Context())
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
