package restore

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// An impossible restore is refused before anything is changed.
func TestRefusals(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	untouched := func(t *testing.T) {
		t.Helper()
		if ok, err := r.pods[0].Client("").Sys().InitStatus(); err != nil || ok {
			t.Errorf("initialised: %t, error %v", ok, err)
		}
		clean(t, r)
	}
	raw := contents(t, store, taken.Name)
	for name, content := range map[string][]byte{"torn": raw[:len(raw)-100], "empty": nil, "no-archive": []byte("hello")} {
		t.Run(name, func(t *testing.T) {
			must(t, store.Put(t.Context(), name, bytes.NewReader(content)))
			if err := attempt(r, store, name).run(t.Context()); !errors.Is(err, snapshot.ErrBad) || !strings.Contains(err.Error(), store.URL(name)) {
				t.Errorf("error %v; want one that calls %s bad", err, store.URL(name))
			}
			untouched(t)
		})
	}
	t.Run("none of that name", func(t *testing.T) {
		if err := attempt(r, store, "vault-none.snap").run(t.Context()); !errors.Is(err, objectstore.ErrNotFound) {
			t.Errorf("error %v", err)
		}
		untouched(t)
	})
	t.Run("another restore is under way", func(t *testing.T) {
		release, err := attempt(r, store, taken.Name).dir.Lock()
		must(t, err)
		if err := attempt(r, store, taken.Name).run(t.Context()); err == nil || !strings.Contains(err.Error(), "another restore") {
			t.Errorf("error %v", err)
		}
		must(t, release())
	})
	t.Run("more shares than are looked for", func(t *testing.T) {
		a := attempt(r, store, taken.Name)
		a.ring = &keys.Ring{Store: r.Store, Prefix: "vault", Shares: 2}
		if err := a.run(t.Context()); err == nil || !strings.Contains(err.Error(), "-shares") {
			t.Errorf("error %v; want one that names the flag", err)
		}
		untouched(t)
	})
	t.Run("a root key that cannot be tested", func(t *testing.T) {
		const name = "vault-odd.snap"
		must(t, store.Put(t.Context(), name, bytes.NewReader(resealed(t, contents(t, store, taken.Name), odd))))
		err := attempt(r, store, name).run(t.Context())
		if !errors.Is(err, snapshot.ErrBad) || !errors.Is(err, barrier.ErrFormat) {
			t.Errorf("error %v; want one that reports the format", err)
		}
		untouched(t)
	})
	shares := map[int]string{}
	for i := range 5 {
		shares[i] = r.secret(r.Ring.Share(i))
	}
	t.Run("shares of another Vault", func(t *testing.T) {
		for i, share := range shares {
			must(t, r.Ring.Put(t.Context(), r.Ring.Share(i), wrongKey([]byte(share))))
			must(t, r.Store.Disable(t.Context(), r.Ring.Share(i), "1"))
		}
		must(t, r.Ring.Put(t.Context(), r.Ring.Share(4), []byte("a bad paste")))
		err := attempt(r, store, taken.Name).run(t.Context())
		if !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), r.Ring.Share(0)) {
			t.Errorf("error %v; want one that reports that the shares do not fit", err)
		}
		untouched(t)
	})
	t.Run("too few shares", func(t *testing.T) {
		for i := range 4 { // the last secret has two enabled versions
			v, err := r.Store.Versions(t.Context(), r.Ring.Share(i))
			must(t, err)
			for _, one := range v {
				must(t, r.Store.Disable(t.Context(), r.Ring.Share(i), one.Name))
			}
		}
		if err := attempt(r, store, taken.Name).run(t.Context()); !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "2 of the 3 required unseal keys") {
			t.Errorf("error %v; want one that counts them, and lets the next Vault's snapshot be tried", err)
		}
		untouched(t)
	})
}

// Vault also seals itself if it fails to load the snapshot. That must not be reported as a key mismatch.
func TestNotLoaded(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	p := r.pods[0]
	a := attempt(r, store, taken.Name)
	a.vault = p.full(t)
	err := a.run(t.Context())
	if !errors.Is(err, ErrNotLoaded) || errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "without space") {
		t.Errorf("error %v; want one that reports that Vault did not load it", err)
	}
	emptied(t, p)
	must(t, attempt(r, store, taken.Name).run(t.Context()))
	holds(t, p, r.secret(r.Ring.Root()))
}

// full returns a client whose snapshot upload is accepted but not loaded, as with a full volume.
func (p *pod) full(t *testing.T) *vault.Client {
	t.Helper()
	to, err := url.Parse(p.URL())
	must(t, err)
	pair, err := tls.LoadX509KeyPair(p.rig.Path("tls.crt"), p.rig.Path("tls.key"))
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: p.rig.Roots, ServerName: "localhost"}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !strings.HasSuffix(req.URL.Path, "/snapshot-force") {
			proxy.ServeHTTP(w, req)
			return
		}
		_, err := io.Copy(io.Discard, req.Body)
		if err := errors.Join(err, p.Client(req.Header.Get("X-Vault-Token")).Sys().Seal()); err != nil {
			t.Error(err)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)
	c, err := vault.New(server.URL, p.rig.Path("ca.crt"), "localhost")
	must(t, err)
	return c
}

// wrongKey returns a well-formed but wrong key.
func wrongKey(share []byte) []byte {
	raw, err := base64.StdEncoding.DecodeString(string(share))
	if err != nil {
		panic(err)
	}
	raw[0] ^= 1
	return []byte(base64.StdEncoding.EncodeToString(raw))
}

func contents(t *testing.T, store objectstore.Store, name string) []byte {
	t.Helper()
	r, err := store.Get(t.Context(), name)
	must(t, err)
	defer r.Close()
	raw, err := io.ReadAll(r)
	must(t, err)
	return raw
}

// odd returns an unparsable value of the same size.
func odd(value []byte) []byte { return bytes.Repeat([]byte{0xff}, len(value)) }

// resealed returns the snapshot with a modified encrypted root key, which must keep its size.
func resealed(t *testing.T, raw []byte, change func([]byte) []byte) []byte {
	t.Helper()
	info, err := snapshot.Check(bytes.NewReader(raw))
	must(t, err)
	rootKey := info.Keys[barrier.RootKeyPath]
	sum := func(content []byte) []byte { return fmt.Appendf(nil, "%x", sha256.Sum256(content)) }
	var oldSum, newSum []byte
	packed, err := gzip.NewReader(bytes.NewReader(raw))
	must(t, err)
	var out bytes.Buffer
	repacked := gzip.NewWriter(&out)
	to := tar.NewWriter(repacked)
	for from := tar.NewReader(packed); ; {
		h, err := from.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		content, err := io.ReadAll(from)
		must(t, err)
		switch h.Name {
		case "state.bin":
			oldSum = sum(content)
			content = bytes.Replace(content, rootKey, change(bytes.Clone(rootKey)), 1)
			newSum = sum(content)
		case "SHA256SUMS":
			content = bytes.Replace(content, oldSum, newSum, 1)
		}
		must(t, to.WriteHeader(h))
		_, err = to.Write(content)
		must(t, err)
	}
	must(t, to.Close())
	must(t, repacked.Close())
	return out.Bytes()
}
