package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// This file follows the addresses of an unsealer to a sealed pod, which is neither Ready nor labeled as active.

// unsealerRoute is where the addresses of an unsealer lead.
type unsealerRoute struct {
	// pods are those that it reaches while they are sealed. unknown means that it may reach others.
	pods    []string
	unknown bool
	// services are the Services through which it reaches them, and port is the port in the pods.
	services []string
	port     int
	// obstacle is why the first address that fails does.
	obstacle *obstacle
}

// addressParts matches the scheme, the host and the port of an address that may contain anyText.
var addressParts = regexp.MustCompile(`^(?:(https?|\*)://)?([\w.*-]+)(?::(\d{1,5}|\*))?(?:/.*)?$`)

// route follows all addresses of an unsealer.
func (all *Unsealers) route(ctx context.Context, r *Report, u *Unsealer) (route unsealerRoute) {
	c := NewCluster(ctx, all.target.Client, all.start.Namespace).reporting(r)
	own := corev1.Pod{Namespace: u.pod.Namespace}
	if u.Local {
		own = all.start.pods()[0]
	}
	for _, container := range u.containers {
		addresses := u.addresses(container, own)
		route.unknown = route.unknown || len(addresses) == 0
		if runsCommands.MatchString(u.script(container)) {
			if denied := all.execObstacle(ctx, r, u, container); denied != nil {
				return unsealerRoute{obstacle: denied}
			}
		}
		for _, address := range addresses {
			one := all.follow(ctx, c, u, container, address)
			route.pods, route.services = append(route.pods, one.pods...), append(route.services, one.services...)
			route.unknown, route.port = route.unknown || one.unknown, cmp.Or(route.port, one.port)
			route.obstacle = cmp.Or(route.obstacle, one.obstacle)
		}
	}
	if route.obstacle != nil && u.opaque() {
		route.obstacle.certain = false
		route.obstacle.text = "unless it finds the pods by itself, " + route.obstacle.text
	}
	if len(route.pods) > 0 && !route.unknown && !u.Local {
		if blocked := all.policyObstacle(ctx, r, u, route.port); blocked != nil {
			return unsealerRoute{obstacle: blocked}
		}
	}
	return route
}

// follow follows one address.
func (all *Unsealers) follow(ctx context.Context, c Cluster, u *Unsealer, container corev1.Container, address string) unsealerRoute {
	s, unknown := all.start, unsealerRoute{unknown: true}
	m := addressParts.FindStringSubmatch(address)
	if m == nil {
		return unknown
	}
	scheme, host := m[1], strings.ToLower(m[2])
	port, _ := strconv.Atoi(cmp.Or(m[3], map[string]string{"http": "80", "https": "443"}[scheme]))
	var everyPod []string
	for _, pod := range s.pods() {
		everyPod = append(everyPod, pod.Name)
	}
	if vaulthcl.IsLoopback(host) || host == "0.0.0.0" || host == podIP {
		if u.Local {
			return all.connect(c, u, container, Client{Host: host, Port: port, Local: true}, scheme, unsealerRoute{pods: everyPod})
		}
		if len(u.pod.Spec.Containers) > 1 || u.pod.Spec.HostNetwork { // a proxy may listen there
			return unknown
		}
		return missed(true, "it connects to its own pod instead of Vault's")
	}
	first, domain, _ := strings.Cut(host, ".")
	eachPod := strings.Contains(first, anyText) && strings.HasPrefix(domain+".", s.workload.service+".") ||
		first == s.workload.Name+"-"+anyText
	if eachPod {
		host = strings.TrimSuffix(everyPod[0]+"."+domain, ".")
	}
	if strings.Contains(host, anyText) {
		return unknown
	}
	service, podName, err := s.serviceOf(c, &Running{}, host)
	switch elsewhere := u.pod.Namespace != s.Namespace && !strings.Contains(host+".", "."+s.Namespace+"."); {
	case errors.Is(err, errUnknown):
		return all.throughIngress(ctx, c, host)
	case elsewhere && podName != "":
		return missed(false, fmt.Sprintf("its address %s lacks Vault's namespace, and does not resolve in namespace %s", host, u.pod.Namespace))
	case elsewhere, errors.Is(err, errNoClusterDNS), eachPod && (err != nil || podName == ""):
		return unknown
	case err != nil: // other manifests may have the Service
		return missed(!all.target.InManifests(), "it connects to "+host+", but "+err.Error())
	case port == 0:
		return unknown
	}
	to, err := s.follow(service, podName, port)
	switch {
	case errors.Is(err, errUnknown):
		return unknown
	case err != nil && len(to.pods) > 0 && podName == "":
		return unsealerRoute{obstacle: &obstacle{cannotConnect.Of(u.Name), err.Error(), true}}
	case err != nil:
		return missed(true, "it connects to "+host+", but "+err.Error())
	case eachPod, u.Local && podName != "": // each pod has its own name in the address
		to.pods = everyPod
	}
	route := s.whileSealed(service, to.pods)
	if len(route.pods) == 0 {
		return route
	}
	return all.connect(c, u, container, Client{Host: host, Port: to.port}, scheme, route)
}

