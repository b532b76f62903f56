package nextstart

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// This file evaluates the NetworkPolicies and the permissions that an unsealer depends on.

// runsCommands matches a script that unseals from within Vault's pods, and ownCredentials one that may not use its
// ServiceAccount for that.
var (
	runsCommands   = regexp.MustCompile(`\b(kubectl|oc)\b.*\sexec\s`)
	ownCredentials = regexp.MustCompile(`(?i)kubeconfig|\.kube\b|--token|\blogin\b`)
	// secretFlag matches how bank-vaults and KubeVault name their Secret, and otherKeyStore a mode that ignores it.
	secretFlag      = regexp.MustCompile(`(?is)^.*?k8s[-_.]secret[-_]name[=:\s]+([^\s\]]+).*`)
	otherKeyStore   = regexp.MustCompile(`(?i)(-|vaults_)mode[=:\s]+(aws|google|azure|alibaba|oci|vault|dev|file|hsm[^-]|\$)`)
	getsSecret      = regexp.MustCompile(`\b(?:kubectl|oc)\s[^\n;|&]*?get\s+secrets?[\s/]+(?:-n\s+\S+\s+)?([^-\s][^\s;|&)]*)[^\n;|&)]*`)
	secretNamespace = regexp.MustCompile(`(?i)k8s[-_]secret[-_]namespace[=:\s]+([^\s\]]+)`)
	namespaceFlag   = regexp.MustCompile(`\s(?:-n|--namespace)[=\s]*(\S+)`)
)

// jobLabel matches the labels that Kubernetes adds to the pods of a Job, which its template lacks.
var jobLabel = regexp.MustCompile(`job-name|controller-uid`)

// execObstacle reports an unsealer that uses kubectl exec without the permission for it.
func (all *Unsealers) execObstacle(ctx context.Context, r *Report, u *Unsealer, c corev1.Container) *obstacle {
	exec := authorizationv1.ResourceAttributes{Namespace: all.start.Namespace, Resource: "pods", Subresource: "exec", Name: all.start.pods()[0].Name}
	// Over WebSocket, older API servers require only get.
	return all.denied(ctx, r, u, c, obstacle{unsealerDenied, "it uses kubectl exec", true}, exec, "create", "get")
}

// secretObstacles reports the Secrets that an unsealer gets from the API server without the permission for it.
func (all *Unsealers) secretObstacles(ctx context.Context, r *Report, u *Unsealer) (found []obstacle) {
	for _, c := range u.containers {
		env := environmentOf(&u.pod, c, corev1.Pod{Namespace: u.pod.Namespace})
		text := withoutQuotes.Replace(VariableReference.ReplaceAllStringFunc(u.script(c), strings.NewReplacer("(", "{", ")", "}").Replace) + "\n" + fmt.Sprint(env))
		// Only bank-vaults is known to fail without the Secret.
		m, in, certain := secretFlag.FindStringSubmatch(text), secretNamespace, strings.Contains(c.Image, "bank-vaults")
		if m == nil || otherKeyStore.MatchString(text) {
			m, in, certain = getsSecret.FindStringSubmatch(text), namespaceFlag, false
		}
		if m == nil {
			continue
		}
		object := cmp.Or(append(in.FindStringSubmatch(m[0]), "", "")[1], u.pod.Namespace) + "/" + m[1]
		object = strings.Join(scriptVariables(text, env).expand(object, maxNesting), anyText)
		get := authorizationv1.ResourceAttributes{Resource: "secrets", Namespace: path.Dir(object), Name: path.Base(object)}
		reads := obstacle{keysDenied.Of(get.Name), "it gets Secret " + object + " from the API server", certain}
		if o := all.denied(ctx, r, u, c, reads, get, "get"); o != nil {
			found = append(found, *o)
		}
	}
	return found
}

// denied completes an obstacle if a container of an unsealer has none of some verbs for a resource. Otherwise it returns nil.
func (all *Unsealers) denied(ctx context.Context, r *Report, u *Unsealer, c corev1.Container, o obstacle,
	resource authorizationv1.ResourceAttributes, verbs ...string) *obstacle {
	if ownCredentials.MatchString(u.script(c)+fmt.Sprint(c.Env, c.VolumeMounts)) || strings.Contains(o.text, anyText) {
		return nil
	}
	account := cmp.Or(u.pod.Spec.ServiceAccountName, "default")
	for _, resource.Verb = range verbs {
		review, err := kube.ReviewAccess(ctx, all.target.Client, u.pod.Namespace, account, resource)
		if err != nil {
			r.optional("the permissions of the unsealer", "create subjectaccessreviews", err)
		}
		if err != nil || review.Status.Allowed || review.Status.EvaluationError != "" {
			return nil
		}
	}
	text := fmt.Sprintf("%s, but no role permits that to ServiceAccount %s/%s", o.text, u.pod.Namespace, account)
	return &obstacle{o.cause, text, o.certain && !all.target.InManifests()} // other manifests may have the role
}

