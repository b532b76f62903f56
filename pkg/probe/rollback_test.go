package probe

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// snapshot saves a Raft snapshot.
func (v *realVault) snapshot() (restore func()) {
	client, err := api.NewClient(&api.Config{Address: v.url, HttpClient: v.http})
	v.must(err)
	client.SetToken(v.token)
	var saved bytes.Buffer
	v.must(client.Sys().RaftSnapshotWithContext(v.t.Context(), &saved))
	return func() { v.must(client.Sys().RaftSnapshotRestoreWithContext(v.t.Context(), &saved, true)) }
}

// copyVolume saves the data directory.
func (v *realVault) copyVolume() (restore func()) {
	replace := func(to, from string) {
		v.kill()
		v.must(os.RemoveAll(to))
		v.must(os.CopyFS(to, os.DirFS(from)))
		v.start()
		v.unseal()
	}
	volume, saved := filepath.Join(v.dir, "raft"), filepath.Join(v.dir, "saved")
	replace(saved, volume)
	return func() { replace(volume, saved) }
}

func (v *realVault) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func TestRealVaultReturnsWithOlderData(t *testing.T) {
	binary := testprogram.Vault(t)
	for name, c := range map[string]struct {
		save     func(*realVault) func()
		kept     int               // steps of the setup that the older data includes
		rejected func(string) bool // nil if the load continues
	}{
		"a volume without the token":    {(*realVault).copyVolume, 0, history.TokenRejected},
		"a snapshot without the mount":  {(*realVault).snapshot, 1, history.MountMissing},
		"a snapshot without the writes": {(*realVault).snapshot, 2, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newRealVault(t, binary)
			// Autopilot can deadlock a Vault that loads a snapshot, and a single server does not need it.
			v.env = []string{"VAULT_RAFT_AUTOPILOT_DISABLE=true"}
			v.start()
			v.initialize()
			v.unseal()
			const token = "load-token"
			var restore func()
			for _, step := range slices.Insert([]func(){
				func() { v.call("POST", "auth/token/create", map[string]string{"id": token}) },
				func() { v.mountKV("load") },
			}, c.kept, func() { restore = c.save(v) }) {
				step()
			}
			p, _ := local(t, Options{
				Address: v.url, CA: v.ca, Token: token, Mount: "load", Rate: 20, Mix: Mix{Registers: 3, Tokens: 1}, Keys: 2,
				Log: timeline.New(nil), Timeout: time.Minute, DialTimeout: time.Minute,
			}, v.port)
			v.await("a default client", func() bool { return p.ResetDefaultClient(t.Context()) == nil })
			v.await("writes and tokens", func() bool {
				good, _ := kinds(p.Operations())
				return good[history.Write] > 3 && good[history.Issue] > 3
			})
			restore()
			v.await("evidence of the loss", func() bool {
				if c.rejected != nil {
					op, lost := history.LostAccess(p.Ops())
					return lost && c.rejected(op.Error)
				}
				losses := history.Lost(p.Ops(), history.Final{Unread: "the load is running"})
				return len(losses) > 0 && strings.Contains(losses[0].Reason, "lost and overwritten")
			})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			final, err := p.Final(ctx)
			if unreadable := c.rejected != nil; (err != nil) != unreadable || (final.Unread != "") != unreadable {
				t.Errorf("reading the final state: %v, with the reason %q", err, final.Unread)
			}
			v.must(p.Stop(ctx))
			if len(history.Gone(p.AppendHistory(nil))) == 0 {
				t.Error("no lost token was found")
			}
		})
	}
}
