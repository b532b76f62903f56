package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	. "github.com/onsi/gomega"
)

func TestArchive(t *testing.T) {
	g := NewWithT(t)
	dir := t.TempDir()
	g.Expect(os.CopyFS(dir, fstest.MapFS{
		"run/report.json":        {Data: []byte("{}")},
		"run/bundle/vault.log":   {Data: []byte("log")},
		"lost+found/report.json": {},
	})).To(Succeed())
	g.Expect(os.Symlink("run", filepath.Join(dir, "latest"))).To(Succeed())
	g.Expect(os.Symlink("run/report.json", filepath.Join(dir, "report.json"))).To(Succeed())

	archived := func(names ...string) map[string]string {
		var out bytes.Buffer
		g.Expect(archive(&out, slices.Concat([]string{dir}, names))).To(Succeed())
		files := map[string]string{}
		for r := tar.NewReader(&out); ; {
			header, err := r.Next()
			if errors.Is(err, io.EOF) {
				return files
			}
			g.Expect(err).NotTo(HaveOccurred())
			content, err := io.ReadAll(r)
			g.Expect(err).NotTo(HaveOccurred())
			files[header.Name] = string(content)
		}
	}
	g.Expect(archived()).To(Equal(map[string]string{"run/report.json": "{}", "run/bundle/vault.log": "log"}))
	g.Expect(archived("report.json")).To(Equal(map[string]string{"run/report.json": "{}"}))
	g.Expect(archive(io.Discard, []string{filepath.Join(dir, "absent")})).To(MatchError(os.ErrNotExist))
	g.Expect(archive(io.Discard, nil)).To(MatchError(errUsage))
}
