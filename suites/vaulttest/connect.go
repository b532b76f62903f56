package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Address returns a loopback URL of Vault for the test process, until t ends. Verify it with CA and ServerName.
//
// As with a Service, each new connection goes to the current endpoint, and an open one stays with its pod. But it is a
// port-forward, so it tests neither DNS, kube-proxy, NetworkPolicies nor the ingress, and no network fault drops its
// packets. To test those, run your application in a pod with ServiceAddress.
func (v *Vault) Address(t T) string {
	t.Helper()
	return v.Target.Scheme() + "://" + v.listen(t, v.dial)
}

// Forward returns a loopback HOST:PORT that is forwarded to a port of your pod, until t ends. pod is a name or
// deployment/NAME. When the pod is replaced, new connections go to its replacement. During a fault, a pod that is
// no longer ready receives no requests, as behind a Service.
func (v *Vault) Forward(t T, namespace, pod string, port int) string {
	t.Helper()
	current := follow(v.scope.ctx, v.Target.Client, namespace, pod)
	if namespace != v.Target.Namespace { // Vault's restarts are not the application's
		open := &forward{nameOf(t), namespace, workloadNamed(v.scope.ctx, v.Target.Client, namespace, pod)}
		v.usage.forwards.Store(open, nil)
		t.Cleanup(func() { v.usage.forwards.Delete(open) })
	}
	var logged sync.Once // the caller sees only a closed connection
	return v.listen(t, func(ctx context.Context) (conn net.Conn, err error) {
		name, err := current(ctx)
		if err == nil {
			conn, err = portforward.Dial(ctx, v.Target.Config, v.Target.Client, namespace, name, port)
		}
		if err != nil && ctx.Err() == nil {
			logged.Do(func() { t.Logf("forwarding to %s: %v", pod, err) })
		}
		return blockable{conn, "the pod is not ready", func() bool {
			o := v.usage.observer.Load()
			return o != nil && o.pods[namespace] != nil && o.pods[namespace].leftService(name)
		}}, err
	})
}

// workloadNamed returns the workload of a pod, or name itself if that is no pod.
func workloadNamed(ctx context.Context, client kubernetes.Interface, namespace, name string) string {
	pod, err := client.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return name
	}
	return workloadOf(pod)
}

// follow returns a function that finds a pod or its replacement. Only a Deployment gives that another name.
func follow(ctx context.Context, client kubernetes.Interface, namespace, name string) func(context.Context) (string, error) {
	pods := client.CoreV1().Pods(namespace)
	deployment, isDeployment := strings.CutPrefix(workloadNamed(ctx, client, namespace, name), "deployment/")
	return func(ctx context.Context) (string, error) {
		if pod, err := pods.Get(ctx, name, metav1.GetOptions{}); !isDeployment || err == nil && pod.DeletionTimestamp == nil {
			return name, nil
		}
		owner, err := client.AppsV1().Deployments(namespace).Get(ctx, deployment, metav1.GetOptions{})
		if err != nil {
			return "", err
		}
		list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(owner.Spec.Selector)})
		if err != nil {
			return "", err
		}
		for _, pod := range list.Items {
			if target.PodReady(&pod) {
				return pod.Name, nil
			}
		}
		return "", fmt.Errorf("Deployment %s has no ready pod", deployment)
	}
}

func (v *Vault) listen(t T, dial func(context.Context) (net.Conn, error)) string {
	t.Helper()
	relay, err := portforward.Listen(v.scope.ctx, dial)
	if err != nil {
		t.Fatalf("forwarding a port: %v", err)
	}
	t.Cleanup(relay.Stop)
	return relay.Address()
}

// dial connects to a ready endpoint of the Service for clients.
func (v *Vault) dial(ctx context.Context) (net.Conn, error) {
	endpoints, err := v.Target.ActiveEndpoints(ctx)
	if err != nil {
		return nil, err
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("Service %s has no ready endpoint", v.Target.ActiveService)
	}
	conn, err := v.Target.DialPod(ctx, endpoints[rand.IntN(len(endpoints))].Pod.Name, v.Target.Port())
	if err != nil {
		return nil, err
	}
	return blockable{conn, "Vault is unreachable", v.usage.unreachable.Load}, nil
}

// blockable closes a port-forward, which neither a partition nor a readiness probe affects.
type blockable struct {
	net.Conn
	reason  string
	blocked func() bool
}

func (c blockable) Write(p []byte) (int, error) {
	if c.blocked() {
		return 0, errors.Join(errors.New(c.reason), c.Close())
	}
	return c.Conn.Write(p)
}

// Client returns a client that follows a failover, through a port-forward like that of [Vault.Address]. It has the admin
// token of the target file or of your manifests, or else the stack's provisioner token, which can only manage tenants.
func (v *Vault) Client(t T) (client *api.Client) {
	t.Helper()
	v.must(t, "creating a Vault client", func(ctx context.Context) error {
		secret, err := v.Target.ProvisionerToken(ctx)
		if err != nil {
			return err
		}
		client, err = v.newClient(t)
		if err == nil {
			client.SetToken(string(secret))
		}
		return err
	})
	return client
}

// Snapshot writes a Raft snapshot of the pod that is now active to w, and verifies its checksums. It uses the admin token,
// or else a temporary root token from the unseal keys. It returns its error, so that a test can call it during a fault.
func (v *Vault) Snapshot(ctx context.Context, w io.Writer) error {
	return v.Target.WithRoot(ctx, func(ctx context.Context, admin *api.Client) error {
		return admin.Sys().RaftSnapshotWithContext(ctx, w)
	})
}

// newClient returns a client without a token, which ignores the environment's address and namespace.
func (v *Vault) newClient(t T) (*api.Client, error) {
	config, err := v.Target.TLS()
	if err != nil {
		return nil, err
	}
	pool := &http.Transport{
		TLSClientConfig: config,
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return v.dial(ctx) },
	}
	t.Cleanup(pool.CloseIdleConnections)
	return vaultclient.New(&api.Config{
		Address: v.Target.Address(), HttpClient: &http.Client{Transport: recording{reconnecting{pool}, v.usage}},
		Timeout: time.Minute,
	}, "")
}

// recording reports each request to usage.
type recording struct {
	reconnecting
	usage *usage
}

func (r recording) RoundTrip(request *http.Request) (*http.Response, error) {
	r.usage.recordWrite(request)
	return r.reconnecting.RoundTrip(request)
}

// reconnecting discards its connections after an error, because a deposed leader keeps them open.
type reconnecting struct{ *http.Transport }

func (r reconnecting) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.Transport.RoundTrip(request)
	if err != nil || response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTemporaryRedirect {
		r.CloseIdleConnections() // including this one, once its response is read
	}
	return response, err
}
