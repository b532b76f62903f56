package released

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestOwnModule(t *testing.T) {
	release := debug.Module{Path: modulePath, Version: "v0.1.0", Sum: "h1:x"}
	fork := debug.Module{Path: "example.org/fork", Version: "v0.2.0", Sum: "h1:y"}
	for name, c := range map[string]struct {
		info *debug.BuildInfo
		want string
	}{
		"installed":           {&debug.BuildInfo{Main: release}, modulePath + "@v0.1.0"},
		"a dependency":        {&debug.BuildInfo{Main: debug.Module{Path: "example.org/tests", Version: "(devel)"}, Deps: []*debug.Module{&fork, &release}}, modulePath + "@v0.1.0"},
		"a fork":              {&debug.BuildInfo{Deps: []*debug.Module{{Path: modulePath, Version: "v0.1.0", Replace: &fork}}}, "example.org/fork@v0.2.0"},
		"a folder":            {&debug.BuildInfo{Deps: []*debug.Module{{Path: modulePath, Version: "v0.1.0", Replace: &debug.Module{Path: "../vaultproof"}}}}, ""},
		"built in a checkout": {&debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: "(devel)"}}, ""},
		"with its commit":     {&debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: "v0.0.0-20261221092645-587d85700000+dirty"}}, ""},
		"nothing known":       {nil, ""},
	} {
		got := ""
		if m := ownModule(c.info); m != nil {
			got = m.Path + "@" + m.Version
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestNoSourceIsOneSentence(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	for name, m := range map[string]*debug.Module{
		"built in a checkout": nil,
		"unavailable":         {Path: modulePath, Version: "v0.0.1", Sum: "h1:x"},
	} {
		_, err := moduleDir(t.Context(), m)
		if err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "change to a checkout, or install") {
			t.Errorf("%s: %v", name, err)
		} else {
			t.Log(err)
		}
	}
}

func TestOnlyAReplacementIsDownloaded(t *testing.T) {
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.NotFound(w, r)
	}))
	defer proxy.Close()
	t.Setenv("GOPROXY", proxy.URL)
	t.Setenv("GONOPROXY", "none")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOWORK", "off")
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "go.mod"), "module example.org/tests\n\ngo 1.26.0\n\nrequire "+modulePath+" v0.0.1\n")
	t.Chdir(dir)
	_, err := moduleDir(t.Context(), &debug.Module{Path: modulePath, Version: "v0.0.1", Sum: "h1:x"})
	if got := requiredDir(t.Context()); err == nil || got != "" || requests.Load() > 0 {
		t.Errorf("%d requests for the module's own path, directory %q, error %v; want only an error", requests.Load(), got, err)
	}
	if _, err := moduleDir(t.Context(), &debug.Module{Path: "example.org/fork", Version: "v0.0.1", Sum: "h1:x"}); err == nil || requests.Load() == 0 {
		t.Errorf("the replacement was not requested (error: %v)", err)
	}
}

func TestSourcesOfAReplaceDirective(t *testing.T) {
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "checkout", "go.mod"), "module "+modulePath+"\n")
	testutil.WriteFile(t, filepath.Join(dir, "tests", "go.mod"), "module example.org/tests\n\ngo 1.26.0\n\nrequire "+modulePath+" v0.0.0\n\nreplace "+modulePath+" => ../checkout\n")
	t.Setenv("GOWORK", "off")
	t.Chdir(filepath.Join(dir, "tests"))
	if got, want := requiredDir(t.Context()), filepath.Join(dir, "checkout"); got != want {
		t.Errorf("the sources are in %q, want %s", got, want)
	}
}

func TestACompiledTestFindsItsCheckoutFromAnyDirectory(t *testing.T) {
	checkout := t.TempDir()
	testutil.WriteFile(t, filepath.Join(checkout, "go.mod"), "module "+modulePath+"\n")
	replacedBy := func(path string) *debug.BuildInfo {
		return &debug.BuildInfo{Deps: []*debug.Module{{Path: modulePath, Replace: &debug.Module{Path: path}}}}
	}
	const trimmed = modulePath + "@v0.0.0/pkg/base/released/source.go"
	for name, c := range map[string]struct{ got, want string }{
		"by its source file":       {builtFrom(replacedBy("../vaultproof"), filepath.Join(checkout, "pkg/base/released/source.go")), checkout},
		"by its replace directive": {builtFrom(replacedBy(checkout), trimmed), checkout},
		"not by a relative path":   {builtFrom(replacedBy("."), trimmed), ""},
		"not on another machine":   {builtFrom(replacedBy(filepath.Join(t.TempDir(), "absent")), trimmed), ""},
	} {
		if c.got != c.want {
			t.Errorf("%s: found %q, want %q", name, c.got, c.want)
		}
	}
}
