package ingress

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// PassthroughAnnotation enables TLS passthrough in ingress-nginx, and in Traefik when it replaces ingress-nginx.
const PassthroughAnnotation = "nginx.ingress.kubernetes.io/ssl-passthrough"

var (
	// passthrough matches the TLS passthrough annotations of ingress-nginx, HAProxy, Cilium and OpenShift, as name=value.
	passthrough = regexp.MustCompile(`^([a-z.-]+/(ssl|tls)-passthrough=(true|enabled)|route\.openshift\.io/termination=passthrough)$`)
	// reencrypt matches those that request TLS to the backend, and snippet those that can override any other.
	reencrypt = regexp.MustCompile(`(?i)/(backend-protocol=(https|grpcs|h[12]-ssl)|(server-ssl|secure-backends)=true|ssl-services=|termination=reencrypt)`)
	snippet   = regexp.MustCompile(`-snippets?=`)
)

func hasAnnotation(annotations map[string]string, pattern *regexp.Regexp) bool {
	for name, value := range annotations {
		if pattern.MatchString(name + "=" + value) {
			return true
		}
	}
	return false
}

func (f *finder) findIngresses(ctx context.Context) error {
	routes, err := f.ingresses(ctx)
	f.found.Doors = append(f.found.Doors, routes...)
	return f.lacks("Ingress", err)
}

// ingresses returns the Doors for the rules of Ingress objects.
func (f *finder) ingresses(ctx context.Context) ([]Route, error) {
	list, err := kube.ListPaged(ctx, f.client.NetworkingV1().Ingresses("").List, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing Ingresses: %w", err)
	}
	classes, err := f.classes(ctx)
	if err != nil {
		return nil, err
	}
	var routes []Route
	for i := range list.Items {
		ing := &list.Items[i]
		var addresses []string
		for _, lb := range ing.Status.LoadBalancer.Ingress {
			addresses = append(addresses, cmp.Or(lb.IP, lb.Hostname))
		}
		hosts, paths, backends := f.hosts(ing)
		for _, host := range hosts {
			d := Route{
				Object: "Ingress " + ing.Namespace + "/" + ing.Name, Namespace: ing.Namespace, Host: host,
				Paths: paths[host], Parent: classOf(ing), Passthrough: hasAnnotation(ing.Annotations, passthrough),
				Backends: backends[host], ProxyProtocol: proxyProtocolOfIngress(ing.Annotations),
				AllowsHTTP: len(ing.Spec.TLS) == 0 || ing.Annotations["nginx.ingress.kubernetes.io/ssl-redirect"] == "false",
			}
			// Other controllers also read the Service, and passthrough requires a flag of the controller.
			d.BackendTLS = d.Passthrough || hasAnnotation(ing.Annotations, reencrypt)
			nginx := strings.Contains(d.Parent, "nginx") || d.Parent == "" && strings.Contains(fmt.Sprint(ing.Annotations), "nginx.ingress.")
			d.Certain = (nginx || d.Parent == "alb") && !d.Passthrough && !hasAnnotation(ing.Annotations, snippet)
			d.Issues = ing.Annotations["cert-manager.io/issuer"]+ing.Annotations["cert-manager.io/cluster-issuer"]+ing.Annotations["kubernetes.io/tls-acme"] != ""
			for _, t := range ing.Spec.TLS {
				if t.SecretName != "" && (len(t.Hosts) == 0 || slices.Contains(t.Hosts, host)) {
					d.Secrets = append(d.Secrets, ing.Namespace+"/"+t.SecretName)
				}
			}
			if err := f.addEntries(ctx, &d, routeAccess{controller: classes[classOf(ing)], addresses: addresses}); err != nil {
				return nil, err
			}
			routes = append(routes, d)
		}
	}
	return routes, nil
}

// hosts returns the hosts of the Ingress rules that route to Vault, and their paths and backends.
func (f *finder) hosts(ing *networkingv1.Ingress) (hosts []string, paths map[string][]string, backends map[string][]Backend) {
	port := func(b *networkingv1.IngressBackend) string {
		return cmp.Or(b.Service.Port.Name, portOf(int64(b.Service.Port.Number)))
	}
	backs := func(b *networkingv1.IngressBackend) bool {
		return b != nil && b.Service != nil && f.portLeadsToVault(ing.Namespace, b.Service.Name, port(b))
	}
	paths, backends = map[string][]string{}, map[string][]Backend{}
	add := func(host, path string, b *networkingv1.IngressBackend) {
		backends[host] = append(backends[host], f.backend(ing.Namespace, b.Service.Name, port(b))...)
		paths[host] = append(paths[host], path)
		if len(paths[host]) == 1 {
			hosts = append(hosts, host)
		}
	}
	for _, rule := range ing.Spec.Rules {
		fallback := backs(ing.Spec.DefaultBackend) // it gets the requests that no path matches
		if rule.HTTP != nil {
			for _, p := range rule.HTTP.Paths {
				fallback = fallback && len(p.Path) > len("/")
				if backs(&p.Backend) {
					add(rule.Host, p.Path, &p.Backend)
				}
			}
		}
		if fallback {
			add(rule.Host, "", ing.Spec.DefaultBackend)
		}
	}
	if len(ing.Spec.Rules) == 0 && backs(ing.Spec.DefaultBackend) {
		add("", "", ing.Spec.DefaultBackend)
	}
	return hosts, paths, backends
}

// classes maps the names of ingress classes to their controllers. The default class is also stored under the empty
// name. If listing is forbidden, it assumes the conventional class names.
func (f *finder) classes(ctx context.Context) (map[string]string, error) {
	list, err := f.client.NetworkingV1().IngressClasses().List(ctx, metav1.ListOptions{})
	if apierrors.IsForbidden(err) {
		return map[string]string{"nginx": nginxController, "traefik": "traefik.io/ingress-controller", OwnClass: OwnController}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing ingress classes: %w", err)
	}
	classes := map[string]string{}
	for _, c := range list.Items {
		classes[c.Name] = c.Spec.Controller
		if c.Annotations[networkingv1.AnnotationIsDefaultIngressClass] == "true" {
			classes[""] = c.Spec.Controller
		}
	}
	return classes, nil
}

func classOf(ing *networkingv1.Ingress) string {
	if ing.Spec.IngressClassName != nil {
		return *ing.Spec.IngressClassName
	}
	return ing.Annotations["kubernetes.io/ingress.class"]
}
