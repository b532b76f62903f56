package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	// Stdin is the [Object.File] of objects that were read from standard input.
	Stdin = "<stdin>"
	// MaxSize limits the total size of the input, in bytes.
	MaxSize = 32 << 20
)

// Read reads files, directories and, for the path "-", stdin. In a directory it reads every .yaml, .yml and .json file
// recursively, except hidden ones, and records in [Set.Skipped] what is not a rendered manifest. A file that cannot be
// parsed is skipped too, unless it may be a part of Vault.
func Read(stdin io.Reader, paths ...string) (*Set, error) { return read(stdin, paths, false) }

// ReadWithValues is like [Read], but also accepts Helm values files among the paths.
func ReadWithValues(stdin io.Reader, paths ...string) (*Set, error) { return read(stdin, paths, true) }

func read(stdin io.Reader, paths []string, values bool) (*Set, error) {
	if len(paths) == 0 {
		return nil, errors.New("no manifests were specified: pass a file, a directory, or - for standard input")
	}
	r := reader{parser: new(parser), left: MaxSize, seen: map[string]bool{}, values: values}
	for _, path := range paths {
		err := r.path(stdin, path)
		if other := (noObjects{}); values && errors.As(err, &other) && other.values != nil {
			var o Object
			o, err = r.valuesFile(other.values)
			r.set.Values = append(r.set.Values, o)
		} else if values && other.empty {
			err = fmt.Errorf("%w, or write {} in a values file that overrides nothing", err)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := r.requireVaultsFiles(); err != nil {
		return nil, err
	}
	return &r.set, nil
}

// Parse reads the content of one YAML or JSON file. The name is used in messages and as [Object.File].
func Parse(name string, data []byte) (*Set, error) {
	if len(data) > MaxSize {
		return nil, tooLarge(name)
	}
	objects, err := new(parser).parse(name, data)
	if err != nil {
		return nil, err
	}
	return &Set{Objects: objects}, nil
}

func tooLarge(name string) error {
	return fmt.Errorf("%s: the input is %w: the limit is %s in total; render only the Vault release", name, bounded.ErrTooLarge, bounded.Size(MaxSize))
}

type reader struct {
	*parser
	set    Set
	left   int64
	seen   map[string]bool
	values bool // values files are accepted

	unreadable []unreadable
}

func (r *reader) path(stdin io.Reader, path string) error {
	if path == "-" {
		if r.seen[path] {
			return nil
		}
		r.seen[path] = true
		if stdin == nil {
			return errors.New("standard input is not available: pass a file or a directory instead of -")
		}
		return r.stream(Stdin, stdin)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist: pass a file or a directory of rendered manifests, or - for standard input", path)
	case err != nil:
		return fmt.Errorf("cannot read the manifests: %w", err)
	case info.IsDir():
		return r.directory(path)
	}
	return r.file(path)
}

func (r *reader) file(path string) error {
	if absolute, err := filepath.Abs(path); err == nil {
		if r.seen[absolute] {
			return nil
		}
		r.seen[absolute] = true
	}
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("cannot read the manifests: %w", err)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > r.left {
		return tooLarge(path)
	}
	return r.stream(path, f)
}

func (r *reader) stream(name string, in io.Reader) error {
	data, err := io.ReadAll(io.LimitReader(in, r.left+1))
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	r.left -= int64(len(data))
	if r.left < 0 {
		return tooLarge(name)
	}
	objects, err := r.parse(name, data)
	r.set.Objects = append(r.set.Objects, objects...)
	return err
}

func (r *reader) directory(root string) error {
	objects, skipped, files, failed := len(r.set.Objects), len(r.set.Skipped), len(r.seen), len(r.unreadable)
	// The separator makes WalkDir follow a root that is a symbolic link.
	start := strings.TrimSuffix(root, string(filepath.Separator)) + string(filepath.Separator)
	err := filepath.WalkDir(start, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("cannot read the manifests: %w", err)
		}
		hidden := path != start && strings.HasPrefix(entry.Name(), ".")
		if !entry.IsDir() {
			if hidden {
				return nil
			}
			return r.directoryEntry(root, path)
		}
		if hidden {
			return fs.SkipDir
		}
		if err = unrendered(filepath.Clean(path)); err == nil || path == start {
			return err
		}
		r.set.Skipped = append(r.set.Skipped, err.Error())
		return fs.SkipDir
	})
	switch {
	case err != nil, len(r.set.Objects) > objects, len(r.set.ValuesInDirectories) > 0:
		return err
	case len(r.unreadable) > failed:
		return r.unreadable[failed].err
	case len(r.set.Skipped) > skipped:
		return errors.New(r.set.Skipped[skipped])
	case len(r.seen) == files && objects > 0: // an earlier path included its files
		return nil
	}
	return fmt.Errorf("directory %s contains no .yaml, .yml or .json file with a Kubernetes object: pass the directory of the rendered manifests", root)
}

