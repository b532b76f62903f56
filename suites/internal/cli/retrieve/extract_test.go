package retrieve

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	. "github.com/onsi/gomega"
)

const first, second = "20261229t013000-00ab", "20261230t013000-ff01"

// archiveOf returns a tar stream in which each regular file is filled with x.
func archiveOf(t *testing.T, headers ...tar.Header) *bytes.Buffer {
	t.Helper()
	g := NewWithT(t)
	var stream bytes.Buffer
	w := tar.NewWriter(&stream)
	for _, header := range headers {
		g.Expect(w.WriteHeader(&header)).To(Succeed())
		g.Expect(io.WriteString(w, strings.Repeat("x", int(header.Size)))).Error().To(Succeed())
	}
	g.Expect(w.Close()).To(Succeed())
	return &stream
}

func filesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	NewWithT(t).Expect(fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			names = append(names, name)
		}
		return err
	})).To(Succeed())
	return names
}

func TestExtractWritesOnlyTheFilesOfRuns(t *testing.T) {
	g := NewWithT(t)
	dir := filepath.Join(t.TempDir(), "new")
	runs, err := extract(archiveOf(t,
		tar.Header{Name: second + "/report.json", Size: 3, Mode: 0o4777},
		tar.Header{Name: second + "/bundle/vault.log"},
		tar.Header{Name: second + "/journal.ndjson"},
		tar.Header{Name: first + "/report.json"},
		tar.Header{Name: ".bashrc"},
		tar.Header{Name: ".git/hooks/pre-commit"},
	), dir, defaultLimits)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(runs).To(Equal([]string{first, second}))
	g.Expect(filesIn(t, dir)).To(ConsistOf(first+"/report.json", second+"/report.json", second+"/bundle/vault.log"))
	g.Expect(os.ReadFile(filepath.Join(dir, second, "report.json"))).To(BeEquivalentTo("xxx"))
	info, err := os.Stat(filepath.Join(dir, second, "report.json"))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(info.Mode() &^ 0o666).To(BeZero())
}

func TestExtractRefusesUnsafeArchives(t *testing.T) {
	const outside, tooLarge = "not a regular file inside the volume", "more than 10 bytes or 2 files"
	parent := t.TempDir()
	for name, c := range map[string]struct {
		headers []tar.Header
		want    string
	}{
		"parent directory": {[]tar.Header{{Name: first + "/../../escaped"}}, outside},
		"absolute path":    {[]tar.Header{{Name: filepath.Join(parent, "escaped")}}, outside},
		"symbolic link":    {[]tar.Header{{Name: first + "/link", Typeflag: tar.TypeSymlink, Linkname: parent}}, outside},
		"hard link":        {[]tar.Header{{Name: first + "/link", Typeflag: tar.TypeLink, Linkname: "../escaped"}}, outside},
		"large file":       {[]tar.Header{{Name: first + "/report.json", Size: 11}}, tooLarge},
		"large sum":        {[]tar.Header{{Name: "ignored", Size: 6}, {Name: first + "/report.json", Size: 6}}, tooLarge},
		"many files":       {[]tar.Header{{Name: "a"}, {Name: "b"}, {Name: first + "/report.json"}}, tooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			_, err := extract(archiveOf(t, c.headers...), filepath.Join(parent, "copy"), limits{bytes: 10, files: 2})
			g.Expect(err).To(MatchError(ContainSubstring(c.want)))
			g.Expect(filesIn(t, parent)).To(BeEmpty())
		})
	}
}

func TestExtractFollowsNoLocalLink(t *testing.T) {
	g := NewWithT(t)
	dir, elsewhere := t.TempDir(), t.TempDir()
	g.Expect(os.Symlink(elsewhere, filepath.Join(dir, first))).To(Succeed())
	g.Expect(extract(archiveOf(t, tar.Header{Name: first + "/report.json"}), dir, defaultLimits)).Error().To(HaveOccurred())
	g.Expect(filesIn(t, elsewhere)).To(BeEmpty())
}

func TestBrokenConnectionKeepsTheEarlierCopy(t *testing.T) {
	g := NewWithT(t)
	dir, name := t.TempDir(), first+"/report.json"
	g.Expect(extract(archiveOf(t, tar.Header{Name: name, Size: 3}), dir, defaultLimits)).To(HaveLen(1))
	lost := fmt.Errorf("connection lost: %w", io.EOF)
	for _, received := range []int64{0, 512 + 5} { // before a header, and inside a file
		stream := io.MultiReader(io.LimitReader(archiveOf(t, tar.Header{Name: name, Size: 9}), received), iotest.ErrReader(lost))
		g.Expect(extract(stream, dir, defaultLimits)).Error().To(MatchError(lost))
		g.Expect(filesIn(t, dir)).To(ConsistOf(name))
		g.Expect(os.ReadFile(filepath.Join(dir, name))).To(BeEquivalentTo("xxx"))
	}
}

func TestDrillsAreExtractedWithAndWithoutASuffix(t *testing.T) {
	const earlier, later = "restore-drill-20261229t223000", "restore-drill-20261230t223000-00ab"
	stream := archiveOf(t, tar.Header{Name: earlier + "/report.json"}, tar.Header{Name: later + "/report.json"})
	NewWithT(t).Expect(extract(stream, t.TempDir(), defaultLimits)).To(Equal([]string{earlier, later}))
}
