package target

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // for kubeconfigs with an OIDC auth provider
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/homedir"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// ClusterSelection is the cluster that --kubeconfig and --context select.
type ClusterSelection struct {
	// Kubeconfig is the path of a kubeconfig file. Empty means the files in $KUBECONFIG, or else ~/.kube/config.
	Kubeconfig string
	// Context is the name of a context. Empty means the current context.
	Context string
}

// IsUserCluster reports whether the user selected a cluster, with either flag. Otherwise a command works on the
// kind cluster. Every guard that protects the user's cluster must use this predicate.
func (s ClusterSelection) IsUserCluster() bool { return s.Kubeconfig != "" || s.Context != "" }

// RequireContext returns an error if only the current context chooses among several. Everything that changes a cluster
// calls it first, because any other terminal can switch the current context to a production cluster.
func (s ClusterSelection) RequireContext() error {
	config, _ := s.Loader().RawConfig() // connecting to the cluster reports the error
	if s.Context != "" || len(config.Contexts) < 2 {
		return nil
	}
	return fmt.Errorf("kubeconfig %s has several contexts, and the current one may not be the cluster that you mean "+
		"to change: add --context (Options.Context in Go) with one of %q", s, slices.Sorted(maps.Keys(config.Contexts)))
}

// ContextName returns the name of the selected context, or "" if the kubeconfig selects none.
func (s ClusterSelection) ContextName() string {
	config, _ := s.Loader().RawConfig() // connecting to the cluster reports the error
	return cmp.Or(s.Context, config.CurrentContext)
}

// Files returns the kubeconfig files in order of precedence, as kubectl selects them.
func (s ClusterSelection) Files() []string {
	if s.Kubeconfig != "" {
		return []string{s.Kubeconfig}
	}
	files := filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar))
	files = slices.DeleteFunc(files, func(file string) bool { return file == "" })
	if len(files) > 0 {
		return files
	}
	return []string{filepath.Join(homedir.HomeDir(), clientcmd.RecommendedHomeDir, clientcmd.RecommendedFileName)}
}

// String returns the files in the format of $KUBECONFIG.
func (s ClusterSelection) String() string {
	return strings.Join(s.Files(), string(os.PathListSeparator))
}

// Kubectl returns the start of a command for a namespace, or for the cluster if that is empty. It always names a context,
// because the current one may be another cluster's when the user runs it. An unknown context becomes a placeholder.
func (s ClusterSelection) Kubectl(namespace string) string {
	command, name := "kubectl", s.Context
	if files := filepath.SplitList(s.Kubeconfig); len(files) > 1 { // only the variable accepts a list
		command = "KUBECONFIG=" + shell.Quote(s.Kubeconfig) + " kubectl"
	} else if len(files) == 1 {
		config, _ := s.Loader().RawConfig() // connecting to the cluster reports the error
		command, name = "kubectl --kubeconfig "+shell.Quote(s.Kubeconfig), cmp.Or(name, config.CurrentContext)
	}
	command += " --context " + shell.Quote(cmp.Or(name, "CONTEXT"))
	if namespace == "" {
		return command
	}
	return command + " -n " + shell.Quote(namespace)
}

// Loader reads the files. Unlike kubectl, it does not fall back to localhost:8080 if they define no cluster.
func (s ClusterSelection) Loader() clientcmd.ClientConfig {
	rules := &clientcmd.ClientConfigLoadingRules{ExplicitPath: s.Kubeconfig, Precedence: s.Files()}
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: s.Context})
}

// Validate returns an error if Kubeconfig is a list of files, which only $KUBECONFIG accepts.
func (s ClusterSelection) Validate() error {
	if _, err := os.Stat(s.Kubeconfig); err == nil || !strings.ContainsRune(s.Kubeconfig, os.PathListSeparator) {
		return nil
	}
	return fmt.Errorf("--kubeconfig takes one file, and %s does not exist: "+
		"to merge several files, list them in $KUBECONFIG, omit --kubeconfig, and pass --context", s.Kubeconfig)
}

// CheckContext returns an error that lists the contexts if Context is not among them. Config reports unusable files.
func (s ClusterSelection) CheckContext() error {
	raw, err := s.Loader().RawConfig()
	if err != nil || s.Context == "" || len(raw.Contexts) == 0 || raw.Contexts[s.Context] != nil {
		return nil
	}
	return fmt.Errorf("kubeconfig %s has no context %q: pass --context one of %q",
		s, s.Context, slices.Sorted(maps.Keys(raw.Contexts)))
}

// Config returns the client configuration of the selected context.
func (s ClusterSelection) Config() (*rest.Config, error) {
	if err := cmp.Or(s.Validate(), s.CheckContext()); err != nil {
		return nil, err
	}
	config, err := s.Loader().ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s cannot be used: %w", s, bounded.WithoutYAMLValues(err))
	}
	return config, nil
}

// ExplicitConfig is Config, but fails instead of falling back to the default kubeconfig.
func (s ClusterSelection) ExplicitConfig() (*rest.Config, error) {
	if !s.IsUserCluster() {
		return nil, errors.New("no kubeconfig given: pass --kubeconfig FILE or --context NAME")
	}
	return s.Config()
}
