package target

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/version"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// findServices determines the role of each Service. If none selects the active pod, the first client Service is used
// instead, so that the Vault can still be tested.
func (t *Target) findServices(ctx context.Context, file File, set *appsv1.StatefulSet) ([]corev1.Service, error) {
	explicit := file.Services
	services, err := t.Services(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	discovered := activeLabelOf(services, pods)
	t.ActiveLabel = cmp.Or(file.ActiveLabel, discovered)
	if discovered != t.ActiveLabel {
		t.otherLabel = discovered
	}
	active, headless, clients := classifyServices(services, t.asActive(set.Spec.Template.Labels), set.Spec.ServiceName, t.ActiveLabel)
	t.ActiveService = cmp.Or(explicit.Active, active)
	t.HeadlessService = cmp.Or(explicit.Headless, headless)
	t.ClientServices = clients
	pod := podspec.Pod{Container: t.Container, Spec: set.Spec.Template.Spec}
	forClients := func(p corev1.ServicePort) bool {
		isAPI := p.Port == VaultPort || podspec.Port(podspec.TargetOf(p), pod.Vault()) == t.Port()
		return isAPI || !pod.LeadsToSidecar(p, t.Port()) && !otherPurpose.MatchString(p.Name)
	}
	for _, s := range services {
		if s.Name != active && len(t.ClientServices) > 1 && len(s.Spec.Ports) > 0 && !slices.ContainsFunc(s.Spec.Ports, forClients) {
			t.ClientServices = slices.DeleteFunc(t.ClientServices, func(name string) bool { return name == s.Name })
		}
	}
	t.ClientServices = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.ClientServices, explicit.Clients))))
	for _, name := range slices.Concat([]string{explicit.Active, explicit.Headless}, explicit.Clients) {
		if name != "" && !slices.ContainsFunc(services, func(s corev1.Service) bool { return s.Name == name }) {
			return nil, fmt.Errorf("the target file names Service %s, which does not exist in namespace %s: check its name",
				name, t.Namespace)
		}
	}
	if t.ActiveService == "" {
		t.recordMissing("service of the active pod", fmt.Sprintf("no Service in namespace %s selects the Vault pods with "+
			"%s=true (service_registration \"kubernetes\" sets that label)", t.Namespace, cmp.Or(t.ActiveLabel, ActiveLabel)))
		if candidates := t.preferredClients(); len(candidates) > 0 {
			t.ActiveService = candidates[0]
		}
	}
	for _, s := range services {
		if s.Name == t.ActiveService {
			// The Service selects a subset of the pods, or another controller manages its endpoints.
			t.activeRoute = !kube.ServiceSelects(&s, set.Spec.Template.Labels)
		}
	}
	return services, nil
}

// preferredClients returns the client Services, starting with those in the target file.
func (t *Target) preferredClients() []string {
	return slices.Concat(slices.Sorted(slices.Values(t.explicit.Services.Clients)), t.ClientServices)
}

// asActive returns the labels that a pod has while it is active.
func (t *Target) asActive(pod labels.Set) labels.Set {
	return labels.Merge(pod, labels.Set{t.ActiveLabel: "true", t.otherLabel: "true"})
}

// otherPurpose matches the name of a port that does not serve Vault's clients.
var otherPurpose = regexp.MustCompile(`metric|export|prom|stats|monitor|cluster|raft`)

// activeLabels are the labels with which Vault and OpenBao mark the active pod.
var activeLabels = []string{ActiveLabel, "openbao-active"}

// activeLabelOf returns the active label that a Service selects, or else the one that a pod has, or "".
func activeLabelOf(services []corev1.Service, pods []corev1.Pod) string {
	for _, label := range activeLabels {
		if slices.ContainsFunc(services, func(s corev1.Service) bool { return s.Spec.Selector[label] != "" }) {
			return label
		}
	}
	for _, label := range activeLabels {
		if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Labels[label] != "" }) {
			return label
		}
	}
	return ""
}

// findActivePort finds the Vault API port of the active Service.
func (t *Target) findActivePort(services []corev1.Service) {
	for _, s := range services {
		if s.Name != t.ActiveService {
			continue
		}
		t.activePort = apiPort(&s, t.Port())
		if t.activePort == 0 && len(s.Spec.Ports) == 1 && s.Spec.ClusterIP != corev1.ClusterIPNone {
			t.activePort = int(s.Spec.Ports[0].Port) // its targetPort may be a name
		}
	}
}

