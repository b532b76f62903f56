// Package upgradetest runs `vaultproof gate` and `vaultproof drill` from a Go test. It does not change Vault.
//
//	func TestVaultUpgrade(t *testing.T) {
//		upgradetest.Run(t, upgradetest.Options{To: "2.0.4", Context: "staging", TargetFile: "target.yaml"})
//	}
//
// Run the test with -count=1, because go test cannot detect a change in the cluster. The rehearsal ends within
// the -timeout of go test; with -timeout 0, within 30 minutes.
package upgradetest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/gate"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// Answer says whether Vault can be upgraded.
type Answer string

// The answers.
const (
	// Go means that no blocking problem was found.
	Go = Answer(report.Go)
	// No means that Vault would not start, or that requests that work today would fail.
	No = Answer(report.No)
	// CannotTell means that something that could hide a finding was not checked, or that an error occurred.
	CannotTell = Answer(report.CannotTell)
)

// Options select the Vault and the new version. They correspond to the flags of the command.
type Options struct {
	// To is the new version, such as 2.0.4, or an image. It is required.
	To string
	// Kubeconfig is a file and Context is a context in it. One of them is required.
	Kubeconfig, Context string
	// Namespace is Vault's namespace. The default is that of the only Vault in the cluster.
	Namespace string
	// TargetFile has the settings that cannot be discovered, such as the file with the unseal keys. Without unseal or
	// recovery keys, the answer is CannotTell, unless the token is a root token or Accepted has rehearse-without-keys.
	TargetFile string
	// TokenFile contains an admin token. TokenFromEnv reads it from $VAULT_TOKEN or ~/.vault-token instead.
	TokenFile    string
	TokenFromEnv bool
	// KeysFile has the unseal or recovery keys. It replaces sharesFile of TargetFile.
	KeysFile string
	// Accepted is a file of accepted findings, and Changes is a file of additional Vault changes.
	Accepted, Changes string
	// Registry mirrors the new image.
	Registry string
	// CheckOnly omits the rehearsal, which requires Raft storage.
	CheckOnly bool
	// AllowSealAccess gives the copies of an auto-unsealed Vault the seal's credentials and access to its key service.
	AllowSealAccess bool
	// SealSecret names a Secret with the seal's environment variables for the copies. SealAddresses are those
	// of a key service outside the cluster. Both require AllowSealAccess.
	SealSecret    string
	SealAddresses []netip.Addr
	// Test is your own test. It gets a client of the copy on the new version, with the most privileged token that the
	// rehearsal can get there. An error makes the answer No. Test must not call t.FailNow, and cannot be used with
	// CheckOnly. The copy has the real keys: a certificate that it issues is valid, and the original has no record of it.
	Test func(ctx context.Context, copied *api.Client) error
	// Artifacts is the directory for the report and the rollback script. The default is t.ArtifactDir, which go test
	// keeps only with -artifacts.
	Artifacts string
}

// Run checks the upgrade and rehearses it on copies of Vault. It writes the report to Options.Artifacts and to the
// output of t, and marks t as failed unless the answer is Go.
func Run(t testing.TB, opts Options) Answer {
	t.Helper()
	if opts.Artifacts == "" {
		opts.Artifacts = t.ArtifactDir()
	}
	answer, err := opts.run(t.Context(), t.Output(), deadlineOf(t))
	switch {
	case err != nil:
		t.Errorf("cannot determine whether the upgrade is safe: %v", err)
	case answer == No:
		t.Errorf("do not upgrade to %s yet: fix the findings first", opts.To)
	case answer != Go:
		t.Errorf("cannot determine whether the upgrade to %s is safe: see what could not be checked", opts.To)
	}
	return answer
}

func (o Options) validate() error {
	switch {
	case o.To == "":
		return errors.New("no version is selected: set Options.To, for example to 2.0.4")
	case o.CheckOnly && o.Test != nil:
		return errors.New("the option Test runs in the rehearsal, which CheckOnly omits")
	}
	return o.validateCluster()
}

