package migration_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/migrationtest"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestPlan(t *testing.T) {
	t.Parallel()
	g, source := NewWithT(t), migrationtest.Start(t, testprogram.Vault(t), 3, 2)
	sys := source.Root.Sys()
	g.Expect(sys.Rotate()).To(Succeed()) // the entries have different terms
	second, err := source.Root.Auth().Token().Create(&api.TokenCreateRequest{DisplayName: "ci"})
	testutil.Must(t, err)
	g.Expect(sys.EnableAuthWithOptions("k8s", &api.EnableAuthOptions{Type: "kubernetes"})).To(Succeed())
	for name, options := range map[string]map[string]string{
		"plain": {"file_path": "discard"},
		"raw":   {"file_path": "stdout", "log_raw": "true"},
		"disk":  {"file_path": filepath.Join(t.TempDir(), "audit.log")},
	} {
		device := &api.EnableAuditOptions{Type: "file", Options: options, Local: name == "disk"}
		g.Expect(sys.EnableAuditWithOptions(name, device)).To(Succeed())
	}
	status, err := sys.SealStatus()
	testutil.Must(t, err)

	plan := source.Plan()
	for _, line := range []string{
		"from Vault " + status.Version + ",", `root token "root" .* stays valid`,
		`root token "token-ci" \(accessor ` + second.Auth.Accessor + ".* stays valid", `auth method "k8s/"`,
		`"plain/" .* is kept`, `"raw/" .* requires --remove-audit-devices`, `"disk/" .* requires --remove-audit-devices`,
	} {
		g.Expect(plan.Describe()).To(MatchRegexp(line))
	}
	g.Expect(plan.Describe()).NotTo(ContainSubstring("hvs."))
	g.Expect(plan.Check()).To(MatchError(ContainSubstring("pass --remove-audit-devices")))
	plan.RemoveAuditDevices = true
	g.Expect(plan.Check()).To(MatchError(ContainSubstring("--admin-token-file")))
	plan.Token = []byte(source.Token)
	g.Expect(plan.Check()).To(Succeed())
}

func TestTheNewVaultDoesNotLearnTheSourcesLeader(t *testing.T) {
	t.Parallel()
	g, source := NewWithT(t), migrationtest.Start(t, testprogram.Vault(t), 1, 1)
	keysOf := func(archive []byte) (keys []string) {
		testutil.Must(t, snapshot.Entries(bytes.NewReader(archive), func(e snapshot.Entry) error {
			keys = append(keys, e.Key())
			return nil
		}))
		return keys
	}
	var sent bytes.Buffer
	testutil.Must(t, source.Plan().Send(&sent))
	_, archive, _ := bytes.Cut(sent.Bytes(), []byte("\n"))
	g.Expect(keysOf(source.Snapshot())).To(ContainElement("core/lock"))
	g.Expect(keysOf(archive)).To(ContainElement("core/keyring"))
	g.Expect(keysOf(archive)).NotTo(ContainElement("core/lock"))
}

func TestInspectRefuses(t *testing.T) {
	t.Parallel()
	source := migrationtest.Start(t, testprogram.OldVault(t), 3, 2)
	saved, wrong := source.Snapshot(), bytes.Repeat([]byte("QUJD"), 11)
	withKMS, err := os.ReadFile("../internal/drill/testdata/86b15dfc/kms/snapshots/vault-20270104T172801Z-57-382ce365.snap")
	testutil.Must(t, err)
	for _, c := range []struct {
		archive []byte
		keys    seal.Keys
		want    string
	}{
		{saved, slices.Concat(seal.Keys{wrong}, source.Keys[1:]), ""},
		{saved, seal.Keys{wrong, source.Keys[0]}, "do not unseal the snapshot"},
		{saved, source.Keys[:1], "requires 2 unseal keys, and got 1"},
		{saved, slices.Repeat(seal.Keys{wrong}, 200), "too many keys"},
		{saved[:len(saved)/2], source.Keys, "not a complete Vault snapshot"},
		{withKMS, source.Keys, `seal "gcpckms"`},
	} {
		_, err := migration.Inspect(bytes.NewReader(c.archive), c.keys)
		testutil.WantError(t, c.want, err, c.want)
	}
}
