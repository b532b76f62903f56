package ingress

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The IngressClass of a new ingress and its controller, as in deploy/ingress/own-class.
const (
	OwnClass      = "vaultproof-nginx"
	OwnController = "traefik.io/vaultproof"
)

// dialTimeout limits a connection to a public address, and a TLS handshake through an ingress.
const dialTimeout = 5 * time.Second

// controllers maps the name label of a controller's pods to its controller names in ingress and gateway classes.
var controllers = map[string][]string{
	"traefik":            {nginxController, "traefik.io/"},
	"ingress-nginx":      {nginxController},
	"nginx-ingress":      {"nginx.org/"},
	"haproxy-ingress":    {"haproxy-ingress.github.io/", "haproxy.org/"},
	"kubernetes-ingress": {"haproxy.org/"},
	"contour":            {"projectcontour.io/"},
	"envoy":              {"projectcontour.io/", "gateway.envoyproxy.io/"},
}

// nginxController is the controller name of ingress-nginx, which Traefik can also serve.
const nginxController = "k8s.io/ingress-nginx"

// findControllers finds the pods of the ingress controllers. If they cannot be listed, routes are tested through
// their public addresses.
func (f *finder) findControllers(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(controllers))
	pods, err := kube.ListPaged(ctx, f.client.CoreV1().Pods("").List, metav1.ListOptions{
		LabelSelector: target.NameLabel + " in (" + strings.Join(names, ",") + ")",
		FieldSelector: "status.phase=Running",
	})
	if apierrors.IsForbidden(err) {
		f.blind = true
		return nil
	}
	if err != nil {
		return fmt.Errorf("listing ingress controller pods: %w", err)
	}
	f.pods = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !target.PodReady(&p) })
	return nil
}

// serving returns the pods of a controller. Traefik counts as ingress-nginx only where there is no
// real one.
func (f *finder) serving(controller string) []corev1.Pod {
	var pods []corev1.Pod
	original := false
	for _, pod := range f.pods {
		if serves(&pod, controller) {
			pods = append(pods, pod)
			original = original || appOf(&pod) == "ingress-nginx"
		}
	}
	if controller == nginxController && original {
		pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return appOf(&p) != "ingress-nginx" })
	}
	return pods
}

func appOf(pod *corev1.Pod) string { return pod.Labels[target.NameLabel] }

// classArgument sets the controller name of an ingress-nginx installation. It distinguishes several installations,
// such as a public and an internal one.
const classArgument = "--controller-class="

// serves reports whether a pod belongs to a controller, by its configured name or by a default name for its kind.
func serves(pod *corev1.Pod, controller string) bool {
	for _, c := range pod.Spec.Containers {
		for _, argument := range slices.Concat(c.Command, c.Args) {
			// For haproxy-ingress, this argument is only a suffix of the name.
			if own, expected := strings.CutPrefix(argument, classArgument); expected && appOf(pod) == "ingress-nginx" {
				return own == controller
			}
		}
		if own, configured := traefikControllers(c.Args); configured && appOf(pod) == "traefik" {
			return slices.Contains(own, controller)
		}
	}
	// Only the argument gives a Traefik the name of vaultproof's controller.
	return controller != OwnController && isOf(controllers[appOf(pod)], controller)
}

// traefikControllers returns the controller names of a Traefik's providers, if its arguments set a name for the NGINX
// provider. Traefik ignores the case of flags, and enables a provider if any of its flags is set.
func traefikControllers(arguments []string) (names []string, configured bool) {
	for _, argument := range arguments {
		flag, value, _ := strings.Cut(argument, "=")
		setting, isProvider := strings.CutPrefix(strings.ToLower(flag), "--providers.")
		switch provider, _, _ := strings.Cut(setting, "."); {
		case !isProvider:
		case setting == "kubernetesingressnginx.controllerclass" && value != "":
			names, configured = append(names, value), true
		case provider == "kubernetesingress":
			names = append(names, "traefik.io/ingress-controller")
		case provider == "kubernetesgateway":
			names = append(names, "traefik.io/gateway-controller")
		}
	}
	return names, configured
}

// isOf reports whether a controller name starts with one of the prefixes in kind.
func isOf(kind []string, controller string) bool {
	return slices.ContainsFunc(kind, func(prefix string) bool { return strings.HasPrefix(controller, prefix) })
}

// isKnown reports whether the pods of a controller would be found.
func isKnown(controller string) bool {
	for _, kind := range controllers {
		if isOf(kind, controller) {
			return true
		}
	}
	return false
}

// routeAccess describes how a route is reached.
type routeAccess struct {
	controller string
	// port is the port that the route specifies, or 0.
	port int
	// addresses are the public addresses.
	addresses []string
}

