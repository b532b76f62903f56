package ops

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// On a Vault that vaultproof did not create, OPS-01 must keep the salts, the records and the token's cubbyhole.
func TestAuditFailureKeepsTheSaltsOfARealVault(t *testing.T) {
	t.Parallel()
	g, vault, ctx := NewWithT(t), testvault.Start(t), t.Context()
	root, dir := vault.Root(), t.TempDir()
	hashes := map[string]string{}
	for _, name := range []string{"first", "second"} {
		device := &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": filepath.Join(dir, name)}}
		g.Expect(root.Sys().EnableAuditWithOptions(name, device)).To(Succeed())
		hashes[name] = conformance.Observe(root.Sys().AuditHash(name, "value"))
	}
	all := conformance.Observe(devices(ctx, root))
	l := &auditLoss{r: &conformance.Case{}, root: root, all: all, lost: all[0], others: all[1:]}
	records := func(d device) string { return string(conformance.Observe(os.ReadFile(d.file()))) }
	g.Expect(l.request(ctx, "cubbyhole/before")).To(Succeed())

	// The script sees only the process of this test's Vault.
	proc := t.TempDir()
	process := filepath.Join(proc, strconv.Itoa(vault.Process().Pid))
	g.Expect(os.Mkdir(process, 0o700)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(process, "comm"), []byte("vault\n"), 0o600)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(process, "cmdline"), []byte("vault\x00server\x00"), 0o600)).To(Succeed())
	in, end := io.Pipe()
	defer end.Close()
	l.file = &brokenFile{end: end}
	l.file.follow(func(output io.Writer) error {
		run := exec.CommandContext(ctx, "bash", "-c", strings.ReplaceAll(breakScript, "/proc/", proc+"/"), "sh", l.lost.file(), "600")
		run.Stdin, run.Stdout = in, output
		return run.Run()
	})
	g.Expect(l.file.await(ctx, "broken")).To(Succeed())
	g.Eventually(func(g Gomega) {
		g.Expect(l.request(ctx, "cubbyhole/during")).To(Succeed())
		g.Expect(os.ReadFile(vault.Log())).To(ContainSubstring("unable to open file for sink"))
	}, "1m", "50ms").Should(Succeed())
	g.Expect(records(l.others[0])).To(ContainSubstring("cubbyhole/during"))

	g.Expect(l.disableOthers(ctx)).To(BeFalse())
	g.Expect(l.Recover(ctx)).To(Succeed())
	for name, hash := range hashes {
		g.Expect(root.Sys().AuditHash(name, "value")).To(Equal(hash))
	}
	g.Expect(records(l.lost)).To(ContainSubstring("cubbyhole/before"))
	g.Eventually(func(g Gomega) {
		g.Expect(l.request(ctx, "cubbyhole/after")).To(Succeed())
		g.Expect(records(l.lost)).To(ContainSubstring("cubbyhole/after"))
	}, "1m", "50ms").Should(Succeed())

	scanner := auditScanner{r: l.r, root: root} // of OPS-02
	scanner.remove(ctx, conformance.Observe(scanner.plant(ctx)))
	g.Expect(root.Logical().List("cubbyhole")).To(BeNil())
}
