package isolation

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// These hosts are only compared with the policies, and never contacted.
const (
	metadataAddress = "169.254.169.254"
	googleKMS       = "cloudkms.googleapis.com"
)

// sealIdentity describes where a cloud seal gets its credentials.
type sealIdentity struct {
	// A setting of the stanza, a variable, a directory in the home directory, or an annotation of the ServiceAccount
	// selects credentials that need no metadata server.
	setting, directory, annotation string
	variables                      []string
	// servers are the alternative addresses of the metadata server, as a NetworkPolicy sees them.
	servers []string
}

var sealIdentities = map[string]sealIdentity{
	"gcpckms": {
		setting: "credentials", directory: "/.config", annotation: "cloud.google.com/workload-identity-provider",
		variables: []string{"GOOGLE_CREDENTIALS", "GOOGLE_APPLICATION_CREDENTIALS"},
		servers:   []string{metadataAddress + ":80", "169.254.169.252:988"},
	},
	"awskms": {
		setting: "access_key", directory: "/.aws", annotation: "eks.amazonaws.com/role-arn",
		variables: []string{"AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"},
		servers:   []string{metadataAddress + ":80", "169.254.170.23:80"},
	},
	"azurekeyvault": {
		setting: "client_secret", directory: "/.azure", annotation: "azure.workload.identity/client-id",
		variables: []string{"AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE"},
		servers:   []string{metadataAddress + ":80"},
	},
}

// inPod reports whether the pod may have the credentials. A Secret that is not in the manifests may set any variable.
func (id sealIdentity) inPod(start *nextstart.Start, seal vaulthcl.Block) bool {
	variable, script := start.Variable(id.variables...), start.Script(start.Vault())
	return seal.Has(id.setting) || variable.Name != "" || variable.Err != nil ||
		slices.ContainsFunc(id.variables, func(name string) bool { return strings.Contains(script, name) }) ||
		slices.ContainsFunc(start.Vault().VolumeMounts, func(m corev1.VolumeMount) bool { return strings.Contains(m.MountPath, id.directory) })
}

// checkKMS reports policies that block the key service of a cloud seal.
func (rules egressRules) checkKMS(kind string, start *nextstart.Start, seal vaulthcl.Block, pod labels.Set) error {
	if !slices.Contains(cloudSeals, kind) || start.Getenv("AWS_KMS_ENDPOINT") != "" || seal.Has("endpoint") {
		return nil
	}
	where, allowed := "outside the cluster", rules.allow(externalPeer, tcpPort(httpsPort))
	if address := hostAlias(start.Spec, googleKMS); kind == "gcpckms" && address != "" {
		where, allowed = "of "+address, rules.mayReach(address, httpsPort, pod)
	}
	if allowed {
		return nil
	}
	return blockedEgress.Of("kms").Errorf("", "no egress rule of the NetworkPolicies allows TCP port 443 %s, "+
		"so the %s seal cannot reach its KMS and Vault does not start", where, kind)
}

// checkSealCredentials reports policies that block the metadata server from which a cloud seal gets its credentials.
func (rules egressRules) checkSealCredentials(
	ctx context.Context, r *conformance.Case, start *nextstart.Start, seal vaulthcl.Block, pod labels.Set,
) error {
	id, known := sealIdentities[r.Traits.Seal]
	if !known || start.Spec.HostNetwork || id.inPod(start, seal) || pod["azure.workload.identity/use"] == "true" {
		return nil
	}
	// On AWS and Azure, a webhook often adds the credentials, for a ServiceAccount that another tool annotates.
	google := r.Traits.Seal == "gcpckms"
	accounts := r.Target.Client.CoreV1().ServiceAccounts(r.Target.Namespace)
	account, err := accounts.Get(ctx, cmp.Or(start.Spec.ServiceAccountName, "default"), metav1.GetOptions{})
	if err == nil && account.Annotations[id.annotation] != "" || err != nil && !google {
		return nil
	}
	custom := start.Variable("GCE_METADATA_HOST")
	if google && custom.Name != "" && !slices.Contains([]string{metadataAddress, "metadata.google.internal"}, custom.Value) {
		id.servers = []string{custom.Value}
	}
	for _, server := range id.servers {
		u := url.URL{Host: server}
		port, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
		unknown := err != nil || server == "" || strings.Contains(server, "$")
		if unknown || rules.mayReach(cmp.Or(hostAlias(start.Spec, u.Hostname()), u.Hostname()), int32(port), pod) {
			return nil
		}
	}
	blocked := fmt.Sprintf("no egress rule of the NetworkPolicies allows the metadata server (%s), so the %s seal gets no "+
		"credentials and Vault does not start", strings.Join(id.servers, " or "), r.Traits.Seal)
	if google && podspec.OfficialImage.MatchString(start.Vault().Image) {
		return blockedEgress.Of("seal-credentials").Errorf("", "%s", blocked)
	}
	r.Warn("%s, unless a webhook or the image supplies them", blocked)
	return nil
}

// mayReach reports whether a rule can allow a connection from a Vault pod to a name or an IP address.
func (rules egressRules) mayReach(host string, port int32, vault labels.Set) bool {
	address, _ := netip.ParseAddr(host) // a name has none
	matches := func(peer networkingv1.NetworkPolicyPeer) bool {
		if peer.IPBlock == nil || !address.IsValid() {
			return !address.IsLinkLocalUnicast() && otherThan(vault)(peer)
		}
		b, err := readBlock(peer.IPBlock)
		return err != nil || b.contains(address)
	}
	return vaulthcl.IsLoopback(host) || rules.allow(matches, tcpPort(port))
}

// hostAlias returns the address that a pod's hostAliases give a name, or "".
func hostAlias(spec corev1.PodSpec, name string) string {
	for _, alias := range spec.HostAliases {
		if slices.Contains(alias.Hostnames, name) {
			return alias.IP
		}
	}
	return ""
}
