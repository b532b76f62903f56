//go:build e2e && linux

package robustness

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const writeInterval, writeTimeout = 200 * time.Millisecond, 2 * time.Second

// writeName matches a secret of the client, which has the deployment that it was sent to and the time. Vault does not
// encrypt the names, so the test can read them from a snapshot without the code under test.
var writeName = regexp.MustCompile(`write-[a-z]+\d+-\d{13}`)

// client writes through a deployment's Service.
type client struct {
	mu sync.Mutex // held during a write
	// required has the secrets that the deployment must have.
	required     []string
	acknowledged time.Time // when the last acknowledged write began
}

func (d *deployment) vault(ip, token string) *api.Client {
	config := &api.Config{
		Address: "https://" + ip + ":8200", HttpClient: &http.Client{Transport: d.http.Transport, Timeout: d.http.Timeout},
	}
	c, err := vaultclient.New(config, token)
	d.w.ok(err)
	return c
}

func (d *deployment) service() *api.Client { return d.vault(d.address(0), d.w.token) }

// startClient writes until the deployment is removed, also while it is empty or superseded.
func (d *deployment) startClient() {
	vault := d.service()
	d.background.Go(func() {
		for ; d.exists.Err() == nil; delay.Sleep(d.exists, writeInterval) {
			d.write(vault)
		}
	})
}

func (d *deployment) write(vault *api.Client) {
	c := &d.client
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	name := fmt.Sprintf("write-%s-%d", d.id, began.UnixMilli())
	ctx, cancel := context.WithTimeout(d.exists, writeTimeout)
	defer cancel()
	_, err := vault.Logical().WriteWithContext(ctx, "kv/"+name, map[string]any{"value": name})
	if err == nil {
		c.required, c.acknowledged = append(c.required, name), began
	}
}

func (c *client) requirements() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.required)
}

// expect replaces the requirements, for an operation that discards writes.
func (c *client) expect(names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.required = names
}

func (c *client) servedSince(at time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged.After(at)
}

// savedSnapshot is a snapshot that is intact.
type savedSnapshot struct {
	path   string
	writes []string
}

// tookAfter reports whether the snapshot has a write that was sent to a deployment after a time.
func (s savedSnapshot) tookAfter(d *deployment, at time.Time) bool {
	prefix := "write-" + d.id + "-"
	return slices.ContainsFunc(s.writes, func(name string) bool {
		return strings.HasPrefix(name, prefix) && name > fmt.Sprint(prefix, at.UnixMilli())
	})
}

func (w *world) snapshotDir() string { return filepath.Join(w.dir, "snapshots") }

// newestSnapshot returns the newest intact snapshot with a write that was sent to a deployment after a time.
func (w *world) newestSnapshot(d *deployment, after time.Time) (savedSnapshot, error) {
	paths, _ := filepath.Glob(filepath.Join(w.snapshotDir(), "vault-*.snap")) // sorted by time
	for _, path := range slices.Backward(paths) {
		content, err := unpack(path)
		found := savedSnapshot{path, writeName.FindAllString(string(content), -1)}
		if err == nil && found.tookAfter(d, after) && found.lastWrittenBy(d) {
			return found, nil
		}
	}
	return savedSnapshot{}, errors.Join(errors.New("no such snapshot exists"), d.describe())
}

// lastWrittenBy excludes the snapshots of a clone, or of a restore elsewhere, which also have the earlier writes.
func (s savedSnapshot) lastWrittenBy(d *deployment) bool {
	sent := func(name string) string { return name[strings.LastIndex(name, "-"):] }
	last := slices.MaxFunc(s.writes, func(a, b string) int { return strings.Compare(sent(a), sent(b)) })
	return strings.HasPrefix(last, "write-"+d.id+"-")
}

func unpack(path string) ([]byte, error) {
	packed, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}

// awaitSnapshot waits for a snapshot that a deployment takes from now on.
func (w *world) awaitSnapshot(d *deployment) {
	w.t.Helper()
	now := time.Now()
	w.require("a new snapshot of "+d.id, func() error {
		_, err := w.newestSnapshot(d, now)
		return err
	})
}
