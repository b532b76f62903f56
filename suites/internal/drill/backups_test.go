package drill

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// soundFile requires three keys.
const soundFile = "../../../bootstrap/internal/drill/testdata/86b15dfc/snapshots/vault-20270104T172751Z-56-4a0399df.snap"

func soundSnapshot(t *testing.T) []byte {
	content, err := os.ReadFile(soundFile)
	must(t, err)
	return content
}

func random(size int) []byte {
	content := make([]byte, size)
	_, _ = rand.Read(content) // it never fails
	return content
}

func TestOnlyAnUnusableBackupIsNo(t *testing.T) {
	sound := soundSnapshot(t)
	compressed := func(content []byte) []byte {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, err := w.Write(content)
		must(t, errors.Join(err, w.Close()))
		return out.Bytes()
	}
	archived := func(content []byte, names ...string) []byte {
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		for _, name := range names {
			must(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
			_, err := w.Write(content)
			must(t, err)
		}
		must(t, w.Close())
		return out.Bytes()
	}
	reader, err := gzip.NewReader(bytes.NewReader(sound))
	must(t, err)
	unpacked, err := io.ReadAll(reader)
	must(t, err)
	flipped := func(content []byte, at int) []byte {
		content = slices.Clone(content)
		content[at] ^= 0x55
		return content
	}
	armored := "-----BEGIN PGP MESSAGE-----\nComment: https://example.test\n\n" + base64.StdEncoding.EncodeToString(sound)
	const no, unsure, unpack = "no", "cannot tell", "decrypt or unpack it"
	for name, c := range map[string]struct {
		content        []byte
		answer, reason string
	}{
		"binary OpenPGP":      {append([]byte("\x85\x01\x0c\x03"), random(20_000)...), unsure, unpack},
		"armored OpenPGP":     {[]byte(armored), unsure, unpack},
		"bzip2":               {append([]byte("BZh91AY&SY"), random(20_000)...), unsure, unpack},
		"SOPS":                {[]byte(`{"data": "ENC[AES256_GCM,data:` + base64.StdEncoding.EncodeToString(sound) + `]"}`), unsure, unpack},
		"gzip":                {compressed(sound), unsure, unpack},
		"tar":                 {archived(sound, "vault.snap"), unsure, unpack},
		"tar and gzip":        {compressed(archived(sound, "vault.snap", "vault.snap.sha256")), unsure, unpack},
		"padded tar and gzip": {append(compressed(archived(sound, "meta.json", "vault.snap")), make([]byte, 512)...), unsure, unpack},
		"other text":          {[]byte("some notes\n"), unsure, unpack},
		"unpacked too far":    {unpacked, unsure, "compress it"},
		"a volume":            {compressed(archived(random(70_000), "./vault.db", "./raft/raft.db")), unsure, "save a Raft snapshot"},

		"empty":                 {nil, no, "it is empty"},
		"empty and compressed":  {compressed(nil), no, "it is empty"},
		"only the header":       {sound[:4], no, "truncated after 4 bytes"},
		"truncated":             {sound[:9000], no, "truncated after 9000 bytes"},
		"corrupt at the start":  {flipped(sound, 30), no, "corrupt"},
		"corrupt later":         {flipped(sound, 9000), no, "corrupt"},
		"a wrong checksum":      {compressed(flipped(unpacked, 9000)), no, "does not match"},
		"an error of Vault":     {[]byte(`{"errors":["permission denied"]}`), no, "error response"},
		"an error of the CLI":   {[]byte("Error taking the snapshot: Vault is sealed\n"), no, "error response"},
		"an error of S3":        {[]byte("<?xml version=\"1.0\"?>\n<Error><Code>AccessDenied</Code></Error>"), no, "error response"},
		"an error of a proxy":   {[]byte("no healthy upstream"), no, "error response"},
		"a compressed error":    {compressed([]byte(`{"errors":[]}`)), no, "error response"},
		"a request without TLS": {[]byte("Client sent an HTTP request to an HTTPS server.\n"), no, "error response"},
	} {
		r := withoutCluster(t.Context(), t, testutil.WriteFile(t, filepath.Join(t.TempDir(), "backup"), string(c.content)))
		if r.Upgrade.Answer != c.answer || !strings.Contains(reasons(r), c.reason) {
			t.Errorf("%s: got %s (%s), want %s (%s)", name, r.Upgrade.Answer, reasons(r), c.answer, c.reason)
		}
	}
}

func TestWrongKeysDoNotBlameTheBackup(t *testing.T) {
	for count, want := range map[int]string{2: "These keys do not unseal", 3: "These keys do not unseal", 103: "too many keys"} {
		var keys [][]byte
		for range count {
			keys = append(keys, base64.StdEncoding.AppendEncode(nil, random(33)))
		}
		r := withoutCluster(t.Context(), t, soundFile, keys...)
		var printed strings.Builder
		must(t, report.Summary(&printed, r))
		g := NewWithT(t)
		g.Expect(printed.String()).To(ContainSubstring(want))
		g.Expect(printed.String()).NotTo(ContainSubstring("Do not rely on"))
		g.Expect(Err(r)).To(MatchError(Not(ContainSubstring("the backup has failed"))))
	}
}
