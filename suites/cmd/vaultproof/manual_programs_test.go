package main

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"golang.org/x/tools/txtar"

	// With these imports, go test compiles the library before the test starts, and repeats the test when it changes.
	_ "github.com/vaultproof/vaultproof/pkg/vaultmatch"
	_ "github.com/vaultproof/vaultproof/suites/upgradetest"
)

// examples is the module path of the archive's directory with that name.
const examples = "example.org/vault-tests/"

// typeCheck checks each directory of an archive as a package. It reads the compiled form of their imports from the
// build cache, and neither compiles nor links the programs.
func typeCheck(t *testing.T, archive string) {
	g, fset := NewWithT(t), token.NewFileSet()
	p := &programs{t: t, fset: fset, sources: map[string][]*ast.File{}}
	imports := map[string]bool{}
	for _, file := range txtar.Parse([]byte(read(t, archive))).Files {
		parsed, err := parser.ParseFile(fset, file.Name, file.Data, parser.SkipObjectResolution)
		g.Expect(err).NotTo(HaveOccurred())
		pkg := strings.Replace(path.Dir(file.Name), "examples/", examples, 1)
		p.sources[pkg] = append(p.sources[pkg], parsed)
		for _, spec := range parsed.Imports {
			imports[strings.Trim(spec.Path.Value, `"`)] = true
		}
	}
	g.Expect(p.sources).NotTo(BeEmpty())
	maps.DeleteFunc(imports, func(pkg string, _ bool) bool { return p.sources[pkg] != nil })
	exports := exportFiles(t, slices.Sorted(maps.Keys(imports)))
	p.compiled = importer.ForCompiler(fset, "gc", func(pkg string) (io.ReadCloser, error) { return os.Open(exports[pkg]) })
	for pkg := range p.sources {
		p.check(pkg)
	}
}

// programs imports the packages of an archive from source, and all others in compiled form.
type programs struct {
	t        *testing.T
	fset     *token.FileSet
	sources  map[string][]*ast.File
	compiled types.Importer
}

func (p *programs) Import(pkg string) (*types.Package, error) {
	if p.sources[pkg] == nil {
		return p.compiled.Import(pkg)
	}
	return p.check(pkg), nil
}

func (p *programs) check(pkg string) *types.Package {
	config := types.Config{Importer: p, Error: func(err error) { p.t.Error(err) }}
	checked, _ := config.Check(pkg, p.fset, p.sources[pkg], nil) // Error has reported it
	return checked
}

// exportFiles returns the file in the build cache that declares the exported names of each package.
func exportFiles(t *testing.T, packages []string) map[string]string {
	args := append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, packages...)
	list := exec.CommandContext(t.Context(), "go", args...)
	// The module path belongs to an unrelated product, so a package that was deleted must not be looked up.
	list.Env = append(os.Environ(), "GOWORK=off", "GONOPROXY=github.com/vaultproof", "GOVCS=*:off")
	list.Stderr = t.Output()
	out, err := list.Output()
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[pkg] = file
	}
	return files
}
