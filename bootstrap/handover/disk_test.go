package handover

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// startDiskLoop runs the part of the StatefulSet's script that serves WriteDisk, after the shell commands in setup. It
// returns Vault's temporary directory on the data volume.
func startDiskLoop(t *testing.T, setup string) (Files, string) {
	t.Helper()
	g, shared, data := NewWithT(t), t.TempDir(), t.TempDir()
	files := Files{Done: filepath.Join(shared, "done")}
	g.Expect(files.PrepareDisk()).To(Succeed())
	g.Expect(os.Mkdir(filepath.Join(data, "tmp"), 0o700)).To(Succeed())
	manifest, err := os.ReadFile("../../deploy/vault/base/statefulset.yaml")
	g.Expect(err).NotTo(HaveOccurred())
	loop := regexp.MustCompile(`(?s)write\(\) \{.*done <> /run/handover/disk`).FindString(string(manifest))
	g.Expect(loop).NotTo(BeEmpty())
	script := exec.CommandContext(t.Context(), "sh", "-c", setup+"\n"+strings.ReplaceAll(loop, "/run/handover", shared))
	script.Dir = data
	g.Expect(script.Start()).To(Succeed())
	t.Cleanup(func() { _ = script.Wait() }) // the context kills it

	// The pipe stays open until the test ends, so that no request is lost while the script starts.
	pipe, err := os.OpenFile(files.disk(), os.O_RDWR, 0)
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = pipe.Close() })
	return files, filepath.Join(data, "tmp")
}

func TestWriteDiskExceptDuringAnUpload(t *testing.T) {
	g := NewWithT(t)
	files, tmp := startDiskLoop(t, "")
	g.Expect(files.WriteDisk(t.Context(), 4, time.Minute)).To(Succeed())
	g.Expect(os.ReadFile(filepath.Join(tmp, "disk-test"))).To(HaveLen(4 * 4096))

	upload := filepath.Join(tmp, "snapshot123")
	g.Expect(os.WriteFile(upload, nil, 0o600)).To(Succeed())
	g.Expect(files.WriteDisk(t.Context(), 1, time.Minute)).To(MatchError(fs.ErrNotExist))

	abandoned := time.Now().Add(-time.Hour)
	g.Expect(os.Chtimes(upload, abandoned, abandoned)).To(Succeed())
	g.Expect(files.WriteDisk(t.Context(), 1, time.Minute)).To(Succeed())
}

func TestAFullDiskIsNotSlow(t *testing.T) {
	files, _ := startDiskLoop(t, "trap '' XFSZ; ulimit -f 0")
	NewWithT(t).Expect(files.WriteDisk(t.Context(), 1, time.Minute)).To(MatchError(fs.ErrNotExist))
}

func TestAnUnfinishedWriteIsSlow(t *testing.T) {
	g, files := NewWithT(t), Files{Done: filepath.Join(t.TempDir(), "done")}
	g.Expect(files.touch(files.disk())).To(Succeed()) // accepts requests, like a script that waits for the disk
	g.Expect(files.WriteDisk(t.Context(), 1, time.Millisecond)).To(MatchError(context.DeadlineExceeded))
	g.Expect(files.WriteDisk(t.Context(), 4, time.Millisecond)).To(MatchError(context.DeadlineExceeded))
	g.Expect(os.ReadFile(files.disk())).To(BeEquivalentTo("1\n"), "requests must not accumulate")
}

func TestAMissingScriptIsNotSlow(t *testing.T) {
	g, files := NewWithT(t), Files{Done: filepath.Join(t.TempDir(), "done")}
	g.Expect(files.PrepareDisk()).To(Succeed())
	for range 2 {
		g.Expect(files.WriteDisk(t.Context(), 1, time.Minute)).To(MatchError(ContainSubstring("signaling the Vault container")))
	}
}
