package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// restConfig loads the kubeconfig that the options name, or, in a pod that was given
// none, the credentials of its service account.
func (o Options) restConfig() (*rest.Config, error) {
	config, err := o.load()
	if err != nil {
		return nil, err
	}
	// The default of 5 requests a second would stretch every observation.
	config.QPS, config.Burst = 50, 100
	config.UserAgent = "vaultproof"
	return config, nil
}

// kubeconfigPath is the file given with -kubeconfig, or else the list of files in $KUBECONFIG; empty in a pod.
func (o Options) kubeconfigPath() string {
	return cmp.Or(o.Kubeconfig, os.Getenv(clientcmd.RecommendedConfigPathEnvVar))
}

func (o Options) load() (*rest.Config, error) {
	path := o.kubeconfigPath()
	if path == "" {
		config, err := rest.InClusterConfig()
		if errors.Is(err, rest.ErrNotInCluster) {
			return nil, errors.New("no kubeconfig was given: pass -kubeconfig FILE or set $KUBECONFIG")
		}
		if err != nil {
			return nil, fmt.Errorf("the service account of this pod cannot be used (%w): mount its token (automountServiceAccountToken), or pass -kubeconfig FILE", err)
		}
		return config, nil
	}
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(o.loadingRules(),
		&clientcmd.ConfigOverrides{CurrentContext: o.Context}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("the kubeconfig %s cannot be used (%w): check the path given with -kubeconfig and the -context", path, err)
	}
	return config, nil
}

func (o Options) loadingRules() *clientcmd.ClientConfigLoadingRules {
	if o.Kubeconfig != "" {
		return &clientcmd.ClientConfigLoadingRules{ExplicitPath: o.Kubeconfig}
	}
	return &clientcmd.ClientConfigLoadingRules{Precedence: strings.Split(o.kubeconfigPath(), string(os.PathListSeparator))}
}

// contextName is the context that the run uses; empty in a pod.
func (o Options) contextName() string {
	config, err := o.loadingRules().Load()
	if err != nil {
		return o.Context
	}
	return cmp.Or(o.Context, config.CurrentContext)
}
