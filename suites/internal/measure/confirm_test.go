package measure

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testterminal"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// answerEnv tells the child process what the user will answer.
const answerEnv = "TEST_ANSWER"

func TestFaultsRequireConfirmationOnATerminal(t *testing.T) {
	if answer := os.Getenv(answerEnv); answer != "" {
		requestFaults(t, answer)
		return
	}
	g := gomega.NewWithT(t)
	kubeconfig := testutil.WriteFile(t, filepath.Join(t.TempDir(), "config"), `
clusters: [{name: a, cluster: {server: "https://a.invalid"}}, {name: b, cluster: {server: "https://b.invalid"}}]
contexts: [{name: production, context: {cluster: a}}, {name: staging, context: {cluster: b}}]
current-context: staging`)
	for _, answer := range []string{"y", "n"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{answerEnv + "=" + answer, "KUBECONFIG=" + kubeconfig}
		screen := testterminal.Attach(t, cmd, answer+"\n")
		out, err := cmd.CombinedOutput()
		g.Expect(err).NotTo(gomega.HaveOccurred(), "%s", out)
		shown := screen()
		g.Expect(shown).To(gomega.MatchRegexp(`Context: +production\s+Server: +https://a.invalid\s+Vault: .* namespace first`))
		g.Expect(strings.Count(shown, testterminal.Question)).To(gomega.Equal(2), "want one prompt for each Vault:\n%s", shown)
	}
}

// requestFaults stands for a user's test. Its Vaults have no client, so any request would panic.
func requestFaults(t *testing.T, answer string) {
	g := gomega.NewWithT(t)
	vaultIn := func(namespace string, opts Options) *Vault {
		return On(&target.Target{Config: &rest.Config{Host: "https://a.invalid"}, Namespace: namespace, StatefulSet: "vault"}, opts)
	}
	g.Expect(vaultIn("confirmed", Options{Yes: true}).Confirm(t.Context())).To(gomega.Succeed())
	for _, namespace := range []string{"first", "second", "first"} {
		v := vaultIn(namespace, Options{})
		if answer == "y" {
			g.Expect(v.Confirm(t.Context())).To(gomega.Succeed())
			continue
		}
		g.Expect(v.Confirm(t.Context())).To(gomega.MatchError(ErrDeclined))
		g.Expect((&Load{confirm: v.Confirm}).Inject(t.Context(), deleteActive)).Error().To(gomega.MatchError(ErrDeclined))
	}
}
