// Package ingress discovers the routes from outside the cluster to Vault: Ingresses, Gateways, OpenShift Routes and
// load balancers.
package ingress

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
)

// Route is one public host name of Vault and the ingress that serves it.
type Route struct {
	// Object is the object that defines the route, such as "Ingress ingress/vault".
	Object string
	// Namespace is the namespace of the object.
	Namespace string
	// Host is the public name; empty for a rule without one. It may begin with "*.", which
	// stands for one label, or for any number of them if AnyDepth is set.
	Host     string
	AnyDepth bool
	// Paths are the HTTP paths that lead to Vault, as written in the object. An empty path matches every request.
	Paths []string
	// Backends are the Services of Vault that those paths lead to, without aliases in other namespaces.
	Backends []Backend
	// ProxyProtocol is the annotation with which an Ingress sends a PROXY protocol header to them, if any.
	ProxyProtocol string
	// Parent is the class of an Ingress, or the name of a route's Gateway.
	Parent string
	// Passthrough is true if the object requests TLS passthrough. Only a handshake shows the actual behavior.
	Passthrough bool
	// BackendTLS is true if the object requests TLS to Vault. Certain means that no other object or flag can change that.
	BackendTLS, Certain bool
	// AllowsHTTP is true if an Ingress or an OpenShift Route does not request a redirect to HTTPS.
	AllowsHTTP bool
	// Secrets are the TLS Secrets that the object refers to, as "namespace/name".
	Secrets []string
	// Issues is true if that reference makes cert-manager issue and renew them.
	Issues bool
	// Pods are the controller's pods, and Entries provide a connection to each.
	Pods    []corev1.Pod
	Entries []Entry
	// NotDialed has the reason for each entry that Dialable removed.
	NotDialed []error
	// Addresses are where clients connect, as the object's status reports them, and Port is the port that
	// the object names; 0 if it names none.
	Addresses []string
	Port      int
	// Foreign is true if this package cannot identify the controller's pods. Often the platform runs such a
	// controller, and Vault's operator cannot configure it.
	Foreign bool
}

// Name returns a host name that the route serves: its host, or a name that matches its wildcard.
func (d Route) Name() string {
	if rest, wild := strings.CutPrefix(d.Host, "*."); wild {
		return "vault." + rest
	}
	return d.Host
}

// Serves reports whether name equals the route's host or matches its wildcard.
func (d Route) Serves(name string) bool {
	rest, wild := strings.CutPrefix(d.Host, "*.")
	if !wild {
		return name != "" && name == d.Host
	}
	label, within := strings.CutSuffix(name, "."+rest)
	return within && label != "" && (d.AnyDepth || !strings.Contains(label, "."))
}

// Entry is one controller pod of a Route, or its public address.
type Entry struct {
	// Name identifies the entry in messages.
	Name string
	// DialTLS and DialHTTP open a connection to the entry's HTTPS and plain HTTP ports. DialHTTP is nil if there is no
	// HTTP listener.
	DialTLS, DialHTTP func(context.Context) (net.Conn, error)

	// verify is set for a discovered address. It returns the error that a dial would, without connecting.
	verify func(context.Context) error
}

// Vault identifies the backend of the routes.
type Vault struct {
	Namespace string
	// Services are the names of the Services that select Vault's pods.
	Services []string

	// sidecarPorts are the ports of those Services that lead to another container, as SERVICE:NUMBER and SERVICE:NAME.
	sidecarPorts []string
	// moreKinds are searched in addition to proxyKinds.
	moreKinds []proxyKind
}

// Ways is the result of the ingress discovery.
type Ways struct {
	Doors []Route
	// Plain lists the routes from a plain HTTP listener to Vault.
	Plain []Route
	// Absent has the reason for each kind of route that could not be searched. Hidden is the subset that the user may
	// not read, so routes of those kinds may exist.
	Absent, Hidden []string
	// Unnamed describes the load balancers of Vault's Services that terminate TLS or accept plain HTTP, and the proxies
	// that route to Vault with their own resources. They are not in Doors, because their host names are unknown unless
	// a target file specifies them.
	Unnamed []string
	// Proxies are the objects that Unnamed describes, and Services all that select a Vault pod. Only [ToAnyPod] sets
	// Services.
	Proxies  []Proxy
	Services []corev1.Service
}

// To finds the routes to a target.
func To(ctx context.Context, t *target.Target) (Ways, error) {
	vault, err := backendOf(ctx, t)
	if err != nil {
		return Ways{}, err
	}
	return Find(ctx, t.Config, t.Client, vault)
}

// ToAnyPod is like [To], but includes the routes that cannot be tested by connecting to the active pod: those to a
// standby or a single pod, and TCPRoutes.
func ToAnyPod(ctx context.Context, t *target.Target) (Ways, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return Ways{}, err
	}
	all, err := t.Services(ctx)
	if err != nil {
		return Ways{}, err
	}
	var services []corev1.Service
	var names []string
	for _, s := range all {
		fixed := maps.Clone(s.Spec.Selector)
		maps.DeleteFunc(fixed, func(key, _ string) bool { return key == t.ActiveLabel || stateLabel.MatchString(key) })
		if len(s.Spec.Selector) > 0 && slices.ContainsFunc(pods, func(p corev1.Pod) bool { return labels.SelectorFromSet(fixed).Matches(labels.Set(p.Labels)) }) {
			services, names = append(services, s), append(names, s.Name)
		}
	}
	vault, err := backendOf(ctx, t, names...)
	if err != nil {
		return Ways{}, err
	}
	vault.moreKinds = []proxyKind{{GatewayGroup, "tcproutes", "backendRefs", "name"}}
	discovered, err := Find(ctx, t.Config, t.Client, vault)
	discovered.Services = services
	return discovered, err
}