// addEntries sets the entries of d: each pod of its controller or, if those cannot be listed, its public addresses.
func (f *finder) addEntries(ctx context.Context, d *Route, w routeAccess) error {
	d.Addresses, d.Port = w.addresses, w.port
	pods, err := f.controllerPods(ctx, w)
	if err != nil {
		return err
	}
	for _, pod := range pods {
		secure, plain := ports(&pod, w.port)
		if secure == 0 {
			continue
		}
		d.Pods = append(d.Pods, pod)
		at := &target.Target{Config: f.config, Client: f.client, Namespace: pod.Namespace}
		entry := Entry{
			Name:    "pod " + pod.Namespace + "/" + pod.Name,
			DialTLS: func(ctx context.Context) (net.Conn, error) { return at.DialPod(ctx, pod.Name, secure) },
		}
		if plain != 0 {
			entry.DialHTTP = func(ctx context.Context) (net.Conn, error) { return at.DialPod(ctx, pod.Name, plain) }
		}
		d.Entries = append(d.Entries, entry)
	}
	if len(d.Entries) > 0 {
		return nil
	}
	d.Foreign = !f.blind && w.controller != "" && !isKnown(w.controller)
	for _, address := range w.addresses {
		// Outside the cluster, a cluster IP belongs to an unrelated host.
		if f.serviceWithClusterIP(address) == nil {
			d.Entries = append(d.Entries, f.discoveredEntry(address, w.port))
		}
	}
	return nil
}

// Told returns the Route for a public host name and the address (host or host:port) that the user specified for it.
func Told(host, address string) Route {
	port := 0
	if name, number, err := net.SplitHostPort(address); err == nil {
		if n, err := strconv.Atoi(number); err == nil {
			address, port = name, n
		}
	}
	return Route{
		Object: "ingress from the target file", Host: host, Passthrough: true, Foreign: true, Entries: []Entry{addressEntry(address, port, dialDirectly)},
		Addresses: []string{address}, Port: port,
	}
}

// ports returns the HTTPS and HTTP ports of a controller pod, or 0 for one that it does not declare. If the pod
// declares the port that the route specifies, that is the HTTPS port.
func ports(pod *corev1.Pod, wanted int) (secure, plain int) {
	named := false
	for _, c := range pod.Spec.Containers {
		for _, p := range c.Ports {
			switch p.Name {
			case "websecure", "https", "https-port":
				secure = int(p.ContainerPort)
			case "web", "http", "http-port":
				plain = int(p.ContainerPort)
			}
			named = named || wanted != 0 && int(p.ContainerPort) == wanted
		}
	}
	if named {
		secure = wanted
	}
	return secure, plain
}

// controllerPods returns the pods that serve a route. Several installations of a controller share its name, so the
// Service that has the route's address decides between them.
func (f *finder) controllerPods(ctx context.Context, w routeAccess) ([]corev1.Pod, error) {
	for _, address := range w.addresses {
		if s := f.serviceWithClusterIP(address); s != nil {
			return f.readyPodsOf(ctx, s)
		}
	}
	all := f.serving(w.controller)
	var behind []corev1.Pod
	for _, pod := range all {
		if slices.ContainsFunc(f.services, func(s corev1.Service) bool { return publishes(&s, w.addresses) && selects(&s, &pod) }) {
			behind = append(behind, pod)
		}
	}
	if len(behind) == 0 {
		return all, nil
	}
	return behind, nil
}

func (f *finder) serviceWithClusterIP(address string) *corev1.Service {
	i := slices.IndexFunc(f.services, func(s corev1.Service) bool { return slices.Contains(s.Spec.ClusterIPs, address) })
	if i < 0 {
		return nil
	}
	return &f.services[i]
}

// publishes reports whether a Service's load balancer has one of the addresses.
func publishes(s *corev1.Service, addresses []string) bool {
	return slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(lb corev1.LoadBalancerIngress) bool {
		return slices.Contains(addresses, lb.IP) || slices.Contains(addresses, lb.Hostname)
	})
}

func selects(s *corev1.Service, pod *corev1.Pod) bool {
	return s.Namespace == pod.Namespace && kube.ServiceSelects(s, pod.Labels)
}

// readyPodsOf returns no pods if the user may not list them.
func (f *finder) readyPodsOf(ctx context.Context, s *corev1.Service) ([]corev1.Pod, error) {
	if len(s.Spec.Selector) == 0 { // an empty label selector would list every pod
		return nil, nil
	}
	pods, err := kube.ListPaged(ctx, f.client.CoreV1().Pods(s.Namespace).List, metav1.ListOptions{LabelSelector: labels.Set(s.Spec.Selector).String()})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing the ingress controller pods of Service %s/%s: %w", s.Namespace, s.Name, err)
	}
	return slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !selects(s, &p) || !target.PodReady(&p) }), nil
}
