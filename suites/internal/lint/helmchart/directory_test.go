//go:build unix

package helmchart

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
)

func TestChartReadsOnlyItsDirectory(t *testing.T) {
	for _, c := range []struct{ name, target, want string }{
		{"data", "../outside", "data is a symbolic link"},
		{"data", "/outside", "data is a symbolic link"},
		{"charts", "..", "charts is a symbolic link"},
		{"templates/b.yaml", "../../outside", "templates/b.yaml is a symbolic link"},
		{".helmignore", "../outside", ".helmignore is a symbolic link"},
		{"loop", ".", "loop is a symbolic link"},
		{".helmignore", "", ".helmignore is not a regular file"},
		{"pipe", "", "pipe is not a regular file"},
		{"data", "inside", "(inside)"},
		{"files", "templates", "(nothing)"},
		{"ignored", "../outside", "(nothing)"},
	} {
		dir := chartWith(t, "chart", "outside", canary, "chart/inside", "inside", "chart/.helmignore", "ignored", "chart/.git", canary,
			"chart/templates/a.yaml", `{{ fail (or (.Files.Get "data") (.Files.Get ".git") (.Files.Get "ignored") "nothing") }}`)
		path := filepath.Join(dir, "chart", c.name)
		err := os.RemoveAll(path)
		switch {
		case c.target == "":
			err = errors.Join(err, syscall.Mkfifo(path, 0o600))
		case filepath.IsAbs(c.target):
			err = errors.Join(err, os.Symlink(dir+c.target, path))
		default:
			err = errors.Join(err, os.Symlink(c.target, path))
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := read(t, Options{Chart: filepath.Join(dir, "chart")}, "in.yaml", values); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestSchemaReadsNoFile(t *testing.T) {
	outside := filepath.Join(chartWith(t, ".", "rejects.json", "false"), "rejects.json")
	set, err := read(t, Options{Chart: chartWith(t, ".", "values.schema.json", `{"$ref": "file://`+outside+`"}`)}, "in.yaml", values)
	if err != nil || !strings.Contains(set.Notes[0], "refers to another document") {
		t.Errorf("got %v and %+v", err, set)
	}
}

func TestFilesOfAnArchiveAreLimited(t *testing.T) {
	for size, want := range map[int]string{maxChartFile: "<nil>", maxChartFile + 1: "data is larger than 5 MiB"} {
		packaged := &chart.Chart{
			Metadata: &chart.Metadata{APIVersion: chart.APIVersionV2, Name: "packaged", Version: "1.0.0"},
			Files:    []*common.File{{Name: "data", Data: make([]byte, size)}},
		}
		parent := chartWith(t, ".")
		archive, err := chartutil.Save(packaged, filepath.Join(parent, "charts"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{archive, parent} {
			_, err := load(name)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s with a file of %d bytes: got %v, want %s", name, size, err, want)
			}
		}
	}
}