// findHosts records Vault's public host names, from the target file and from the Ingresses in its namespace.
func (t *Target) findHosts(ctx context.Context, explicit []FileIngress) error {
	var hosts []string
	for _, in := range explicit {
		hosts = append(hosts, in.Host)
	}
	t.Ingress = explicit
	list, err := t.Client.NetworkingV1().Ingresses(t.Namespace).List(ctx, metav1.ListOptions{})
	switch {
	case apierrors.IsForbidden(err):
		t.recordMissing("ingress", "the kubeconfig user lacks permission to list Ingresses in namespace "+t.Namespace)
	case err != nil:
		return fmt.Errorf("listing Ingresses in namespace %s: %w", t.Namespace, err)
	default:
		t.hosts = hostsTo(list.Items, append([]string{t.ActiveService, t.HeadlessService}, t.ClientServices...))
		hosts = append(hosts, t.hosts...)
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	if len(hosts) > 0 {
		t.recordFound("ingress", strings.Join(hosts, ", "))
	} else if err == nil {
		t.recordMissing("ingress", "no Ingress in namespace "+t.Namespace+" routes to Vault, and no target file names one; "+
			"the ingress checks also search other namespaces and Gateway routes")
	}
	return nil
}

// hostsTo returns the hosts of the Ingresses that route to one of the services.
func hostsTo(ingresses []networkingv1.Ingress, services []string) []string {
	var hosts []string
	for _, ingress := range ingresses {
		for _, rule := range ingress.Spec.Rules {
			if rule.HTTP == nil || rule.Host == "" {
				continue
			}
			if slices.ContainsFunc(rule.HTTP.Paths, func(p networkingv1.HTTPIngressPath) bool {
				return p.Backend.Service != nil && p.Backend.Service.Name != "" && slices.Contains(services, p.Backend.Service.Name)
			}) {
				hosts = append(hosts, rule.Host)
			}
		}
	}
	return hosts
}

// apiPorts are the names that common charts use for the Vault API port.
var apiPorts = []string{"https", "http", "api-port", "https-api-port", "http-api-port"}

// apiPort returns the port of a Service that routes to the Vault API, matched by the pod port or else by name. It
// returns 0 if there is none.
func apiPort(s *corev1.Service, inPods int) int {
	at := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
		return int(p.Port) == inPods || p.TargetPort.IntValue() == inPods
	})
	if at < 0 {
		at = slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return slices.Contains(apiPorts, p.Name) })
	}
	switch {
	case at < 0:
		return 0
	case s.Spec.ClusterIP == corev1.ClusterIPNone:
		return inPods // a headless Service resolves to the pods
	default:
		return int(s.Spec.Ports[at].Port)
	}
}

// classifyServices classifies the Services that select pods with podLabels: the one that selects the active label, the
// headless one, and all that clients can use. governing is the StatefulSet's serviceName, which is preferred as the
// headless Service. If several select the active label, as the UI Service may, the first with a cluster IP and the
// Vault API port is chosen.
func classifyServices(
	services []corev1.Service, podLabels map[string]string, governing, activeLabel string,
) (active, headless string, clients []string) {
	withActive := labels.Merge(podLabels, labels.Set{activeLabel: "true"})
	best := 0
	for _, s := range services {
		if !kube.ServiceSelects(&s, withActive) {
			continue
		}
		follows := s.Spec.Selector[activeLabel] == "true"
		isHeadless := s.Spec.ClusterIP == corev1.ClusterIPNone
		switch {
		case isHeadless && !follows:
			if headless == "" || s.Name == governing {
				headless = s.Name
			}
		case follows:
			score := 1
			if !isHeadless {
				score++
				if apiPort(&s, VaultPort) != 0 {
					score++
				}
			}
			if score > best {
				active, best = s.Name, score
			}
			clients = append(clients, s.Name)
		default:
			clients = append(clients, s.Name)
		}
	}
	slices.Sort(clients)
	return active, headless, clients
}

func parseVersion(body []byte) (version.Info, error) {
	var info version.Info
	if err := json.Unmarshal(body, &info); err != nil {
		return info, fmt.Errorf("parsing /version: %w", err)
	}
	if info.GitVersion == "" {
		return info, errors.New("the response of /version has no gitVersion")
	}
	return info, nil
}

// Services returns all Services in Vault's namespace.
func (t *Target) Services(ctx context.Context) ([]corev1.Service, error) {
	list, err := t.Client.CoreV1().Services(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing Services in namespace %s: %w", t.Namespace, err)
	}
	return list.Items, nil
}
