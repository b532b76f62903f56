// Package tenancy describes the tenants' side of a test: their cluster and its API server, their names in Vault, and
// the ingress, which is their only route to Vault.
// Not intended for use outside vaultproof.
package tenancy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ShortestToken is the minimum token lifetime that an API server allows.
const ShortestToken = 10 * time.Minute

// reachTimeout limits the initial requests to the API server.
const reachTimeout = 10 * time.Second

// Cluster is a cluster that runs tenant workloads.
type Cluster struct {
	// Config and Client are for this process.
	Config *rest.Config
	Client kubernetes.Interface
	// APIServer is the URL at which Vault reaches the API server. It may differ from the URL in Config.
	APIServer string
	// CA is the PEM certificate that the cluster's pods use to verify the API server.
	CA []byte
	// Audience is the API server's audience, which is the default for tokens.
	Audience string
}

// Open connects to the cluster of a kubeconfig's current context and discovers how Vault reaches its API server.
func Open(ctx context.Context, kubeconfig string) (*Cluster, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("cannot use the tenant cluster's kubeconfig %s (%w): check --tenant-kubeconfig", kubeconfig, err)
	}
	// The default of 5 requests a second would stretch every observation.
	config.QPS, config.Burst = 50, 100
	config.UserAgent = "vaultproof"
	return Connect(ctx, config)
}

// Connect is like Open for a loaded kubeconfig.
func Connect(ctx context.Context, config *rest.Config) (*Cluster, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot use the tenant cluster's kubeconfig (%w): check its server, certificate and credentials", err)
	}
	c := &Cluster{Config: config, Client: client}
	if err := c.discover(ctx); err != nil {
		return nil, fmt.Errorf("inspecting the tenant cluster at %s: %w", config.Host, err)
	}
	return c, nil
}

// discover reads the settings that Vault needs from the cluster.
func (c *Cluster) discover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	servers, err := kube.Backends(ctx, c.Client, metav1.NamespaceDefault, "kubernetes")
	if err != nil {
		return err
	}
	if len(servers) == 0 {
		return errors.New("cannot determine the API server address for Vault: Service default/kubernetes has no endpoints")
	}
	c.APIServer = "https://" + servers[0].String() // Vault cannot reach the cluster IP of another cluster
	ca, err := c.Client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading ConfigMap kube-system/kube-root-ca.crt: %w", err)
	}
	c.CA = []byte(ca.Data["ca.crt"])
	if len(c.CA) == 0 {
		return errors.New("ConfigMap kube-system/kube-root-ca.crt has no ca.crt, which Vault needs to verify the API server")
	}
	made, err := c.request(ctx, metav1.NamespaceDefault, "default", authenticationv1.TokenRequestSpec{ExpirationSeconds: seconds(ShortestToken)})
	if err != nil {
		return err
	}
	if len(made.Spec.Audiences) == 0 {
		return errors.New("the API server issues tokens without an audience, so a Vault role cannot be bound to one")
	}
	c.Audience = made.Spec.Audiences[0]
	return nil
}

// Token requests a service account token for an audience, or for the API server if audience is empty. ttl must be at
// least ShortestToken. Only deleting the service account revokes the token earlier.
func (c *Cluster) Token(ctx context.Context, namespace, account, audience string, ttl time.Duration) (string, error) {
	return c.token(ctx, namespace, account, audience, nil, ttl)
}

// PodToken requests a token for a pod's service account, with the API server's audience. Like the kubelet's tokens,
// it is bound to the pod.
func (c *Cluster) PodToken(ctx context.Context, pod *corev1.Pod, ttl time.Duration) (string, error) {
	owner := &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}
	return c.token(ctx, pod.Namespace, pod.Spec.ServiceAccountName, "", owner, ttl)
}

// SecretToken requests a token for a service account in the Secret's namespace. The token is bound to the Secret, so
// deleting the Secret revokes it. The Secret may be empty.
func (c *Cluster) SecretToken(ctx context.Context, secret *corev1.Secret, account string, ttl time.Duration) (string, error) {
	owner := &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Secret", Name: secret.Name, UID: secret.UID}
	return c.token(ctx, secret.Namespace, account, "", owner, ttl)
}

func (c *Cluster) token(ctx context.Context, namespace, account, audience string, owner *authenticationv1.BoundObjectReference, ttl time.Duration) (string, error) {
	made, err := c.request(ctx, namespace, account, authenticationv1.TokenRequestSpec{
		Audiences: []string{cmp.Or(audience, c.Audience)}, ExpirationSeconds: seconds(ttl), BoundObjectRef: owner,
	})
	if err != nil {
		return "", err
	}
	return made.Status.Token, nil
}

func (c *Cluster) request(ctx context.Context, namespace, account string, spec authenticationv1.TokenRequestSpec) (*authenticationv1.TokenRequest, error) {
	made, err := c.Client.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, account, &authenticationv1.TokenRequest{Spec: spec}, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("requesting a token for service account %s/%s in the tenant cluster: %w", namespace, account, err)
	}
	return made, nil
}

func seconds(d time.Duration) *int64 { return new(int64(d / time.Second)) }
