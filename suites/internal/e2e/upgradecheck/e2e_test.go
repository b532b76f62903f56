//go:build e2e

package check

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// lab is a disposable Vault.
type lab struct {
	*thirdparty.Vault
	file string // its target file
}

// install deploys a single-pod Vault as the chart does.
func install(t *testing.T) *lab {
	t.Helper()
	config := harness.Config(t)
	standalone := slices.IndexFunc(thirdparty.Setups, func(s thirdparty.Setup) bool { return s.Name == "standalone" })
	kindenv.LoadVault(t, thirdparty.Setup{}.Version())
	l := &lab{}
	l.Vault, l.file = thirdparty.Setups[standalone].ForTest(t, config)
	// Discover it again, this time with the token.
	found, err := target.Find(t.Context(), config, target.Options{File: l.file})
	harness.Must(t, err)
	l.Target = found
	return l
}

// configure changes Vault's configuration, which only the next start reads.
func (l *lab) configure(t *testing.T, change func(string) string) {
	t.Helper()
	maps := l.Target.Client.CoreV1().ConfigMaps(thirdparty.Namespace)
	config, err := maps.Get(t.Context(), "vault-config", metav1.GetOptions{})
	harness.Must(t, err)
	for name, text := range config.Data {
		config.Data[name] = change(text)
	}
	if _, err := maps.Update(t.Context(), config, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
}

// Vault keeps running with the configuration that it read at startup. Once the file is broken, the next restart causes
// an outage on any version.
func TestBrokenConfigurationBlocksTheUpgrade(t *testing.T) {
	l := install(t)
	limited := granted.For(t, l.Target, access.UpgradeCheck).Find(t, target.Options{File: l.file})
	opts := upgrade.Options{To: images.PortableVault, Twin: true}
	if r, err := upgrade.Check(t.Context(), limited, opts); err != nil || r.Answer() != upgrade.Go || r.Twin.Reached != "" {
		t.Fatalf("before anything is broken: %+v, with the twin %+v (%v)", r, r.Twin, err)
	}
	good := ""
	for name, c := range map[string]struct {
		change      func(string) string
		where, what string
	}{
		"a setting twice": {func(text string) string { return strings.Replace(text, "ui = true", "ui = true\nui = true", 1) }, ", line 3", `"ui" is set twice`},
		"an open block":   {func(text string) string { return text + "\nseal \"transit\" {\n" }, ", line ", "a closing brace is missing"},
	} {
		l.configure(t, func(text string) string { good = text; return c.change(text) })
		r, err := upgrade.Check(t.Context(), limited, opts)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if r.Answer() != upgrade.No || len(r.Findings) == 0 || r.Findings[0].ID != "configuration" {
			t.Errorf("%s: %s, findings %+v, want a no for the configuration", name, r.Answer(), r.Findings)
		} else if hit := r.Findings[0].Hits[0]; !strings.HasPrefix(hit.Where, "vault-config/extraconfig-from-values.hcl"+c.where) || !strings.Contains(hit.What, c.what) {
			t.Errorf("%s: found at %q: %q, want the file with %q and %q", name, hit.Where, hit.What, c.where, c.what)
		}
		l.restartFails(t, name)
		l.configure(t, func(string) string { return good })
		l.awaitPod(t, name+", fixed", func(c corev1.ContainerStatus) bool { return c.Ready })
	}
}

// restartFails confirms the finding by restarting the pod.
func (l *lab) restartFails(t *testing.T, name string) {
	t.Helper()
	harness.Must(t, l.Target.Client.CoreV1().Pods(thirdparty.Namespace).Delete(t.Context(), "vault-0", metav1.DeleteOptions{}))
	l.awaitPod(t, name, func(c corev1.ContainerStatus) bool {
		return c.LastTerminationState.Terminated != nil || c.State.Terminated != nil && c.State.Terminated.ExitCode != 0
	})
}

// awaitPod waits until the pod is not terminating and its container status satisfies the predicate is.
func (l *lab) awaitPod(t *testing.T, name string, is func(corev1.ContainerStatus) bool) {
	t.Helper()
	err := wait.PollUntilContextTimeout(t.Context(), time.Second, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		pod, err := l.Target.Client.CoreV1().Pods(thirdparty.Namespace).Get(ctx, "vault-0", metav1.GetOptions{})
		return err == nil && pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.ContainerStatuses, is), nil
	})
	if err != nil {
		t.Fatalf("%s: the pod does not do what is expected of it: %v", name, err)
	}
}