func missed(certain bool, text string) unsealerRoute {
	return unsealerRoute{obstacle: &obstacle{unsealerMissesPods, text, certain}}
}

// whileSealed returns whether the pods of a Service remain its endpoints while they are sealed.
func (s *Start) whileSealed(service corev1.Service, pods []string) unsealerRoute {
	for _, product := range []string{target.ProductVault, target.ProductOpenBao} {
		for _, label := range [][2]string{{product + "-active", "true"}, {product + "-sealed", "false"}} {
			if service.Spec.Selector[label[0]] == label[1] {
				return missed(true, fmt.Sprintf("it connects through Service %s, which selects only pods with %s=%s, and no sealed pod has that label",
					service.Name, label[0], label[1]))
			}
		}
	}
	switch ready, err := podspec.ReadyWhileSealed(s.Spec, s.Container, ""); {
	case service.Spec.PublishNotReadyAddresses || ready != "":
		return unsealerRoute{pods: pods, services: []string{service.Name}}
	case err != nil:
		return unsealerRoute{unknown: true}
	}
	return missed(true, "it connects through Service "+service.Name+", which routes only to Ready pods, and a sealed pod is not Ready")
}

// throughIngress follows a public name to the Service of an Ingress in Vault's namespace.
func (all *Unsealers) throughIngress(ctx context.Context, c Cluster, host string) unsealerRoute {
	s := all.start
	list, err := all.target.Client.NetworkingV1().Ingresses(s.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return unsealerRoute{unknown: true}
	}
	var backends []string
	for _, in := range list.Items {
		for _, rule := range in.Spec.Rules {
			for _, p := range cmp.Or(rule.HTTP, &networkingv1.HTTPIngressRuleValue{}).Paths {
				if rule.Host == host && p.Backend.Service != nil && !slices.Contains(backends, p.Backend.Service.Name) {
					backends = append(backends, p.Backend.Service.Name)
				}
			}
		}
	}
	services, _ := c.services(s.Namespace) // c reports the error
	for _, service := range services {
		if slices.Equal(backends, []string{service.Name}) && selects(service.Spec.Selector, s.pods()[0]) {
			route := s.whileSealed(service, nil)
			route.unknown = route.obstacle == nil // the controller decides the rest
			return route
		}
	}
	return unsealerRoute{unknown: true}
}

// connect returns route, unless the listener on the client's port or its certificate rejects the unsealer.
func (all *Unsealers) connect(c Cluster, u *Unsealer, container corev1.Container, client Client, scheme string, route unsealerRoute) unsealerRoute {
	s, next := all.start, all.start.stanzas()
	route.port = client.Port
	listeners, known := tcpListeners(next.Listeners)
	l, found := ListenerOn(listeners, client.Port, client.Local)
	if !known || client.Port == 0 || !strings.HasPrefix(scheme, "http") || all.traits.Mesh != "" && !client.Local {
		return route
	}
	env := environmentOf(&u.pod, container, corev1.Pod{})
	_, hidden := env[""] // envFrom refers to an object that could not be read
	settings := u.script(container) + u.settings(container, env)
	client.TLS = scheme == "https"
	if !otherName.MatchString(settings) && !hidden && !client.Local {
		client.ServerName = client.Host
	}
	var err error
	switch {
	case found:
		err = s.Rejects(c, all.traits, l, client)
	case next.incomplete == nil && len(listeners) > 0 && !s.proxied(NotRunning(all.traits)):
		err = fmt.Errorf("Vault has no listener on port %d", client.Port)
	}
	chain, _ := s.nextChain(next, client.Port)
	if err == nil && client.TLS && client.ServerName != "" && len(chain) > 0 && chain[0].VerifyHostname(client.ServerName) != nil {
		err = nameError{fmt.Errorf("Vault's certificate is not valid for %s", client.ServerName)}
	}
	if err == nil {
		return route
	}
	// Only the CLI is known to verify names.
	certain := !errors.As(err, new(nameError)) || stockImage.MatchString(container.Image) && cliRequest.MatchString(u.script(container))
	return unsealerRoute{obstacle: &obstacle{cannotConnect.Of(u.Name), err.Error(), certain}}
}

// Through returns the name of an unsealer that reaches sealed pods only through one of some Services, or "". A fix that
// removes sealed pods from them must change the unsealer first.
func (all *Unsealers) Through(ctx context.Context, services ...string) string {
	for _, u := range all.All {
		route := all.route(ctx, &Report{}, u)
		other := func(name string) bool { return !slices.Contains(services, name) }
		if len(route.services) > 0 && !slices.ContainsFunc(route.services, other) {
			return u.Name
		}
	}
	return ""
}
