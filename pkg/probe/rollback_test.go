package probe

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// snapshot saves a Raft snapshot.
func (v *realVault) snapshot() (restore func()) {
	client := v.Root()
	var saved bytes.Buffer
	testutil.Must(v.t, client.Sys().RaftSnapshotWithContext(v.t.Context(), &saved))
	return func() { testutil.Must(v.t, client.Sys().RaftSnapshotRestoreWithContext(v.t.Context(), &saved, true)) }
}

// copyVolume saves the data directory.
func (v *realVault) copyVolume() (restore func()) {
	replace := func(to, from string) {
		v.Kill()
		testutil.Must(v.t, os.RemoveAll(to))
		testutil.Must(v.t, os.CopyFS(to, os.DirFS(from)))
		v.Start(v.env...)
		v.Unseal()
	}
	volume, saved := v.Data(), v.Data()+".saved"
	replace(saved, volume)
	return func() { replace(volume, saved) }
}

func TestRealVaultReturnsWithOlderData(t *testing.T) {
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
			// Autopilot can deadlock a Vault that loads a snapshot, and a single server does not need it.
			v := startRealVault(t, "VAULT_RAFT_AUTOPILOT_DISABLE=true")
			const token = "load-token"
			var restore func()
			for _, step := range slices.Insert([]func(){
				func() { v.write("auth/token/create", map[string]any{"id": token}) },
				func() { v.mountKV("load") },
			}, c.kept, func() { restore = c.save(v) }) {
				step()
			}
			p, _ := local(t, Options{
				Address: v.Address, CA: v.ca, Token: token, Mount: "load", Rate: 20, Mix: Mix{Registers: 3, Tokens: 1}, Keys: 2,
				Log: timeline.New(nil), Timeout: time.Minute, DialTimeout: time.Minute,
			}, v.port)
			testutil.Eventually(t, "a default client", func() bool { return p.ResetDefaultClient(t.Context()) == nil })
			testutil.Eventually(t, "writes and tokens", func() bool {
				good, _ := kinds(p.Operations())
				return good[history.Write] > 3 && good[history.Issue] > 3
			})
			restore()
			testutil.Eventually(t, "evidence of the loss", func() bool {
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
			testutil.Must(t, p.Stop(ctx))
			if len(history.Gone(p.AppendHistory(nil))) == 0 {
				t.Error("no lost token was found")
			}
		})
	}
}
