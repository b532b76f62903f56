package manifest

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

var (
	// ErrNoVault means that the manifests contain no Vault server, or none that matches the selection.
	ErrNoVault = errors.New("the manifests contain no Vault server")
	// ErrSeveralVaults means that more than one Vault server matches the selection.
	ErrSeveralVaults = errors.New("the manifests contain more than one Vault server")
)

// Vault is the StatefulSet or Deployment that runs a Vault or OpenBao server.
type Vault struct {
	Object
	// Container is the name of the server's container.
	Container string
}

// Vaults returns every Vault server. The agent injector, the CSI provider and Vault Agent are not servers.
func (s *Set) Vaults() []Vault {
	var found []Vault
	for _, o := range s.Objects {
		if kind := o.GroupVersionKind(); kind.Group == "apps" && (kind.Kind == "StatefulSet" || kind.Kind == "Deployment") {
			if container := serverContainer(o); container != "" {
				found = append(found, Vault{o, container})
			}
		}
	}
	return found
}

// Vault returns the only Vault server. The error wraps [ErrNoVault] or [ErrSeveralVaults].
func (s *Set) Vault() (Vault, error) { return s.SelectVault("", "") }

// SelectVault is like [Set.Vault] for the servers with a namespace and a workload name; either may be empty. A workload
// without a namespace matches every namespace, as it does for kubectl apply --namespace.
func (s *Set) SelectVault(namespace, name string) (Vault, error) {
	all := s.Vaults()
	matching := slices.DeleteFunc(slices.Clone(all), func(v Vault) bool {
		return name != "" && v.GetName() != name || namespace != "" && v.GetNamespace() != "" && v.GetNamespace() != namespace
	})
	switch {
	case len(matching) == 1:
		return matching[0], nil
	case len(all) == 0:
		return Vault{}, s.noVault()
	case len(matching) == 0:
		return Vault{}, fmt.Errorf("%w with that namespace and name: select one of %s", ErrNoVault, listed(all))
	case !slices.ContainsFunc(matching, func(v Vault) bool { return v.String() != matching[0].String() }):
		return Vault{}, fmt.Errorf("%w with the same name (%s): pass the manifests of one environment at a time", ErrSeveralVaults, listed(matching))
	case !slices.ContainsFunc(matching, func(v Vault) bool { return v.GetNamespace() != matching[0].GetNamespace() }):
		return Vault{}, fmt.Errorf("%w in one namespace (%s): pass the manifests of one release, "+
			"or select one with statefulSet or deployment in a --target file", ErrSeveralVaults, listed(matching))
	}
	return Vault{}, fmt.Errorf("%w (%s): select one with --namespace, or pass the manifests of one release", ErrSeveralVaults, listed(matching))
}

func listed(vaults []Vault) string {
	const most = 5
	var names []string
	for _, v := range vaults {
		names = append(names, v.String()+" at "+v.Position())
	}
	return english.JoinFirst(names, ", ", most)
}

// noVault explains what the manifests contain instead of a server.
func (s *Set) noVault() error {
	var indirect error
	var directories []string
	// A release of another application explains less than a skipped path that is named after Vault.
	skippedVault := slices.ContainsFunc(s.Skipped, func(text string) bool { return productName.MatchString(path.Base(strings.Fields(text)[0])) })
	for _, o := range s.Objects {
		switch kind := o.GroupVersionKind().GroupKind().String(); kind {
		case "Kustomization.kustomize.toolkit.fluxcd.io":
			directory, _, _ := unstructured.NestedString(o.Object, "spec", "path")
			directories = append(directories, fmt.Sprintf("%.200q (%s)", path.Clean(directory), o.Position()))
		case "HelmRelease.helm.toolkit.fluxcd.io", "Application.argoproj.io", "ApplicationSet.argoproj.io", "HelmChart.helm.cattle.io":
			if indirect == nil && !skippedVault || productName.MatchString(o.GetName()) {
				indirect = fmt.Errorf("%w, because %s at %s only refers to a chart or a repository: "+
					"pass the directory that it deploys, or the output of helm template with its values", ErrNoVault, o, o.Position())
			}
		case bankVaults:
			return fmt.Errorf("%w, because an operator creates it from %s at %s: pass the output of kubectl --context CONTEXT get statefulset,service,configmap,pdb,networkpolicy -o yaml", ErrNoVault, o, o.Position())
		}
	}
	switch {
	case indirect != nil:
		return indirect
	case len(directories) > 0 && !slices.ContainsFunc(s.Skipped, productName.MatchString):
		return fmt.Errorf("%w: pass the directory that a Flux Kustomization deploys, whose spec.path is relative to "+
			"the root of its repository: %s", ErrNoVault, english.JoinFirst(directories, ", ", 10))
	case len(s.Skipped) > 0:
		return fmt.Errorf("%w, and %s", ErrNoVault, s.Skipped[max(0, slices.IndexFunc(s.Skipped, productName.MatchString))])
	}
	return fmt.Errorf("%w (a StatefulSet or Deployment that runs vault server or bao server): check that the values enable the server and set no external Vault address", ErrNoVault)
}

var (
	productName = regexp.MustCompile(`vault|openbao`)
	serverImage = regexp.MustCompile(`(^|/)(vault|vault-enterprise(-fips)?|openbao(-hsm)?(-ubi)?)([:@][^/]*)?$`)
	// serverCommand matches the command itself, also within a shell script, but not the same words in a message.
	serverCommand = regexp.MustCompile(`(^|[\s/;&"'])(vault|bao)\s+server(\s+-|\s*$)`)
)

// serverContainer returns the name of the container that runs a server; empty if there is none.
func serverContainer(workload Object) string {
	var likely string
	for _, container := range kube.Items(workload.Object, "spec", "template", "spec", "containers") {
		name, _ := container["name"].(string)
		image, _ := container["image"].(string)
		command, _, _ := unstructured.NestedStringSlice(container, "command")
		args, _, _ := unstructured.NestedStringSlice(container, "args")
		line := strings.Join(slices.Concat(command, args), " ")
		words := strings.Fields(line)
		has := func(word string) bool {
			return slices.ContainsFunc(words, func(w string) bool { return path.Base(w) == word })
		}
		named := name == "vault" || name == "openbao"
		switch known := named || serverImage.MatchString(image); {
		case known && has("server") && (named || len(command) == 0), serverCommand.MatchString(line):
			return name
		case likely != "" || has("agent") || has("proxy"):
		case known && len(words) == 0, named && workload.GetKind() == "StatefulSet": // the image or a script starts it
			likely = name
		}
	}
	return likely
}
