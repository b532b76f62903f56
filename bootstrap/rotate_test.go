package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
)

// rotationRig is a stack that takes snapshots, and whose upgrade key the test can delete before Vault does.
type rotationRig struct {
	*rig
	operator string // a root token that is not in the key store
	kms      bool
}

// newRotationRig starts the first pod. With kms, the test must run in testnet.Isolated.
func newRotationRig(t *testing.T, pods int, program string, kms bool) *rotationRig {
	r := &rotationRig{rig: newRigOf(t, pods, program), kms: kms}
	must(t, os.Mkdir(r.Path("snapshots"), 0o700))
	var servers []*testvault.Server
	var peers []string
	for _, p := range r.pods {
		servers = append(servers, p.Vault)
	}
	for _, p := range r.pods {
		config := "raw_storage_endpoint = true\n"
		peers = peers[:0]
		for _, other := range r.pods {
			if other != p {
				peers = append(peers, other.URL())
			}
		}
		p.extra = []string{"-snapshot-url", "file://" + r.Path("snapshots"), "-snapshot-keep", "1000", "-peers", strings.Join(peers, ",")}
		if kms {
			r.GrantSeal("vault", "vault")
			config += secretmanagertest.SealStanza
			p.env = append(r.SealEnv("vault", "vault"), "VAULTPROOF_AUTO_UNSEAL=true")
			p.extra = append(p.extra, "-kms-key", secretmanagertest.SealKey)
		}
		p.Configure(config, servers...)
	}
	first := r.pods[0]
	first.startVault()
	first.startSidecar()
	first.await("provisioned", settle, provisioned)
	created, err := first.Client(r.secret(r.Ring.Root())).Auth().Token().CreateOrphan(&api.TokenCreateRequest{})
	must(t, err)
	r.operator = created.Auth.ClientToken
	must(t, first.stop())
	for _, p := range r.pods {
		p.extra = append(p.extra, "-keep-root-token=false")
	}
	first.startSidecar()
	first.await("provisioned", settle, provisioned)
	return r
}