// stateLabel matches the labels that service registration sets.
var stateLabel = regexp.MustCompile(`^(vault|openbao)-(active|initialized|sealed|perf-standby|version)$`)

// EndTLS reports whether clients that use a host name see the certificate of an ingress instead of Vault's.
func EndTLS(routes []Route, name string) bool {
	return slices.ContainsFunc(routes, func(d Route) bool { return !d.Passthrough && d.Serves(name) })
}

// finder discovers the routes to Vault.
type finder struct {
	config  *rest.Config
	client  kubernetes.Interface
	dynamic dynamic.Interface
	vault   Vault
	guard   *dialguard.Guard

	pods     []corev1.Pod     // of all ingress controllers
	blind    bool             // listing the controller pods is forbidden
	services []corev1.Service // of all namespaces
	aliases  map[string]bool  // Services that are aliases of Vault's, as namespace/name
	found    Ways
}

// Find finds every Ingress, TLSRoute, HTTPRoute and OpenShift Route that exposes Vault over TLS, with or without
// passthrough, regardless of who created it.
func Find(ctx context.Context, config *rest.Config, client kubernetes.Interface, vault Vault) (Ways, error) {
	dyn, err := dynamic.NewForConfig(config)
	if err != nil {
		return Ways{}, fmt.Errorf("creating a Gateway API client: %w", err)
	}
	return (&finder{config: config, client: client, dynamic: dyn, vault: vault, guard: dialguard.New(config, client, vault.Namespace)}).find(ctx)
}

func (f *finder) find(ctx context.Context) (Ways, error) {
	for _, step := range []func(context.Context) error{
		f.findControllers, f.findAliases, f.findIngresses, f.findGatewayRoutes, f.findOpenShiftRoutes,
		f.findBalancers, f.findProxies,
	} {
		if err := step(ctx); err != nil {
			return Ways{}, err
		}
	}
	slices.SortStableFunc(f.found.Doors, func(a, b Route) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Host, b.Host))
	})
	return f.found, nil
}

// lacks records a Forbidden or NotFound error as the reason why a kind of route cannot be searched. It returns other
// errors unchanged.
func (f *finder) lacks(kind string, err error) error {
	if !apierrors.IsForbidden(err) && !apierrors.IsNotFound(err) {
		return err
	}
	why := kind + ": " + err.Error()
	if slices.Contains(f.found.Absent, why) {
		return nil
	}
	f.found.Absent = append(f.found.Absent, why)
	if apierrors.IsForbidden(err) {
		f.found.Hidden = append(f.found.Hidden, why)
	}
	return nil
}

// findAliases finds the Services in other namespaces that route to Vault's Services.
func (f *finder) findAliases(ctx context.Context) error {
	list, err := kube.ListPaged(ctx, f.client.CoreV1().Services("").List, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		return f.lacks("Service in another namespace", err)
	}
	if err != nil {
		return fmt.Errorf("listing Services that may route to Vault: %w", err)
	}
	f.services = list.Items
	own := sets.New[string]() // addresses of Vault's Services
	for _, s := range list.Items {
		if f.ownService(s.Namespace, s.Name) {
			own.Insert(s.Spec.ClusterIPs...)
		}
	}
	f.aliases = map[string]bool{}
	for i := range list.Items {
		s := &list.Items[i]
		leads, err := f.isAlias(ctx, s, own)
		if err != nil {
			return err
		}
		f.aliases[s.Namespace+"/"+s.Name] = leads
	}
	return nil
}

// isAlias reports whether a Service is an ExternalName for a Vault Service, or has the address of one as an endpoint.
func (f *finder) isAlias(ctx context.Context, s *corev1.Service, own sets.Set[string]) (bool, error) {
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		labels := strings.Split(s.Spec.ExternalName, ".")
		return len(labels) >= 3 && labels[2] == "svc" && f.ownService(labels[1], labels[0]), nil
	}
	if len(s.Spec.Selector) > 0 {
		return false, nil
	}
	ofService := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + s.Name}
	list, err := f.client.DiscoveryV1().EndpointSlices(s.Namespace).List(ctx, ofService)
	if apierrors.IsForbidden(err) {
		return false, f.lacks("Service without a selector", err)
	}
	if err != nil {
		return false, fmt.Errorf("listing the endpoints of Service %s/%s, which may route to Vault: %w", s.Namespace, s.Name, err)
	}
	return slices.ContainsFunc(list.Items, func(slice discoveryv1.EndpointSlice) bool {
		return slices.ContainsFunc(slice.Endpoints, func(e discoveryv1.Endpoint) bool { return own.HasAny(e.Addresses...) })
	}), nil
}

func (f *finder) ownService(namespace, name string) bool {
	return namespace == f.vault.Namespace && slices.Contains(f.vault.Services, name)
}

// leadsToVault reports whether a Service is a Vault Service or an alias of one.
func (f *finder) leadsToVault(namespace, name string) bool {
	return f.ownService(namespace, name) || f.aliases[namespace+"/"+name]
}
