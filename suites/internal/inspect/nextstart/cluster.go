package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// Cluster looks up the objects, other than Secrets and ConfigMaps, that a start depends on. The functions return the
// API server's errors unchanged.
type Cluster struct {
	services       func(namespace string) ([]corev1.Service, error)
	serviceAccount func(name string) error
	statefulSet    func(name string) error
	claim          func(name string) (*corev1.PersistentVolumeClaim, error)
	storageClasses func() ([]storagev1.StorageClass, error)
	quotas         func() ([]corev1.ResourceQuota, error)
	// certificates returns cert-manager's Certificates. Only manifests are queried, where an error means there are none.
	certificates func() map[string]certificateRequest
	// dryRun sends a pod through admission without creating it.
	dryRun func(corev1.Pod) error
}

// NewCluster returns the lookups for Vault's namespace. The result is not safe for concurrent use.
func NewCluster(ctx context.Context, client kubernetes.Interface, namespace string) Cluster {
	core, services := client.CoreV1(), map[string]func() ([]corev1.Service, error){}
	return Cluster{
		services: func(namespace string) ([]corev1.Service, error) {
			if services[namespace] == nil {
				services[namespace] = sync.OnceValues(func() ([]corev1.Service, error) {
					list, err := core.Services(namespace).List(ctx, metav1.ListOptions{})
					return list.Items, err
				})
			}
			return services[namespace]()
		},
		serviceAccount: func(name string) error {
			_, err := core.ServiceAccounts(namespace).Get(ctx, name, metav1.GetOptions{})
			return err
		},
		statefulSet: func(name string) error {
			_, err := client.AppsV1().StatefulSets(namespace).Get(ctx, name, metav1.GetOptions{})
			return err
		},
		claim: func(name string) (*corev1.PersistentVolumeClaim, error) {
			return core.PersistentVolumeClaims(namespace).Get(ctx, name, metav1.GetOptions{})
		},
		storageClasses: func() ([]storagev1.StorageClass, error) {
			list, err := client.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
			return list.Items, err
		},
		quotas: func() ([]corev1.ResourceQuota, error) {
			list, err := core.ResourceQuotas(namespace).List(ctx, metav1.ListOptions{})
			return list.Items, err
		},
		certificates: sync.OnceValue(func() map[string]certificateRequest { return requestedCertificates(ctx, client, namespace) }),
		dryRun: func(pod corev1.Pod) error {
			_, err := core.Pods(namespace).Create(ctx, &pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			return err
		},
	}
}

// errUnknown marks an address or a connection that the cluster's objects can neither confirm nor refute.
var errUnknown = errors.New("cannot be verified")

var errNoClusterDNS = errors.New("the pods do not resolve the names of Services")

// destination is where an address leads.
type destination struct {
	// pods are Vault's pods behind the address, and port is the port in them.
	pods []string
	port int
	// active means that the address follows the active pod, and unready that it also leads to pods that are not Ready.
	active, unready bool
}

// resolve follows an address as the cluster's DNS and Services would for a Vault pod.
func (s *Start) resolve(c Cluster, live *Running, host string, port int) (destination, error) {
	service, podName, err := s.serviceOf(c, live, host)
	if err != nil {
		return destination{}, err
	}
	return s.follow(service, podName, port)
}

// follow returns where a port of a Service leads. podName is empty for the Service's own name.
func (s *Start) follow(service corev1.Service, podName string, port int) (destination, error) {
	// Another Service without a selector may have endpoints that are managed by hand.
	if service.Namespace != "" && service.Namespace != s.Namespace || len(service.Spec.Selector) == 0 && service.Name != s.workload.service {
		return destination{}, fmt.Errorf("%w: it leads outside Vault's pods", errUnknown)
	}
	headless, to := service.Spec.ClusterIP == corev1.ClusterIPNone, destination{port: port, unready: service.Spec.PublishNotReadyAddresses}
	to.active = service.Spec.Selector["vault-active"] == "true" || service.Spec.Selector["openbao-active"] == "true"
	selectsAny := false
	for _, pod := range s.pods() {
		if !selects(service.Spec.Selector, pod) {
			continue
		}
		selectsAny = true
		if podName == "" || podName == pod.Name {
			to.pods = append(to.pods, pod.Name)
		}
	}
	switch {
	case podName != "" && service.Name != s.workload.service && s.isPodName(podName):
		return to, fmt.Errorf("pods have DNS names only in Service %s, the serviceName of %s", s.workload.service, s.workloadName())
	case len(to.pods) == 0 && podName != "" && !s.isPodName(podName), len(to.pods) == 0 && podName == "" && service.Name != s.workload.service:
		return to, fmt.Errorf("%w: it leads to other pods than those of %s", errUnknown, s.workloadName())
	case !selectsAny: // the same error for every name in the Service, so that it is one finding
		return to, fmt.Errorf("Service %s selects no Vault pod", service.Name)
	case len(to.pods) == 0:
		return to, fmt.Errorf("Service %s selects no pod %s", service.Name, podName)
	case headless:
		return to, nil
	case podName != "":
		return to, fmt.Errorf("%w: Service %s is not headless", errUnknown, service.Name)
	}
	for _, p := range service.Spec.Ports {
		if int(p.Port) == port {
			to.port = cmp.Or(podspec.Port(podspec.TargetOf(p), s.Vault()), port)
			return to, nil
		}
	}
	return to, fmt.Errorf("Service %s has no port %d", service.Name, port)
}

// hasHostAlias reports whether the pod resolves a name without DNS.
func (s *Start) hasHostAlias(host string) bool {
	matches := func(name string) bool { return strings.EqualFold(name, strings.TrimSuffix(host, ".")) }
	return slices.ContainsFunc(s.Spec.HostAliases, func(a corev1.HostAlias) bool { return slices.ContainsFunc(a.Hostnames, matches) })
}

// serviceOf returns the Service in a host name, and the name of the pod if the host name has one.
func (s *Start) serviceOf(c Cluster, live *Running, host string) (_ corev1.Service, pod string, _ error) {
	outside := fmt.Errorf("%w: it is not the name of a Service", errUnknown)
	if net.ParseIP(host) != nil || host == "localhost" || s.hasHostAlias(host) || s.Spec.DNSConfig != nil && len(s.Spec.DNSConfig.Searches) > 0 {
		return corev1.Service{}, "", outside
	}
	labels, namespace := strings.Split(strings.ToLower(strings.TrimSuffix(host, ".")), "."), s.Namespace
	switch svc := slices.Index(labels, "svc"); {
	case svc == 2 || svc == 3:
		labels, namespace = labels[:svc-1], labels[svc-1]
	case len(labels) == 2 && s.isPodName(labels[0]) && !s.hasService(c, labels[0]):
	case (len(labels) == 2 || len(labels) == 3) && labels[len(labels)-1] == s.Namespace:
		labels = labels[:len(labels)-1]
	case len(labels) > 1:
		return corev1.Service{}, "", outside
	}
	// The node's resolver may forward a fully qualified name to the cluster's DNS.
	if setting := s.withoutClusterDNS(); setting != "" && !strings.Contains(host, ".svc.") {
		return corev1.Service{}, "", fmt.Errorf("%w, because of %s", errNoClusterDNS, setting)
	}
	name := labels[len(labels)-1]
	if len(labels) == 2 {
		pod = labels[0]
	}
	if namespace != s.Namespace && len(live.pods) == 0 { // manifests do not describe other namespaces
		return corev1.Service{}, "", fmt.Errorf("%w: it is in namespace %s", errUnknown, namespace)
	}
	services, err := c.services(namespace)
	if err != nil {
		return corev1.Service{}, "", fmt.Errorf("%w: %w", errUnknown, requestFailed("list services in namespace "+namespace, err))
	}
	for _, service := range services {
		if service.Name == name {
			return service, pod, nil
		}
	}
	return corev1.Service{}, "", fmt.Errorf("Service %s/%s does not exist", namespace, name)
}

// withoutClusterDNS returns the setting that makes the pods use the resolver of their node, or "" if they use cluster DNS.
func (s *Start) withoutClusterDNS() string {
	switch policy := s.Spec.DNSPolicy; {
	case policy == corev1.DNSDefault:
		return "dnsPolicy Default"
	case s.Spec.HostNetwork && (policy == "" || policy == corev1.DNSClusterFirst):
		return "hostNetwork without dnsPolicy ClusterFirstWithHostNet"
	}
	return ""
}

func (s *Start) hasService(c Cluster, name string) bool {
	services, _ := c.services(s.Namespace) // the caller reports the error
	return slices.ContainsFunc(services, func(service corev1.Service) bool { return service.Name == name })
}

// isPodName reports whether a name has the form of the StatefulSet's pod names.
func (s *Start) isPodName(name string) bool {
	ordinal, has := strings.CutPrefix(name, s.workload.Name+"-")
	return has && ordinal != "" && strings.Trim(ordinal, "0123456789") == ""
}

// selects ignores the labels that Vault or a sidecar sets on a running pod, such as vault-active.
func selects(selector map[string]string, pod corev1.Pod) bool {
	for key, value := range selector {
		have, static := pod.Labels[key]
		if dynamic := strings.HasPrefix(key, "vault-") || strings.HasPrefix(key, "openbao-"); have != value && (static || !dynamic) {
			return false
		}
	}
	return len(selector) > 0
}
