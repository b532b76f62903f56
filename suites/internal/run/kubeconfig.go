package run

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// restConfig loads the kubeconfig that the options select. In a pod without one, it uses the service account.
func restConfig(o conformance.Options) (*rest.Config, error) {
	config, err := loadKubeconfig(o)
	if err != nil {
		return nil, err
	}
	// The default of 5 requests a second would stretch every observation.
	config.QPS, config.Burst = 50, 100
	config.UserAgent = "vaultproof"
	return config, nil
}

func clusterOf(o conformance.Options) target.ClusterSelection {
	return target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
}

// usesServiceAccount reports whether nothing selects a kubeconfig. The current context of ~/.kube/config is never used
// implicitly, because it may be a production cluster.
func usesServiceAccount(o conformance.Options) bool {
	return !clusterOf(o).IsUserCluster() && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == ""
}

func loadKubeconfig(o conformance.Options) (*rest.Config, error) {
	if !usesServiceAccount(o) {
		return clusterOf(o).Config()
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
func contextName(o conformance.Options) string {
	if usesServiceAccount(o) {
		return ""
	}
	config, err := clusterOf(o).Loader().RawConfig()
	if err != nil {
		return o.Context
	}
	return cmp.Or(o.Context, config.CurrentContext)
}
