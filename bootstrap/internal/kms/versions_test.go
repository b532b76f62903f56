package kms

import (
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func TestVersionThatIsScheduledForDestruction(t *testing.T) {
	const name = secretmanagertest.SealKey
	const arguments = "1 --key=key --keyring=ring --location=global --project=" + secretmanagertest.Project
	rescue := ContainSubstring("at 2030-01-02T03:04:05Z: before then, run `gcloud kms keys versions restore " + arguments +
		"` and `gcloud kms keys versions enable " + arguments + "`")
	scheduled := map[int]time.Time{1: time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}
	g, server := NewWithT(t), secretmanagertest.Start(t)
	server.GrantSeal("vault", "vault")
	config := server.Config("vault", "vault")
	config.CAFile = filepath.Join(server.Dir(), "ca.crt")
	key, err := Dial(t.Context(), config, name)
	g.Expect(err).NotTo(HaveOccurred())
	defer key.Close()
	wrapped, err := key.Encrypt(t.Context(), []byte("root key"))
	g.Expect(err).NotTo(HaveOccurred())
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	keyInfo := append(field(3, []byte(secretmanager.KeyVersionName(name, 1))), field(5, wrapped)...)
	entries := barrier.Entries{barrier.RootKeyPath: field(5, keyInfo)}

	server.ApplyKey(secretmanager.Key{Name: name, DestroyAt: scheduled})
	g.Expect(key.Check(t.Context())).To(MatchError(custody.ErrState))
	g.Expect(key.Check(t.Context())).To(MatchError(rescue))

	// The new primary version is only disabled, so its error must not have the deadline of the older one.
	server.ApplyKey(secretmanager.Key{Name: name, Rotate: true, Disabled: []int{2}, DestroyAt: scheduled})
	g.Expect(key.Check(t.Context())).To(MatchError(Not(ContainSubstring("2030"))))
	g.Expect(key.Open(t.Context(), entries)).Error().To(MatchError(rescue))
	g.Expect(key.Disabled(t.Context())).To(ConsistOf(rescue, secretmanager.KeyVersionName(name, 2)))

	server.ApplyKey(secretmanager.Key{Name: name})
	// The key is unwrapped now, but these entries have nothing that it decrypts.
	g.Expect(key.Open(t.Context(), entries)).Error().To(MatchError(barrier.ErrFormat))
}
