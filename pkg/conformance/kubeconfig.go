package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// restConfig loads the kubeconfig that the options select. In a pod without one, it uses the service account.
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

func (o Options) selection() target.ClusterSelection {
	return target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
}

// usesServiceAccount reports whether nothing selects a kubeconfig. The current context of ~/.kube/config is never used
// implicitly, because it may be a production cluster.
func (o Options) usesServiceAccount() bool {
	return !o.selection().IsUserCluster() && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == ""
}

func (o Options) load() (*rest.Config, error) {
	if !o.usesServiceAccount() {
		return o.selection().Config()
	}
	config, err := rest.InClusterConfig()
	if errors.Is(err, rest.ErrNotInCluster) {
		return nil, errors.New("no cluster is selected: pass --kubeconfig FILE or --context NAME, or set $KUBECONFIG")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the service account of this pod (%w): "+
			"mount its token (automountServiceAccountToken), or pass --kubeconfig FILE", err)
	}
	return config, nil
}

// contextName is the context that the run uses; empty in a pod.
func (o Options) contextName() string {
	if o.usesServiceAccount() {
		return ""
	}
	config, err := o.selection().Loader().RawConfig()
	if err != nil {
		return o.Context
	}
	return cmp.Or(o.Context, config.CurrentContext)
}
