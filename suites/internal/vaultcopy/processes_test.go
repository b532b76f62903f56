package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

var (
	oldVault = flag.String("old-vault", "", "Vault binary to upgrade from; default: the one of all tests")
	newVault = flag.String("new-vault", "", "Vault binary to upgrade to; default: the one of all tests")
)

var must = testutil.Must

// processes implements servers with local processes. The name of a server is its address.
type processes struct {
	first string
	logs  map[string]string
	done  map[string]<-chan struct{}
}

// launch describes the processes to start.
type launch struct {
	binary string
	count  int
	// edit changes the configuration, and may be nil.
	edit func(config string) string
	// seal is nil for a Shamir seal.
	seal *seal
	// env has additional variables, as NAME=VALUE.
	env []string
	// isolated advertises a cluster address on which nothing listens. It replaces the NetworkPolicy that keeps a copy
	// from reaching the original.
	isolated bool
}

// start runs empty Raft servers on the loopback address until the test ends.
func (l launch) start(t testing.TB) *raftCopy {
	t.Helper()
	c := l.spawn(t)
	for _, name := range c.names {
		must(t, c.awaitAnswer(t.Context(), name))
	}
	return c
}

// use calls do with a new copy, and returns the copy. If Vault has logged its deadlock, use does what the error tells a
// user to do, once. Any other error fails the test.
func (l launch) use(t testing.TB, do func(*raftCopy) error) *raftCopy {
	t.Helper()
	c := l.start(t)
	err := do(c)
	if errors.Is(err, errDeadlock) {
		t.Log(err)
		c = l.start(t)
		err = do(c)
	}
	must(t, err)
	return c
}

// spawn is start without waiting for a response.
func (l launch) spawn(t testing.TB) *raftCopy {
	t.Helper()
	p := &processes{logs: map[string]string{}, done: map[string]<-chan struct{}{}}
	c := &raftCopy{servers: p}
	host := testvault.NewHost(t)
	for i := range l.count {
		server := host.Server(fmt.Sprint("vault-", i))
		server.Plaintext, server.Binary = true, cmp.Or(l.binary, server.Binary)
		if l.isolated {
			server.ClusterAddr = testprogram.Address(t)
		}
		config := server.BaseConfig() + fmt.Sprintf("storage \"raft\" {\n  path = %q\n}\n", server.Data())
		env := append([]string{"HOME=" + server.Data(), "GOGC=400", "AWS_EC2_METADATA_DISABLED=true"}, l.env...)
		if l.seal != nil {
			mount := t.TempDir() // replaces sealDir
			config = strings.ReplaceAll(adding(t, l.seal.stanza())(config), sealDir, mount)
			for name, value := range l.seal.variables {
				env = append(env, name+"="+strings.ReplaceAll(value, sealDir, mount))
			}
			for name, content := range l.seal.files {
				must(t, os.WriteFile(filepath.Join(mount, name), []byte(content), 0o600))
			}
		}
		if l.edit != nil {
			config = l.edit(config)
		}
		testutil.WriteFile(t, server.Config(), config)
		cmd := server.Command()
		cmd.Env = env
		must(t, server.Run(cmd))
		p.first = cmp.Or(p.first, server.Listen)
		p.logs[server.Listen], p.done[server.Listen] = server.Log(), server.Process().Done()
		c.names = append(c.names, server.Listen)
	}
	return c
}

func (p *processes) client(name string) (*api.Client, func(), error) { return p.route(name).client() }

func (p *processes) route(name string) route {
	return route{scheme: "http", dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", name)
	}}
}

func (p *processes) joinRequest() map[string]any {
	return map[string]any{"leader_api_addr": "http://" + p.first}
}

func (p *processes) lastWords(_ context.Context, name string) string {
	return child.Tail(p.logs[name], 12000)
}

func (p *processes) logTail(_ context.Context, name string) string {
	return child.Tail(p.logs[name], logTailBytes)
}

func (p *processes) exited(_ context.Context, name string) bool {
	select {
	case <-p.done[name]:
		return true
	default:
		return false
	}
}

func (p *processes) reachable(context.Context) error { return nil }

// startOriginal runs a Vault with data of every part of an inventory, and returns it with a root client. The
// rehearsal gets only the shipped policy.
func startOriginal(t testing.TB, l launch) (*original, *api.Client) {
	t.Helper()
	l.count, l.isolated = 1, true
	c := l.start(t)
	root, done, err := c.client(c.names[0])
	must(t, err)
	t.Cleanup(done)
	root.SetClientTimeout(time.Minute)
	o, request := &original{shares: 1, threshold: 1}, &api.InitRequest{SecretShares: 1, SecretThreshold: 1}
	if l.seal != nil {
		o.seal, request = &sealAccess{seal: l.seal}, &api.InitRequest{RecoveryShares: 1, RecoveryThreshold: 1}
	}
	made, err := root.Sys().Init(request)
	must(t, err)
	o.unseal = [][]byte{[]byte(slices.Concat(made.KeysB64, made.RecoveryKeysB64)[0])}
	must(t, c.open(t.Context(), c.names[0], o.unsealKeys()))
	root.SetToken(made.RootToken)
	o.clusterID, err = c.awaitActive(t.Context(), "the original becomes active")
	must(t, err)
	limited, err := root.Clone()
	must(t, err)
	limited.SetToken(accesstest.Token(t, root, access.UpgradeRehearse))
	o.withRoot = func(ctx context.Context, do func(context.Context, *api.Client) error) error { return do(ctx, limited) }
	write := func(path string, data map[string]any) {
		t.Helper()
		// A new kv engine upgrades itself first.
		must(t, c.until(t.Context(), time.Minute, c.names[0], made.RootToken, path+" is written", func(ctx context.Context, client *api.Client) error {
			_, err := client.Logical().WriteWithContext(ctx, path, data)
			if err != nil && strings.Contains(err.Error(), "path is already in use") {
				return nil // an attempt that timed out has created the mount
			}
			return err
		}))
	}
	write("sys/mounts/kv", map[string]any{"type": "kv", "options": map[string]string{"version": "2"}})
	for _, engine := range []string{"pki", "transit", "database", "ssh"} {
		write("sys/mounts/"+engine, map[string]any{"type": engine})
	}
	for _, method := range []string{"userpass", "approle", "kubernetes", "jwt"} {
		write("sys/auth/"+method, map[string]any{"type": method})
	}
	write("sys/policies/acl/app", map[string]any{"policy": `path "kv/data/app" { capabilities = ["read"] }`})
	write("kv/data/app", map[string]any{"data": map[string]any{"a": 1}})
	write("auth/userpass/users/app", map[string]any{"password": "secret", "policies": "app"})
	write("auth/userpass/login/app", map[string]any{"password": "secret"}) // creates an entity with an alias
	write("identity/group", map[string]any{"name": "apps", "policies": "app"})
	write("pki/root/generate/internal", map[string]any{"common_name": "test", "key_type": "ec", "ttl": "48h"})
	write("pki/roles/app", map[string]any{"allow_any_name": true, "generate_lease": true, "key_type": "ec", "ttl": "1h"})
	write("pki/issue/app", map[string]any{"common_name": "app.test"})
	return o, root
}
