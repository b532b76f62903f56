package released

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
)

const modulePath = "github.com/vaultproof/vaultproof"

var errNoGo = errors.New("Go is not installed: install it, or use a release archive")

// Checkout returns the nearest directory, from the working directory up, whose go.mod is the
// project's; empty if there is none.
func Checkout() string {
	dir, err := os.Getwd()
	if err != nil {
		return ""
	}
	return checkoutAbove(dir)
}

func checkoutAbove(dir string) string {
	for ; ; dir = filepath.Dir(dir) {
		raw, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(raw), "module "+modulePath+"\n") {
			return dir
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// Module returns the directory of this module's sources for a program or a test that imports it.
func Module() (string, error) { return moduleSource() }

// moduleSource queries the go command once and caches the result.
var moduleSource = sync.OnceValues(func() (string, error) {
	info, _ := debug.ReadBuildInfo()
	m := ownModule(info)
	if m != nil {
		return moduleDir(context.Background(), m)
	}
	_, file, _, _ := runtime.Caller(0)
	if dir := cmp.Or(builtFrom(info, file), requiredDir(context.Background())); dir != "" {
		return dir, nil
	}
	if dir := downloadReplacement(context.Background()); dir != "" {
		return dir, nil
	}
	return moduleDir(context.Background(), nil)
})

// builtFrom returns the checkout from which a program was built, if it still exists, so that a compiled test works in
// any directory. file is a source file of this module, whose path is relative after a build with -trimpath.
func builtFrom(info *debug.BuildInfo, file string) string {
	candidates := []string{filepath.Dir(file)}
	if info != nil {
		for _, m := range info.Deps {
			if m.Path == modulePath && m.Replace != nil {
				candidates = append(candidates, m.Replace.Path)
			}
		}
	}
	for _, dir := range candidates {
		if filepath.IsAbs(dir) && checkoutAbove(dir) != "" {
			return checkoutAbove(dir)
		}
	}
	return ""
}

// downloadReplacement returns the directory of the repository that the replace directive of a vendored module names, or
// "". The build info of such a module has no checksum, so the go command verifies it with the module's go.sum.
func downloadReplacement(ctx context.Context) string {
	const format = "{{with .Replace}}{{if .Version}}{{.Path}}@{{.Version}}{{end}}{{end}}"
	list := exec.CommandContext(ctx, "go", "list", "-mod=vendor", "-m", "-f", format, modulePath)
	list.Env = append(os.Environ(), noDownloads...)
	out, err := list.Output()
	replacement := strings.TrimSpace(string(out))
	if err != nil || replacement == "" || strings.HasPrefix(replacement, modulePath+"@") {
		return ""
	}
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", replacement)
	download.Env = append(os.Environ(), "GOFLAGS=-mod=readonly")
	out, err = download.Output()
	var got struct{ Dir string }
	if err != nil || json.Unmarshal(out, &got) != nil {
		return ""
	}
	return got.Dir
}

// noDownloads restricts the go command to the module cache. Without GONOPROXY, it would still fetch the
// modules that GOPRIVATE names.
var noDownloads = []string{"GOPROXY=off", "GONOPROXY=none"}

// requiredDir returns the directory of this module according to the go.mod of the working directory, or
// "" if there is none. A test in another module needs this if its replace directive names a checkout.
func requiredDir(ctx context.Context) string {
	list := exec.CommandContext(ctx, "go", "list", "-mod=readonly", "-m", "-f", "{{.Dir}}", modulePath)
	list.Env = append(os.Environ(), noDownloads...)
	out, err := list.Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

// ownModule finds this module in a program's build info. It returns nil unless it has a downloadable version.
func ownModule(info *debug.BuildInfo) *debug.Module {
	if info == nil {
		return nil
	}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path != modulePath {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		// A build from a checkout has no checksum, and either no version or one that is marked as modified.
		if !strings.HasPrefix(m.Version, "v") || m.Sum == "" {
			return nil
		}
		return m
	}
	return nil
}

// moduleDir returns the directory of a module in the module cache. It downloads only a replacement that
// the user named: the repository at the module's own path belongs to an unrelated project.
func moduleDir(ctx context.Context, m *debug.Module) (string, error) {
	const fix = "change to a checkout, or install the program from one with `make install`"
	if m == nil {
		return "", errors.New("the checkout from which this program was built was not found: " + fix)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", errNoGo
	}
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", m.Path+"@"+m.Version)
	download.Dir = os.TempDir() // outside any module
	// The checksum is compared with the build info below, so skip the checksum database, which does not know private
	// copies.
	download.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=mod", "GONOSUMDB="+m.Path)
	if m.Path == modulePath {
		download.Env = append(download.Env, noDownloads...)
	}
	out, err := download.Output()
	var got struct{ Dir, Sum, Error string }
	if decodeErr := json.Unmarshal(out, &got); err == nil {
		err = decodeErr
	}
	switch {
	case got.Error != "":
		err = errors.New(strings.Join(strings.Fields(got.Error), " "))
	case err == nil && got.Sum != m.Sum:
		err = fmt.Errorf("its checksum is %s, but this program was built from sources with checksum %s", got.Sum, m.Sum)
	}
	if err != nil {
		return "", fmt.Errorf("the sources of %s %s are not available (%w): %s", m.Path, m.Version, err, fix)
	}
	return got.Dir, nil
}
