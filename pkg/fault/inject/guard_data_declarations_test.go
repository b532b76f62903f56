package inject

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// faultMethods selects the files that are worth parsing.
var faultMethods = regexp.MustCompile(`Injected|Terminates\(|Unwrap\(`)

// The test reads the sources, because package suites has unexported faults and cannot be imported here.
func TestEveryBuiltInFaultDeclaresWhatItTerminates(t *testing.T) {
	module := os.DirFS("../../..")
	faults, declared := map[string]bool{}, map[string]bool{}
	embedded := map[string][]string{}
	visit := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), "_")) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source, err := fs.ReadFile(module, name)
		if err != nil || !faultMethods.Match(source) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.TypeSpec:
				embedded[path.Dir(name)+"."+node.Name.Name] = embeddedFaults(node)
			case *ast.FuncDecl:
				if node.Recv == nil {
					continue
				}
				receiver := path.Dir(name) + "." + strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*")
				switch node.Name.Name + " " + firstResult(node) {
				case "Inject Injected":
					faults[receiver] = true
				case "Terminates bool", "Unwrap Fault", "Unwrap []Fault":
					declared[receiver] = true
				}
			}
		}
		return nil
	}
	for _, dir := range []string{"bootstrap", "deploy", "fixtures", "pkg", "suites"} {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"pkg/fault.PodDelete", "pkg/fault/schedule.Pair", "suites/isolation.sealedRestart"} {
		if !faults[name] {
			t.Errorf("the search did not find the fault %s", name)
		}
	}
	for name := range faults {
		if !declared[name] && !slices.ContainsFunc(embedded[name], func(inner string) bool { return declared[inner] }) {
			t.Errorf("%s does not implement fault.Terminator: add the method Terminates(corev1.Pod) bool", name)
		}
	}
}

// firstResult returns the type of a function's first result, without the qualifier of package fault.
func firstResult(f *ast.FuncDecl) string {
	if f.Type.Results.NumFields() == 0 {
		return ""
	}
	return strings.Replace(types.ExprString(f.Type.Results.List[0].Type), "fault.", "", 1)
}

// embeddedFaults returns the types of package fault whose methods a struct inherits.
func embeddedFaults(spec *ast.TypeSpec) (names []string) {
	structType, ok := spec.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, field := range structType.Fields.List {
		name, ok := strings.CutPrefix(types.ExprString(field.Type), "*fault.")
		if ok && len(field.Names) == 0 {
			names = append(names, "pkg/fault."+name)
		}
	}
	return names
}
