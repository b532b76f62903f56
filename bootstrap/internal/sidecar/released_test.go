package sidecar

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/inprocess"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
)

// files86b15dfc contains what the packages of release 86b15dfc wrote from sample data: the markers of an interrupted
// initialization and of an interrupted restore with Cloud KMS, the test server's database with that key, and the
// annotations of a run's hold.
const files86b15dfc = "testdata/86b15dfc"

// releasedCopy returns a copy of a directory of the release, because its readers also write to it.
func releasedCopy(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(files86b15dfc, name))))
	return dir
}

func sidecarWithReleasedMarker(t *testing.T, purpose storage.Purpose) *Sidecar {
	t.Helper()
	markers, err := storage.Open(releasedCopy(t, string(purpose)))
	must(t, err)
	return &Sidecar{o: Options{Markers: markers, Shares: 5}}
}

func releasedKey(t *testing.T) *kms.Key {
	t.Helper()
	server, err := inprocess.Start(t.Context(), releasedCopy(t, "keystore"))
	must(t, err)
	t.Cleanup(func() { must(t, server.Stop()) })
	token, err := server.Token(inprocess.Principal("vault", "vault"))
	must(t, err)
	key, err := kms.Dial(t.Context(), server.Config(token), secretmanagertest.SealKey)
	must(t, err)
	t.Cleanup(func() { must(t, key.Close()) })
	return key
}

// The marker is the only copy of the recovery keys until the sidecar has stored them.
func TestKeysOfAReleasedMarkerAreLoaded(t *testing.T) {
	g, s := NewWithT(t), sidecarWithReleasedMarker(t, storage.Init)
	g.Expect(s.readMarkers()).To(Succeed())
	g.Expect(s.facts.KeysSaved).To(BeTrue())
	g.Expect(s.facts.FreshClaim).To(HavePrefix("vault-0.vault@68fe6986@"))
	g.Expect(s.o.Markers.AskRebuild()).To(MatchError(ContainSubstring("refusing to request a wipe")))

	method := &autoUnseal{Sidecar: s, Key: releasedKey(t)}
	g.Expect(method.load(t.Context())).To(Succeed())
	g.Expect(s.manualKeys.Shares).To(Equal([][]byte{
		[]byte("recovery-key-0"), []byte("recovery-key-1"), []byte("recovery-key-2"), []byte("recovery-key-3"),
		[]byte("recovery-key-4"),
	}))
	g.Expect(string(s.manualKeys.Root)).To(Equal("root-token"))
}

func TestReleasedMarkerIdentifiesTheTemporaryVault(t *testing.T) {
	const temporary = "0a1b2c3d-7e41-9b0c-52d8-6f3a1c9e4b70"
	g, s := NewWithT(t), sidecarWithReleasedMarker(t, storage.Restore)
	s.facts.Answers = true
	for cluster, loaded := range map[string]bool{temporary: false, "restored": true} {
		s.last.Cluster = cluster
		g.Expect(s.readMarkers()).To(Succeed())
		g.Expect(s.facts.Loaded).To(Equal(loaded), "Vault's cluster ID is %s", cluster)
	}
}

func TestHoldOfAReleasedRunExpires(t *testing.T) {
	g := NewWithT(t)
	text, err := os.ReadFile(filepath.Join(files86b15dfc, "hold.json"))
	g.Expect(err).NotTo(HaveOccurred())
	var annotations map[string]string
	g.Expect(json.Unmarshal(text, &annotations)).To(Succeed())

	var expiry holdExpiry
	start := time.Now()
	for elapsed := time.Duration(0); elapsed < heartbeatTimeout; elapsed += time.Second {
		g.Expect(expiry.observe(annotations, start.Add(elapsed))).To(BeFalse(), "after %s", elapsed)
	}
	g.Expect(expiry.observe(annotations, start.Add(heartbeatTimeout))).To(BeTrue())
}
