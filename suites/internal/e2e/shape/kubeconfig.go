package shape

import (
	"context"
	"fmt"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const (
	apiOnlyAccount = "api-only"
	chaosMeshGroup = "chaos-mesh.org"
)

// WriteKubeconfig writes the kubeconfig of a ServiceAccount that may do everything except use
// Chaos Mesh. With it, a cluster that has Chaos Mesh offers only the faults of the Kubernetes API.
// The token is valid for a day, or until the shape is removed.
func (v *Vault) WriteKubeconfig(ctx context.Context, path string) error {
	if err := v.grantAllButChaosMesh(ctx); err != nil {
		return fmt.Errorf("granting permissions to ServiceAccount %s: %w", apiOnlyAccount, err)
	}
	seconds := int64((24 * time.Hour).Seconds())
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &seconds}}
	token, err := v.clientset.CoreV1().ServiceAccounts(v.HelperNamespace()).CreateToken(ctx, apiOnlyAccount, request, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("requesting a token for ServiceAccount %s: %w", apiOnlyAccount, err)
	}
	name := v.Namespace()
	return clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{name: {
			Server: v.config.Host, TLSServerName: v.config.ServerName,
			CertificateAuthority: v.config.CAFile, CertificateAuthorityData: v.config.CAData,
		}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: token.Status.Token}},
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
		CurrentContext: name,
	}, path)
}

func (v *Vault) grantAllButChaosMesh(ctx context.Context) error {
	groups, err := v.clientset.Discovery().ServerGroups()
	if err != nil {
		return err
	}
	rule := rbacv1.PolicyRule{Resources: []string{"*"}, Verbs: []string{"*"}}
	for _, group := range groups.Groups {
		if group.Name != chaosMeshGroup {
			rule.APIGroups = append(rule.APIGroups, group.Name)
		}
	}
	roles := v.clientset.RbacV1().ClusterRoles()
	role, err := roles.Get(ctx, v.Namespace()+"-"+apiOnlyAccount, metav1.GetOptions{})
	if err != nil {
		return err
	}
	role.Rules = append(role.Rules, rule)
	_, err = roles.Update(ctx, role, metav1.UpdateOptions{})
	return err
}
