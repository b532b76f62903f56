package helmchart

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// repository is an index of the files in a directory that concern Vault. Its paths start with root.
type repository struct {
	root string
	// charts are the names under which Vault is installed.
	charts []string
	// files are all regular YAML and JSON files.
	files []string
	// installers are the files with a release of the chart or with a Vault server.
	installers []string
	// values are the values files that may be for the chart.
	values []string
	// localCharts are the directories of the outermost charts that are Vault's or depend on it.
	localCharts []string
	// toolFiles are the files of Terraform and Helmfile that concern Vault, and unsealers those that may unseal it.
	toolFiles, unsealers []string
	broken               bool // a manifest that mentions Vault cannot be parsed
	// parents has the directories of the kustomizations that list a file or a directory as a resource.
	parents map[string][]string
	// auxiliary are the other files that kustomizations name, such as patches.
	auxiliary map[string]bool
	// overlays are the directories of the kustomizations that do more than list resources.
	overlays map[string]bool
	// objects holds the objects from the files that mention Vault or may affect it.
	objects []manifest.Object
	// deployedTo has the namespace that Flux or Argo CD gives the objects of a directory; empty if there are several.
	deployedTo map[string]string
	// namespaces has the namespace field of the kustomizations, by their directory.
	namespaces map[string]string
}

var (
	// toolFile matches the files of Terraform and Helmfile, and deploys those of them that create Kubernetes objects.
	toolFile = regexp.MustCompile(`\.(tf|tofu)$|(^|/)helmfile[^/]*(\.d/[^/]+)?\.(ya?ml|gotmpl)$`)
	deploys  = regexp.MustCompile(`(?m)^\s*resource\s+"(helm|kubernetes|kubectl)_|^releases:`)
	unseals  = regexp.MustCompile(`(?m)^[^#\n]*(operator\W+unseal|sys/unseal|bank-vaults|/vault-init\b|unsealer|/vault-(auto)?unseal\b.?:)`)
	// serverValue matches the keys that distinguish the values of Vault's chart from those of others with a server.
	serverValue = regexp.MustCompile(`[\s{\["](ha|standalone|dataStorage|auditStorage)"?:`)
)

// indexRepository ignores the files that it cannot read, because a repository also has templates and other tools' files.
func indexRepository(root string, charts ...string) *repository {
	r := &repository{
		root: root, charts: charts, parents: map[string][]string{}, auxiliary: map[string]bool{}, overlays: map[string]bool{},
		deployedTo: map[string]string{}, namespaces: map[string]string{},
	}
	_ = fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		path := filepath.Join(root, name)
		switch {
		case err != nil:
		case entry.IsDir() && (name != "." && strings.HasPrefix(entry.Name(), ".") || isChartTemplates(path)):
			return fs.SkipDir
		case entry.Type().IsRegular() && toolFile.MatchString(name):
			data, _ := bounded.ReadFile(path, bounded.LargestText)
			if deploys.Match(data) && r.mentionsChart(append(data, name...)) {
				r.toolFiles = append(r.toolFiles, path)
				if unseals.Match(data) {
					r.unsealers = append(r.unsealers, path)
				}
			}
		case entry.Type().IsRegular() && slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(name)):
			r.add(path)
		}
		return nil
	})
	r.installers = slices.DeleteFunc(r.installers, func(path string) bool { return r.auxiliary[path] && len(r.parents[path]) == 0 })
	return r
}

func isChartTemplates(dir string) bool {
	return filepath.Base(dir) == "templates" && readFields(filepath.Join(filepath.Dir(dir), "Chart.yaml")).value != nil
}

// readFields returns the content of a small YAML file. Its value is nil if there is no such file.
func readFields(path string) (f field) {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return f
	}
	data, err := bounded.ReadFile(path, bounded.LargestText)
	if err != nil || yaml.Unmarshal(data, &f.value) != nil {
		return field{}
	}
	return f
}

// listsChart reports whether a list, such as the dependencies of a chart, has an item with one of the names.
func listsChart(list field, charts ...string) bool {
	return slices.ContainsFunc(list.items(), func(item field) bool { return slices.Contains(charts, item.at("name").text()) })
}

func (r *repository) mentionsChart(text []byte) bool {
	return slices.ContainsFunc(r.charts, func(name string) bool { return bytes.Contains(text, []byte(name)) })
}