// policyObstacle reports the NetworkPolicies that block an unsealer, whatever the addresses of the pods are.
func (all *Unsealers) policyObstacle(ctx context.Context, r *Report, u *Unsealer, port int) *obstacle {
	const what = "the NetworkPolicies of the unsealer"
	s := all.start
	from, fromErr := all.networkPod(ctx, u.pod.Namespace, u.Template.Labels)
	to, err := all.networkPod(ctx, s.Namespace, s.pods()[0].Labels)
	if err = cmp.Or(fromErr, err); err != nil {
		r.optional(what, "list networkpolicies", err)
		return nil
	}
	if u.pod.Spec.HostNetwork || s.Spec.HostNetwork || port == 0 {
		return nil
	}
	to.Ports = s.Vault().Ports
	dns := blocksDNS(from, u.pod.Spec) // before widen changes the peers
	widen(from.Policies, to)
	widen(to.Policies, from)
	egress, ingress, err := kube.BlockingPolicies(from, to, int32(port))
	var text string
	certain := !jobLabel.MatchString(fmt.Sprint(from.Policies, to.Policies))
	switch {
	case err != nil: // the API server rejects an invalid selector
		return nil
	case len(ingress) > 0:
		text = fmt.Sprintf("NetworkPolicy %s/%s does not admit its pods to port %d of the Vault pods", s.Namespace, ingress[0], port)
	case len(egress) > 0:
		text = fmt.Sprintf("NetworkPolicy %s/%s does not let its pods connect to port %d of the Vault pods", from.Namespace, egress[0], port)
	case dns != "":
		text = fmt.Sprintf("NetworkPolicy %s/%s does not let its pods use DNS (UDP port %d in namespace %s)",
			from.Namespace, dns, dnsPort, metav1.NamespaceSystem)
		// A mesh's proxy or an additional name server may resolve the names.
		otherServer := u.pod.Spec.DNSConfig != nil && len(u.pod.Spec.DNSConfig.Nameservers) > 0
		certain = certain && all.traits.Mesh == "" && !otherServer
	default:
		return nil
	}
	for _, namespace := range slices.Compact([]string{from.Namespace, to.Namespace}) {
		foreign, err := kube.ForeignNetworkPolicy(ctx, all.target.Client, namespace)
		if err != nil {
			r.optional(what, "list the policies of the network plugin", err)
		}
		if err != nil || foreign != "" || len(List[struct{}](ctx, all.target.Client, "projectcalico.org", "", "networkpolicies")) > 0 {
			return nil // those may allow it
		}
	}
	return &obstacle{unsealerBlocked, text, certain}
}

// networkPod reads the policies of a namespace. The result has no NamespaceLabels if they are unknown.
func (all *Unsealers) networkPod(ctx context.Context, namespace string, own labels.Set) (kube.NetworkPod, error) {
	list, err := all.target.Client.NetworkingV1().NetworkPolicies(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return kube.NetworkPod{}, err
	}
	pod := kube.NetworkPod{Namespace: namespace, Labels: own, Policies: list.Items}
	pod.NamespaceLabels, _ = all.target.NamespaceLabels(ctx, namespace)
	return pod, nil
}

// widen replaces what cannot be evaluated for a peer by what allows it: an ipBlock, which may be the pod network, and the
// labels of a namespace that are unknown.
func widen(policies []networkingv1.NetworkPolicy, other kube.NetworkPod) {
	for _, p := range policies {
		for _, rule := range slices.Concat(kube.NetworkRules(p, networkingv1.PolicyTypeIngress), kube.NetworkRules(p, networkingv1.PolicyTypeEgress)) {
			for i, peer := range rule.Peers {
				if peer.IPBlock != nil {
					rule.Peers[i] = networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{}}
				} else if peer.NamespaceSelector != nil {
					if selected, known := kube.SelectsNamespace(peer.NamespaceSelector, other.Namespace, other.NamespaceLabels); selected || !known {
						rule.Peers[i].NamespaceSelector = &metav1.LabelSelector{}
					}
				}
			}
		}
	}
}

// blocksDNS returns a policy that restricts a pod's egress if no rule allows DNS.
func blocksDNS(pod kube.NetworkPod, spec corev1.PodSpec) (policy string) {
	var rules []kube.NetworkRule
	for _, p := range pod.Policies {
		if kube.SelectorMatches(&p.Spec.PodSelector, pod.Labels) && kube.PolicyRestricts(p, networkingv1.PolicyTypeEgress) {
			policy, rules = p.Name, append(rules, kube.NetworkRules(p, networkingv1.PolicyTypeEgress)...)
		}
	}
	if MayResolveNames(rules, pod.Namespace, spec) {
		return ""
	}
	return policy
}
