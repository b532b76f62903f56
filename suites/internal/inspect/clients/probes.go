package clients

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// ErrLoginProbe is the detail of a login probe in a read-only run.
var ErrLoginProbe = fmt.Errorf("a login creates a token, and %w", target.ErrReadOnly)

// TestProbes runs the probes of the target file once.
func (v *Vault) TestProbes(ctx context.Context) []Status { return v.testProbes(ctx, v.Probes()) }

func (v *Vault) testProbes(ctx context.Context, probes []target.FileProbe) []Status {
	done := func() {}
	defer func() { done() }()
	active := sync.OnceValues(func() (*api.Client, error) {
		client, closeClient, err := v.active(ctx)
		if err == nil {
			done = closeClient
		}
		return client, err
	})
	return testEach(probes, func(p target.FileProbe) Status {
		name := fmt.Sprintf("probe %q", p.Name)
		switch {
		case p.HTTP != nil:
			state, detail := v.testHTTP(ctx, *p.HTTP)
			return Status{name, state, oneLine(detail)}
		case v.ReadsOnly():
			return Status{name, Unknown, ErrLoginProbe.Error()}
		}
		client, err := active()
		if err != nil {
			return vaultStatus(name, err)
		}
		return v.testLogin(ctx, client, name, p)
	})
}

// testLogin logs in, reads the probe's path, and revokes the token. It discards what it reads.
func (v *Vault) testLogin(ctx context.Context, anonymous *api.Client, name string, p target.FileProbe) Status {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	failed := func(step string, err error) Status {
		status := vaultStatus(name, err)
		status.Detail = step + ": " + status.Detail
		return status
	}
	namespace, account, _ := strings.Cut(p.Login.ServiceAccount, "/")
	jwt, err := v.accountToken(ctx, namespace, account, p.Login.Audience)
	if apierrors.IsNotFound(err) {
		return Status{name, Broken, "ServiceAccount " + p.Login.ServiceAccount + " does not exist"}
	} else if err != nil {
		return vaultStatus(name, err)
	}
	step := fmt.Sprintf("login at auth/%s/ with role %s", p.Login.Mount, p.Login.Role)
	login, err := anonymous.Logical().WriteWithContext(ctx, "auth/"+p.Login.Mount+"/login", map[string]any{"role": p.Login.Role, "jwt": jwt})
	if err != nil {
		return failed(step, err)
	}
	if login == nil || login.Auth == nil || login.Auth.ClientToken == "" {
		return Status{name, Broken, step + ": Vault returned no token"}
	}
	client, err := anonymous.CloneWithHeaders()
	if err != nil {
		return failed(step, err)
	}
	client.SetToken(login.Auth.ClientToken)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		defer cancel()
		_ = vaultclient.RevokeToken(ctx, client, login.Auth.ClientToken) // a token that may not revoke itself expires
	}()
	if p.Read == "" {
		return Status{Client: name, State: Working}
	}
	// Logical.Read would return no error for the 404 of a deleted KV secret.
	response, err := client.Logical().ReadRawWithContext(ctx, strings.Trim(p.Read, "/"))
	if response != nil {
		defer response.Body.Close()
	}
	if response != nil && response.StatusCode == http.StatusNotFound {
		return Status{name, Broken, "read of " + p.Read + ": Vault returned HTTP 404"}
	}
	if err != nil {
		return failed("read of "+p.Read, err)
	}
	return Status{Client: name, State: Working}
}

// testHTTP sends a GET request and follows no redirect. Its detail never contains the URL, which may have a credential.
func (v *Vault) testHTTP(ctx context.Context, probe target.FileHTTP) (State, string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, probe.URL, nil)
	if err != nil {
		return Unknown, "the URL is invalid"
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if probe.CAFile != "" {
		ca, err := bounded.ReadFile(probe.CAFile, bounded.LargestText)
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if err != nil || !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(ca) {
			return Unknown, "cannot read a PEM certificate from caFile"
		}
	}
	if labels := strings.Split(request.URL.Hostname(), "."); len(labels) > 2 && labels[2] == "svc" && (len(labels) == 3 || labels[len(labels)-1] == "local") {
		pod, port, err := v.backend(ctx, labels[1], labels[0], request.URL)
		if errors.Is(err, errNoBackend) || apierrors.IsNotFound(err) {
			return Broken, err.Error()
		} else if err != nil {
			return Unknown, err.Error()
		}
		conn, err := portforward.Dial(ctx, v.Config, v.Client, labels[1], pod, port)
		if err != nil {
			return Unknown, err.Error()
		}
		defer conn.Close()
		transport.Proxy, transport.DialContext = nil, func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return Broken, fmt.Sprintf("the request to %s failed: %v", request.URL.Host, err)
	}
	defer response.Body.Close()
	if response.StatusCode != probe.Status {
		return Broken, fmt.Sprintf("%s returned HTTP %d, want %d", request.URL.Host, response.StatusCode, probe.Status)
	}
	return Working, ""
}

var errNoBackend = errors.New("no ready pod")

// backend returns a ready pod of a Service, and its port for the port of a URL.
func (v *Vault) backend(ctx context.Context, namespace, name string, u *url.URL) (pod string, port int, err error) {
	service, err := v.Client.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", 0, fmt.Errorf("reading Service %s/%s: %w", namespace, name, err)
	}
	wanted := Port(u)
	if u.Port() == "" && u.Scheme == "http" {
		wanted = "80"
	}
	endpoints, err := v.readyEndpoints(ctx, namespace, name)
	if err != nil {
		return "", 0, err
	}
	if i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return strconv.Itoa(int(p.Port)) == wanted }); i >= 0 {
		for _, e := range endpoints {
			if e.pod != "" && e.portName == service.Spec.Ports[i].Name {
				return e.pod, e.port, nil
			}
		}
	}
	return "", 0, fmt.Errorf("Service %s/%s has %w for port %s", namespace, name, errNoBackend, wanted)
}

// endpoint is one port of a ready endpoint of a Service.
type endpoint struct {
	pod      string // empty if the endpoint is not a pod
	portName string
	port     int
}

func (v *Vault) readyEndpoints(ctx context.Context, namespace, service string) ([]endpoint, error) {
	list, err := kube.EndpointSlices(ctx, v.Client, namespace, service)
	if err != nil {
		return nil, err
	}
	var ready []endpoint
	for _, slice := range list {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready {
				continue
			}
			pod := ""
			if e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
				pod = e.TargetRef.Name
			}
			for _, port := range slice.Ports {
				ready = append(ready, endpoint{pod, *cmp.Or(port.Name, new("")), int(*cmp.Or(port.Port, new(int32)))})
			}
		}
	}
	return ready, nil
}