func (r *reader) directoryEntry(root, path string) error {
	info, unknown := os.Stat(path)
	switch {
	case unknown == nil && info.IsDir():
		r.set.Skipped = append(r.set.Skipped, path+" is a symbolic link to a directory: to read it, pass it as well")
		return nil
	case slices.Contains(kustomizations, filepath.Base(path)):
		r.set.Skipped = append(r.set.Skipped, externalResources(path)...)
		return nil
	case !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path))):
		return nil
	case unknown == nil && !info.Mode().IsRegular(): // opening a named pipe would block
		r.set.Skipped = append(r.set.Skipped, path+" is not a regular file: to read it, pass it as well")
		return nil
	}
	r.lines = nil
	err := r.file(path)
	if other, ok := errors.AsType[noObjects](err); ok {
		if r.values && other.values != nil {
			var o Object
			o, err = r.valuesFile(other.values)
			if err == nil {
				r.set.ValuesInDirectories = append(r.set.ValuesInDirectories, o)
				absolute, _ := filepath.Abs(path)
				delete(r.seen, absolute) // it may also be passed by its name
				return nil
			}
		}
		if !other.empty && !errors.Is(other.error, errSchema) {
			r.set.Skipped = append(r.set.Skipped, err.Error())
		}
		return nil
	}
	if err == nil || errors.Is(err, bounded.ErrTooLarge) {
		return err
	}
	absolute, _ := filepath.Abs(path)
	delete(r.seen, absolute) // it is an error if it is also passed by its name
	r.set.Skipped = append(r.set.Skipped, err.Error())
	r.unreadable = append(r.unreadable, unreadable{err: err, root: root, path: path, text: strings.Join(r.lines, "\n")})
	return nil
}

// valuesFile returns the values in the file that was parsed last.
func (r *reader) valuesFile(n *yaml.Node) (Object, error) {
	if r.size > bounded.LargestText {
		return Object{}, fmt.Errorf("%s is %w: the limit for a values file is %s; split it, or pass the output of helm template",
			r.name, bounded.ErrTooLarge, bounded.Size(bounded.LargestText))
	}
	return r.valuesOf(n)
}

var kustomizations = []string{"kustomization.yaml", "kustomization.yml", "Kustomization"}

// unrendered returns an error if a directory is the input of Helm or Kustomize. A kustomization that only lists its
// resources does not change them, so its directory can be read as it is.
func unrendered(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "Chart.yaml")); err == nil {
		return fmt.Errorf("%s is a Helm chart that has not been rendered: pass it with --chart and a values file, "+
			"or pass the output of helm template", dir)
	}
	for _, name := range kustomizations {
		data, err := bounded.ReadFile(filepath.Join(dir, name), bounded.LargestText)
		if err != nil && !errors.Is(err, bounded.ErrTooLarge) {
			continue
		}
		var fields map[string]yaml.Node
		err = cmp.Or(err, yaml.Unmarshal(data, &fields))
		for _, inert := range []string{"apiVersion", "kind", "metadata", "resources"} {
			delete(fields, inert)
		}
		if err != nil || len(fields) > 0 {
			return fmt.Errorf("%s is a kustomization that has not been rendered: "+
				"run vaultproof on that directory, or pass the output of kubectl kustomize --enable-helm", dir)
		}
	}
	return nil
}

// externalResources returns a sentence if a kustomization lists resources that are not in its directory, such as a base
// or a URL. Reading the directory does not include them.
func externalResources(path string) []string {
	var kustomization struct{ Resources []string }
	data, err := bounded.ReadFile(path, bounded.LargestText)
	if err == nil && yaml.Unmarshal(data, &kustomization) == nil && !slices.ContainsFunc(kustomization.Resources, func(resource string) bool {
		_, err := os.Stat(filepath.Join(filepath.Dir(path), resource))
		return err != nil || !filepath.IsLocal(resource)
	}) {
		return nil
	}
	return []string{path + " lists resources that are not in its directory: " +
		"to include them, run vaultproof on that directory, or pass the output of kubectl kustomize"}
}

var errValues = errors.New("has no apiVersion and kind, so it is not a manifest: if it is a values file, pass its chart with --chart, or pass the output of helm template vault hashicorp/vault --values with it")

// ParseValues reads Helm values, with the limits that apply to manifests. The result has no kind.
func ParseValues(name string, data []byte) (Object, error) {
	if len(data) > MaxSize {
		return Object{}, tooLarge(name)
	}
	p := new(parser)
	_, err := p.parse(name, data)
	switch other := (noObjects{}); {
	case errors.As(err, &other) && other.empty:
		return Object{Unstructured: &unstructured.Unstructured{Object: map[string]any{}}, File: name, Line: 1}, nil
	case other.values != nil:
		return p.valuesOf(other.values)
	case err != nil && other.error == nil:
		return Object{}, err
	}
	return Object{}, fmt.Errorf("%s does not contain Helm values: write one YAML mapping, and decrypt it if it is encrypted", name)
}

func (p *parser) valuesOf(n *yaml.Node) (Object, error) {
	p.repeated = nil
	fields, err := p.mapping(n, 0, false)
	if err != nil {
		return Object{}, err
	}
	return Object{Unstructured: &unstructured.Unstructured{Object: fields}, File: p.name, Line: n.Line, source: &source{content: contentOf(n), repeated: p.repeated}}, nil
}
