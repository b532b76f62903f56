package vaulttest

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"sync"

	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Main runs the tests of a package with one Vault, and returns the exit code. The first call of [Shared] starts it.
//
//	func TestMain(m *testing.M) { os.Exit(vaulttest.Main(m, vaulttest.Options{})) }
func Main(m interface{ Run() int }, opts Options) (code int) {
	var v *Vault
	closeSession := openSession("", opts, sync.OnceValues(func() (_ *Vault, err error) {
		v, err = start(context.Background(), opts)
		return v, err
	}))
	defer closeSession()
	code = m.Run()
	if v == nil {
		return code
	}
	if err := v.scope.close(); err != nil {
		slog.Error("cleaning up after Vault", "reason", err.Error())
		return cmp.Or(code, 1)
	}
	return code
}

// Shared returns the Vault of [Main].
func Shared(t T) *Vault {
	t.Helper()
	s := findSession(t, nil)
	if s == nil {
		t.Fatalf("there is no shared Vault: call vaulttest.Main in TestMain")
	}
	return s.join(t, s.opts)
}

// session is a Vault that a test and its subtests can use. It holds the cluster's lock.
type session struct {
	test  string
	opts  Options
	vault func() (*Vault, error)
}

// sessions is the set of the open *session.
var sessions sync.Map

func openSession(test string, opts Options, vault func() (*Vault, error)) (remove func()) {
	s := &session{test, opts, vault}
	sessions.Store(s, nil)
	return func() { sessions.Delete(s) }
}

// findSession returns the session that contains t on the cluster of opts, or that of the whole suite if opts is nil.
func findSession(t T, opts *Options) *session {
	for key := range sessions.Range {
		s := key.(*session)
		if opts == nil && s.test == "" {
			return s
		}
		if opts != nil && within(t, s.test) && opts.server() == s.opts.server() {
			return s
		}
	}
	return nil
}

func (s *session) join(t T, opts Options) *Vault {
	t.Helper()
	run.DisableTestCache()
	if !reflect.DeepEqual(opts.vault(), s.opts.vault()) {
		t.Fatalf("starting Vault: %s already uses this cluster for another Vault: pass the same options, or move this test",
			cmp.Or(s.test, "the test suite"))
	}
	outer, err := s.vault()
	if err != nil {
		t.Fatalf("starting Vault: %v", err)
	}
	v := *outer
	v.opts.RecoveryTimeout = cmp.Or(opts.RecoveryTimeout, v.opts.RecoveryTimeout)
	v.closeOnPanic(t)
	return &v
}

// server identifies the cluster as its lock does.
func (o Options) server() string {
	if !o.selection().IsUserCluster() {
		return "kind"
	}
	if config, err := o.selection().Config(); err == nil {
		return config.Host
	}
	return o.Kubeconfig + " " + o.Context // start reports the error
}

// vault returns only the options that select a Vault in a cluster.
func (o Options) vault() Options {
	o = o.withFlags()
	return Options{
		Stack: o.Stack, Manifests: o.Manifests, Namespace: o.Namespace, TargetFile: o.TargetFile,
		VaultVersion: o.VaultVersion, Seal: o.Seal, Fill: o.Fill, Patches: o.Patches, Settings: o.Settings,
		TokenFile: o.TokenFile, TokenFromEnv: o.TokenFromEnv, KeysFile: o.KeysFile,
	}
}