// validateCluster checks the options that a drill has too.
func (o Options) validateCluster() error {
	switch {
	case o.Kubeconfig == "" && o.Context == "": // the current context may be a production cluster
		return errors.New("no cluster is selected: set Options.Context or Options.Kubeconfig")
	case !o.AllowSealAccess && (o.SealSecret != "" || len(o.SealAddresses) > 0):
		return errors.New("the options SealSecret and SealAddresses require AllowSealAccess")
	case slices.ContainsFunc(o.SealAddresses, func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() }):
		return fmt.Errorf("invalid Options.SealAddresses %v: each must be a routable IP address", o.SealAddresses)
	}
	return target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}.RequireContext()
}

func (o Options) run(ctx context.Context, out io.Writer, deadline func() (time.Time, bool)) (Answer, error) {
	cluster := target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
	check := upgrade.Options{To: o.To, Changes: o.Changes, Accepted: o.Accepted, Registry: o.Registry, TestPod: true}
	find := target.Options{
		Namespace: o.Namespace, File: o.TargetFile, TokenFile: o.TokenFile, TokenFromEnv: o.TokenFromEnv, KeysFile: o.KeysFile,
	}
	if err := errors.Join(o.validate(), check.CheckFiles(), find.CheckFiles()); err != nil {
		return CannotTell, err
	}
	config, err := cluster.Config()
	if err != nil {
		return CannotTell, err
	}
	kubeconfig, err := runbook.Kubeconfig(cluster)
	if err != nil {
		return CannotTell, err
	}
	result := gate.Run(ctx, gate.Options{
		Find:  func(ctx context.Context) (*target.Target, error) { return target.Find(ctx, kube.Fast(config), find) },
		Check: check, CheckOnly: o.CheckOnly, Kubeconfig: kubeconfig, Context: o.Context,
		Rehearsal: vaultcopy.Options{
			Test:            o.copyTest(),
			AllowSealAccess: o.AllowSealAccess, SealSecret: o.SealSecret, SealAddresses: o.SealAddresses,
		},
		RehearsalTimeout: func() time.Duration { return rehearsalTimeout(deadline()) },
	})
	err = publish.Outputs{Out: out}.Publish(ctx, publish.Result{Report: result.Report, Save: func() error { return result.Write(o.Artifacts) }})
	return Answer(result.Report.Answer()), err
}

// copyTest adapts Options.Test to the rehearsal.
func (o Options) copyTest() func(context.Context, vaultcopy.Copy) error {
	if o.Test == nil {
		return nil
	}
	return func(ctx context.Context, copied vaultcopy.Copy) error {
		client, err := clientOf(copied)
		if err != nil {
			return err
		}
		return o.Test(ctx, client)
	}
}

// clientOf ignores Vault's variables, because one such as VAULT_AGENT_ADDR would send the requests to the user's Vault.
func clientOf(copied vaultcopy.Copy) (*api.Client, error) {
	config := &api.Config{
		Address:    copied.Address,
		HttpClient: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}},
	}
	if err := config.ConfigureTLS(&api.TLSConfig{CACert: copied.CACert}); err != nil {
		return nil, err
	}
	return vaultclient.New(config, copied.Token)
}

// deadlineOf returns the function that reports the deadline of a test. A benchmark has none.
func deadlineOf(t testing.TB) func() (time.Time, bool) {
	if test, ok := t.(*testing.T); ok {
		return test.Deadline
	}
	return func() (time.Time, bool) { return time.Time{}, false }
}

// rehearsalTimeout leaves time to delete the copies before go test ends the process.
func rehearsalTimeout(deadline time.Time, limited bool) time.Duration {
	if !limited {
		return 30 * time.Minute
	}
	return min(time.Until(deadline)/10*9, 12*time.Hour) // the certificates of the copies are valid for a day
}
