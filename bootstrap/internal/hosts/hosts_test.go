package hosts

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const kubeletFile = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n10.0.0.1\tvault-0.vault-internal.vault.svc.example\tvault-0\n"

// peer is the pod vault-1, as the API server reports it.
type peer struct {
	mu  sync.Mutex
	ip  netip.Addr
	err error
}

func (p *peer) set(ip string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ip, _ = netip.ParseAddr(ip)
	p.err = err
}

func (p *peer) address(context.Context, string) (netip.Addr, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ip, p.err
}

func TestNewAddressesOverrideDNSForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(path, []byte(kubeletFile), 0o644); err != nil {
			t.Fatal(err)
		}
		var p peer
		u := Updater{Path: path, Pod: "vault-0", Peers: map[string]string{"vault-1": "vault-1.vault-internal"}, Address: p.address, Log: slog.Default()}
		go u.Run(t.Context())
		synctest.Wait()
		const names = "\tvault-1.vault-internal vault-1.vault-internal.vault.svc.example"
		for _, step := range []struct {
			what, ip string
			err      error
			after    time.Duration
			want     string
		}{
			{"the peer gets an address", "10.0.100.200", nil, pollStarting, "10.0.100.200" + names},
			{"the peer gets a shorter one", "10.0.1.2", nil, pollEvery, "10.0.1.2" + names},
			{"the API server fails", "", errors.New("timeout"), pollEvery, "10.0.1.2" + names},
			{"the API server fails for a minute", "", errors.New("timeout"), overrideFor, ""},
			{"the address is unchanged", "10.0.1.2", nil, pollEvery, ""},
			{"the peer restarts", "10.0.1.3", nil, pollEvery, "10.0.1.3" + names},
			{"the peer's replacement is pending", "", nil, pollEvery, ""},
		} {
			p.set(step.ip, step.err)
			time.Sleep(step.after)
			synctest.Wait()
			content, err := os.ReadFile(path)
			if want := kubeletFile + marker + step.want; err != nil || strings.TrimSpace(string(content)) != strings.TrimSpace(want) {
				t.Fatalf("%s: the file contains\n%s\nwant\n%s\nerror: %v", step.what, content, want, err)
			}
		}
	})
}

func TestMissingFileIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		(&Updater{Path: filepath.Join(t.TempDir(), "missing"), Log: slog.New(slog.NewTextHandler(&log, nil))}).Run(ctx)
		if got := strings.Count(log.String(), "only through DNS"); got != 1 {
			t.Errorf("logged %d warnings, want 1:\n%s", got, &log)
		}
	})
}

func TestEntriesLastAsLongAsTheSidecar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(path, []byte(kubeletFile), 0o644); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		u := Updater{Path: path, Pod: "vault-0", Peers: map[string]string{"vault-1": "vault-1.vault-internal"}, Log: slog.Default(),
			Address: func(ctx context.Context, _ string) (netip.Addr, error) {
				if time.Since(began) > 0 {
					<-ctx.Done() // the API server responds only once
				}
				return netip.MustParseAddr("10.0.1.2"), ctx.Err()
			}}
		ctx, cancel := context.WithTimeout(t.Context(), overrideFor/2)
		defer cancel()
		u.Run(ctx)
		if info, err := os.Stat(path); err != nil || time.Since(info.ModTime()).Abs() > heartbeatEvery {
			t.Errorf("the file was not touched while the API server hung: %v, %v", info, err)
		}
		before, _ := os.ReadFile(path)
		u.Clear()
		after, _ := os.ReadFile(path)
		if !strings.Contains(string(before), "10.0.1.2") || strings.TrimSpace(string(after))+"\n" != kubeletFile+marker {
			t.Errorf("the file contains\n%s\nand after Clear\n%s", before, after)
		}
	})
}
