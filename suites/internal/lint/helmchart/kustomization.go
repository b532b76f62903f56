package helmchart

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// kustomizationFile returns the kustomization of a directory; empty if it has none.
func kustomizationFile(dir string) string {
	for _, name := range konfig.RecognizedKustomizationFileNames() {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// buildKustomization returns the objects of a directory. Each has the lines of its source before any patch, or else points to the
// kustomization.
func buildKustomization(dir string) (*manifest.Set, error) {
	files := &offlineFiles{FileSystem: filesys.MakeFsOnDisk(), dir: dir, kustomizations: map[string]string{}}
	files.root, _, _ = files.FileSystem.CleanedAbs(dir) // Run reports the error
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(files, string(files.root))
	var text []byte
	if err == nil {
		text, err = built.AsYaml()
	}
	if err != nil || files.refusal != "" {
		return nil, fmt.Errorf("the kustomization in %s was not built, because %s: pass the output of kubectl kustomize --enable-helm %[1]s, "+
			"with any other flags that your deployment uses", dir, cmp.Or(files.refusal, files.explain(err)))
	}
	set, err := manifest.Parse("<output of "+kustomizationFile(dir)+">", text)
	if err != nil {
		return nil, err
	}
	for i, o := range set.Objects {
		source := manifest.Object{File: kustomizationFile(dir), Line: 1}
		for _, other := range files.sources { // the name may have got a prefix or a suffix
			if other.GetKind() == o.GetKind() && strings.Contains(o.GetName(), other.GetName()) &&
				(source.Unstructured == nil || len(other.GetName()) > len(source.GetName())) {
				source = other
			}
		}
		source.Unstructured = o.Unstructured
		set.Objects[i] = source
	}
	all, _ := filepath.Glob(filepath.Join(dir, "*.y*ml")) // a directory with the syntax of a pattern only loses the notes
	for _, name := range slices.DeleteFunc(all, func(name string) bool { return slices.Contains(files.read, name) }) {
		set.Skipped = append(set.Skipped, name+" is not part of the kustomization: to check it, list it there or pass it as well")
	}
	return set, nil
}

// knownCause matches the parts of Kustomize's errors that cannot quote a Secret. A group has the name at fault.
var knownCause = regexp.MustCompile(`unknown field "(\w+)"|([\w.-]+)'?(?:: no such file or directory| is not in or below)|` +
	`(?:no matches for Id|already registered id:|no resource matches strategic merge patch) "?[\w./\[\]-]+|` +
	`yaml: line \d+: [a-z ':]+(?:File: ([\w./-]+))?|missing (?:metadata.name|kind|Resource metadata)|cycle detected|invalid (literal) source|` +
	`cannot unmarshal \w+ into Go struct field [\w.]*\.(\w+)|\w+ operation does not apply|unable to parse SM or JSON (patch)|cannot merge or replace`)

// explain returns the cause of a failed build, and the line that has the name at fault.
func (f *offlineFiles) explain(err error) string {
	cause, where := knownCause.FindStringSubmatch(fmt.Sprint(err)), kustomizationFile(f.dir)
	if cause == nil {
		return "Kustomize rejects " + where
	}
	for _, name := range slices.Sorted(maps.Keys(f.kustomizations)) {
		if before, _, found := strings.Cut(f.kustomizations[name], cmp.Or(cause[1:]...)); found && cmp.Or(cause[1:]...) != "" {
			where = fmt.Sprintf("%s:%d", name, 1+strings.Count(before, "\n"))
		}
	}
	return fmt.Sprintf("Kustomize rejects %s (%s)", where, strings.Replace(cause[0], "' is not in or below", " is outside its directory", 1))
}

// offlineFiles hides the kustomizations that require the network or a plugin. Kustomize has no option for the former.
type offlineFiles struct {
	filesys.FileSystem
	root filesys.ConfirmedDir
	// requested is the last path that Kustomize resolved, which may be a symbolic link to the file that it reads next.
	dir, requested, refusal string
	read                    []string
	sources                 []manifest.Object
	kustomizations          map[string]string // their texts, by path
}

func (f *offlineFiles) CleanedAbs(path string) (filesys.ConfirmedDir, string, error) {
	f.requested = path
	return f.FileSystem.CleanedAbs(path)
}

func (f *offlineFiles) ReadFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return nil, cmp.Or(err, os.ErrInvalid)
	}
	data, err := bounded.ReadFile(path, manifest.MaxSize)
	relative, _ := filepath.Rel(string(f.root), path) // both are absolute
	name := filepath.Join(f.dir, relative)
	f.read = append(f.read, name)
	if set, invalid := manifest.Parse(name, data); invalid == nil {
		f.sources = append(f.sources, set.Objects...)
	}
	if slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(f.requested)) {
		f.kustomizations[name] = string(data)
		var fields any
		if invalid := yaml.Unmarshal(data, &fields); invalid != nil {
			f.refusal = fmt.Sprintf("%s is not valid YAML (%s)", name, cmp.Or(knownCause.FindString(invalid.Error()), "no position"))
			return nil, os.ErrInvalid
		} else if needsMore("", fields) {
			f.refusal = name + " uses a Helm chart, a plugin or a remote resource"
			return nil, os.ErrPermission
		}
	}
	return data, err
}

var (
	// remote matches a path that Kustomize would download or clone, also after the key of a generator's file.
	remote = regexp.MustCompile(`(?i)^([^=]*=)?((https?|ssh|file|git):|[a-z][a-z0-9-]*@|github\.com[/:])`)
	// Kustomize ignores the case of fields. The configuration of a built-in plugin can name a URL too.
	pluginField = regexp.MustCompile(`(?i)^(helmChart.*|generators|transformers|validators)$`)
	textField   = regexp.MustCompile(`(?i)^(literals|patch|(common)?annotations|images|metadata)$`)
)

// needsMore reports whether a field of a kustomization requires the network or a plugin.
func needsMore(field string, value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Keys(value)), func(key string) bool { return !textField.MatchString(key) && needsMore(key, value[key]) })
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return pluginField.MatchString(field) || needsMore(field, item) })
	}
	return remote.MatchString(fmt.Sprint(value))
}