func (r *repository) add(path string) {
	r.files = append(r.files, path)
	if kustomizationFile(filepath.Dir(path)) == path {
		r.addKustomization(path)
		return
	}
	if filepath.Base(path) == "Chart.yaml" {
		r.addChart(path)
		return
	}
	data, err := bounded.ReadFile(path, manifest.MaxSize)
	relative, _ := filepath.Rel(r.root, path) // it starts with the root
	mentioned := r.mentionsChart(data) || r.mentionsChart([]byte(relative)) || serverValue.Match(data)
	if err != nil || !mentioned && !mayAffectVault(data) {
		return
	}
	set, err := manifest.Parse(path, data)
	switch {
	case err == nil && mentioned && r.installs(set):
		r.installers = append(r.installers, path)
		r.addDeployers(set.Objects)
		return
	case err == nil:
		r.addDeployers(set.Objects)
		r.objects = append(r.objects, set.Objects...)
		return
	case !mentioned:
		return
	}
	r.broken = r.broken || bytes.Contains(data, []byte("\nkind:"))
	values, err := manifest.ParseValues(path, data)
	if err == nil && isVaultValues(values, r.mentionsChart([]byte(relative)), r.charts...) {
		r.values = append(r.values, path)
	}
}

// isVaultValues reports whether a file has values for a Vault server. near means that its path suggests so.
func isVaultValues(values manifest.Object, near bool, charts ...string) bool {
	root := rootOf(values)
	wrapped := slices.ContainsFunc(charts, func(name string) bool { return root.at(name, "server").value != nil })
	return wrapped || root.at("server").value != nil && (near || serverValue.MatchString(fmt.Sprint(root.value)))
}

func (r *repository) addChart(path string) {
	dir, fields := filepath.Dir(path), readFields(path)
	dependencies := fields.at("dependencies")
	if dependencies.value == nil { // before Helm 3
		dependencies = readFields(filepath.Join(dir, "requirements.yaml")).at("dependencies")
	}
	ofVault := listsChart(dependencies, r.charts...) || slices.Contains(r.charts, fields.at("name").text())
	if ofVault && !slices.ContainsFunc(r.localCharts, func(outer string) bool { return isBelow(outer, dir) }) {
		r.localCharts = append(r.localCharts, dir)
	}
}

func isBelow(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

func (r *repository) installs(set *manifest.Set) bool {
	named := func(release *release) bool {
		inGit := release.source.at("path").text() != "" // what it points to is indexed by itself
		return release.chart != "" || !inGit && slices.Contains(r.charts, release.id)
	}
	return len(set.Vaults()) > 0 || slices.ContainsFunc(releasesOf(set, r.charts...), named) ||
		slices.ContainsFunc(r.charts, func(name string) bool { return notEvaluated(set, name) != nil })
}

func (r *repository) addKustomization(path string) {
	dir, fields := filepath.Dir(path), readFields(path)
	r.namespaces[dir] = fields.at("namespace").text()
	if listsChart(fields.at("helmCharts"), r.charts...) {
		r.installers, r.parents[path] = append(r.installers, path), []string{dir}
	}
	mapLeaves(nil, fields.value, func(at []string, leaf any) any {
		named := filepath.Join(dir, fmt.Sprint(leaf))
		if len(at) == 2 && slices.Contains([]string{"resources", "bases", "components"}, at[0]) {
			r.parents[named] = append(r.parents[named], dir)
		} else if len(at) > 0 && !slices.Contains([]string{"apiVersion", "kind", "metadata"}, at[0]) {
			r.auxiliary[named], r.overlays[dir] = true, true
		}
		return leaf
	})
}

// overlaysOf returns the overlays that include a file, directly or through other kustomizations. If several
// environments include it, it returns them instead, whether or not they change anything.
func (r *repository) overlaysOf(file string) []string {
	including := []string{file}
	for i := 0; i < len(including); i++ {
		for _, parent := range r.parents[including[i]] {
			if !slices.Contains(including, parent) {
				including = append(including, parent)
			}
		}
	}
	outermost := slices.DeleteFunc(slices.Clone(including), func(path string) bool { return len(r.parents[path]) > 0 })
	if len(outermost) > 1 {
		return outermost
	}
	return slices.DeleteFunc(including, func(path string) bool { return !r.overlays[path] })
}

// valuesFilesOf returns the files of the repository that an Application takes from a source with ref.
func (r *repository) valuesFilesOf(release *release) (files []string) {
	for _, name := range release.source.at("helm", "valueFiles").items() {
		path := filepath.Join(r.root, pathPrefix.ReplaceAllString(name.text(), ""))
		if strings.HasPrefix(name.text(), "$") && slices.Contains(r.files, path) {
			files = append(files, path)
		}
	}
	return files
}