// skipTheWait deletes the upgrade key as soon as it appears, until stop is called. Vault does so after two minutes.
// The standbys thus miss the new encryption key, which is hidden from their sidecars, because those would restart them.
func (r *rotationRig) skipTheWait(active *pod) (stop func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	raw := active.Client(r.operator).Logical()
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			list, _ := raw.List("sys/raw/core/upgrade/") // the rotation waits until an attempt succeeds
			if list == nil {
				continue
			}
			terms, _ := list.Data["keys"].([]any)
			for _, term := range terms {
				_, _ = raw.Delete(fmt.Sprint("sys/raw/core/upgrade/", term))
			}
			for _, p := range r.pods {
				_ = p.container.Control().SetKeyState(control.KeyState{})
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

func (p *pod) rotate(more ...string) error {
	return rotateKeys(p.rig.T.Context(), append(p.args(), more...), slog.New(slog.NewJSONHandler(&p.log, nil)))
}

// checkKeys has the sidecar check the stored keys now.
func (p *pod) checkKeys() (result status.Keys) {
	begin := time.Now()
	testutil.Retry(p.rig.T, "checking the keys", func() error {
		response, err := (&http.Client{Transport: p.rig.http.Transport}).Get(fmt.Sprintf("https://127.0.0.1:%d/keys", p.statusPort))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		result = status.Keys{}
		err = json.NewDecoder(response.Body).Decode(&result)
		if err == nil && !result.At.After(begin) {
			err = errors.New("the result is outdated")
		}
		return err
	})
	return result
}

func (p *pod) wantKeys(want status.KeysResult, why string) {
	p.rig.T.Helper()
	got := p.checkKeys()
	if got.Result != want || !strings.Contains(got.Why, why) {
		p.rig.T.Errorf("the stored keys are %+v, want %s with %q", got, want, why)
	}
}

// copied is what an operator could have copied.
type copied struct {
	keys   seal.Keys // all versions
	tokens []string
	term   int
}

func (r *rotationRig) copy(active *pod) copied {
	all, err := r.Ring.AllShares(r.T.Context())
	must(r.T, err)
	key, err := active.Client(r.operator).Sys().KeyStatus()
	must(r.T, err)
	return copied{all, []string{r.secret(r.Ring.Provisioner()), r.secret(r.Ring.Handover()), r.secret(r.Ring.Snapshot())}, key.Term}
}

// wantLockedOut verifies that the copied tokens are revoked, and that the keys generate no root token and open no
// snapshot with the current encryption key.
func (r *rotationRig) wantLockedOut(t *testing.T, active *pod, old copied) {
	t.Helper()
	now := r.copy(active)
	if now.term <= old.term {
		t.Errorf("the encryption key's term went from %d to %d", old.term, now.term)
	}
	for i, token := range old.tokens {
		_, err := active.Client(token).Auth().Token().LookupSelf()
		testutil.WantError(t, fmt.Sprint("old token ", i), err, "permission denied")
	}
	for _, token := range now.tokens {
		_, err := active.Client(token).Auth().Token().LookupSelf()
		must(t, err)
	}
	_, err := ceremony.Root(t.Context(), active.Client(""), func(context.Context, int) (copies [][]byte, _ error) {
		for _, key := range old.keys[:5] {
			copies = append(copies, bytes.Clone(key))
		}
		return copies, nil
	}, []byte(r.operator))
	if !errors.Is(err, ceremony.ErrShares) {
		t.Errorf("generating a root token with the old keys: %v, want their rejection", err)
	}
	if r.kms {
		return // recovery keys open no snapshot
	}
	current := 0
	for _, name := range r.snapshots() {
		info := readSnapshot(t, name)
		if int(info.Keys.Term()) != now.term {
			continue
		}
		current++
		_, _, withOld := old.keys.Open(info.Keys)
		_, _, withNew := now.keys[:5].Open(info.Keys)
		if !errors.Is(withOld, barrier.ErrWrongKey) || withNew != nil {
			t.Errorf("%s has the current encryption key, but the old keys yield %v, and the new ones %v", name, withOld, withNew)
		}
		if info.UpgradeKey {
			t.Errorf("in %s, the previous encryption key decrypts the current one", name)
		}
	}
	if current == 0 {
		t.Error("no snapshot has the current encryption key")
	}
}

// wantSealedAgainst restarts Vault without its sidecar, verifies that keys do not unseal it, and leaves it stopped.
func (p *pod) wantSealedAgainst(keys seal.Keys) {
	t := p.rig.T
	must(t, p.stop())
	p.restartVault()
	defer p.Kill()
	client, err := vault.New(p.URL(), p.rig.Path("ca.crt"), "localhost")
	must(t, err)
	testutil.Retry(t, "starting Vault", func() error { _, err := client.SealStatus(t.Context()); return err })
	_, err = seal.Submit(t.Context(), client, keys, true)
	if !errors.Is(err, seal.ErrWrong) {
		t.Errorf("unsealing %s with the old keys: %v, want their rejection", p.Name, err)
	}
}

func (r *rotationRig) snapshots() []string {
	names, err := filepath.Glob(r.Path("snapshots/*.snap"))
	must(r.T, err)
	return names
}

func readSnapshot(t *testing.T, name string) snapshot.Info {
	packed, err := os.ReadFile(name)
	must(t, err)
	info, err := snapshot.Check(bytes.NewReader(packed))
	must(t, err)
	return info
}

func TestRotate(t *testing.T) {
	parallel(t)
	r := newRotationRig(t, 2, "", false)
	p, second := r.pods[0], r.pods[1]
	must(t, p.stop())
	p.extra = append(p.extra, "-snapshot-every", "1s")
	p.startSidecar()
	old := r.copy(p)
	// A superseded token is no longer in the key store, but its holder can renew it.
	superseded, err := p.Client(old.tokens[0]).Auth().Token().CreateWithRole(&api.TokenCreateRequest{}, "provisioner")
	must(t, err)
	old.tokens = append(old.tokens, superseded.Auth.ClientToken)
	// These would be left by a rotation that was killed.
	_, err = p.Client(r.operator).Sys().GenerateRootInit("", "")
	must(t, err)
	_, err = p.Client(r.operator).Sys().RekeyInit(&api.RekeyInitRequest{SecretShares: 1, SecretThreshold: 1})
	must(t, err)

	if err := p.rotate("-copy"); !errors.Is(err, keys.ErrReadOnly) {
		t.Errorf("a rotation in a copy: %v", err)
	}
	r.Grant("vault", "reader", secretmanager.RoleAccessor, "")
	r.File("reader-token", []byte(r.Token("vault", "reader")))
	testutil.WantError(t, "a rotation with read access", p.rotate("-peers=", "-custody-token-file", r.Path("reader-token")),
		"may not add versions")
	before := r.versions()
	done := make(chan error, 1)
	go func() { done <- p.rotate("-peers=") }()
	testutil.Eventually(t, "the encryption key is rotated", func() bool { return strings.Contains(p.log.String(), "encryption key rotated") })
	earlier := r.snapshots()
	if err := p.rotate(); !errors.Is(err, rotate.ErrRunning) {
		t.Errorf("a concurrent rotation: %v", err)
	}
	time.Sleep(2 * time.Second) // two snapshot intervals
	if r.versions()[r.Ring.Share(0)] != before[r.Ring.Share(0)] {
		t.Error("the rotation did not wait for the deletion of the upgrade key")
	}
	stop := r.skipTheWait(p)
	must(t, <-done)
	stop()
	r.wantLockedOut(t, p, old)
	if n := testvault.RootTokens(t, p.Client(r.operator)); n != 1 {
		t.Errorf("%d root tokens are valid, want only the test's", n)
	}
	for _, secret := range r.copy(p).keys {
		if strings.Contains(p.log.String(), string(secret)) {
			t.Error("the log contains a key")
		}
	}
	p.wantKeys(status.KeysVerified, "")

	p.wantSealedAgainst(old.keys[:3])

	// The snapshot from before the rotation is restored, and an empty pod joins it.
	for _, data := range []string{"vault.db", "raft"} {
		must(t, os.RemoveAll(filepath.Join(p.Data(), data)))
	}
	p.startVault()
	p.startSidecar()
	second.startVault()
	second.startSidecar()
	p.await("empty", settle, explains("waiting", "will not be initialized"))
	args, noEnv, log := p.args(), func(string) (string, bool) { return "", false }, slog.New(slog.DiscardHandler)
	from := []string{"-storage-dir", p.markers(), "-from", "file://" + earlier[len(earlier)-1]}
	must(t, restore.Main(t.Context(), slices.Concat(args[:slices.Index(args, "-listen")], from), noEnv, log))
	second.await("joined", settle, ready)
	if !strings.Contains(second.log.String(), "other unseal keys than the newest") {
		t.Error("the second pod joined with the new keys, so the snapshot is not from before the rotation")
	}

	must(t, breakglass.Main(t.Context(), p.connectArgs(), noEnv, log))
	p.await("provisioned", settle, provisioned)
	p.wantVersions(1, "vault-unseal-share-4 version 1")
	stop = r.skipTheWait(p)
	must(t, p.rotate())
	stop()
	p.wantVersions(3, "")

	// The rotation's versions count as vaultproof's own.
	must(t, p.stop())
	must(t, second.stop())
	history, err := r.Ring.ReadHistory(t.Context())
	must(t, err)
	must(t, keys.DeleteClaimed(t.Context(), r.Operator(), r.Ring.Prefix, history))
	if left := slices.Collect(maps.Keys(r.versions())); len(left) > 0 {
		t.Errorf("the secrets %v were not deleted", left)
	}
}
