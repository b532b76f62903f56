//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"

	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// flavor selects which behavior of a managed cluster the kind cluster imitates. Every flavor has DNS records that are
// cached for 30 seconds, default node timers, no preloaded image of ours, and the IAM roles of the Terraform module.
type flavor string

const (
	standard flavor = "standard"
	// managed adds a kube-proxy that syncs every 10 seconds, a taint on every node, and Pod Security "restricted" by default.
	managed flavor = "managed"
	// autopilot is like managed, and also refuses privileged and host-network pods.
	autopilot flavor = "autopilot"
)

var flavorName = flag.String("flavor", string(standard), "behavior of the cluster: standard, managed or autopilot")

// profile returns the profile that the cluster can certify.
func (f flavor) profile() string {
	if f == autopilot {
		return "cluster-unprivileged"
	}
	return "cluster"
}

const slowProxy = `kind: KubeProxyConfiguration
apiVersion: kubeproxy.config.k8s.io/v1alpha1
iptables:
  minSyncPeriod: 10s
`

// waitForIngress returns once the node of the clients routes to the ingress. A slow kube-proxy refuses connections to a
// new Service for up to 10 seconds after its pods are Ready.
func (p *place) waitForIngress(t *testing.T) {
	t.Helper()
	ip := p.kubectl(t, "get", "service", "traefik", "-n", traefik.Namespace, "-o", "jsonpath={.spec.clusterIP}")
	connect := func() error {
		return p.control.CommandContext(p.ctx, "timeout", "2", "bash", "-c", `: <>"/dev/tcp/$0/443"`, ip).Run()
	}
	NewWithT(t).Eventually(p.ctx, connect, "30s", "1s").Should(Succeed(), "kube-proxy does not route to the ingress")
}

// admissionFile is the path of podSecurity in the control plane node.
const admissionFile = "/etc/admission.yaml"

const podSecurity = `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: {enforce: restricted}
      exemptions:
        namespaces: [kube-system, local-path-storage]
`

const useAdmissionFile = `kind: ClusterConfiguration
apiServer:
  extraArgs:
    admission-control-config-file: ` + admissionFile + `
  extraVolumes:
    - {name: admission, hostPath: ` + admissionFile + `, mountPath: ` + admissionFile + `, readOnly: true, pathType: File}
`

// refusePrivileges is an admission policy, because a namespace can raise its own Pod Security level.
const refusePrivileges = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: autopilot}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  validations:
    - message: privileged containers and host namespaces are not allowed
      expression: >-
        !object.spec.?hostNetwork.orValue(false) && !object.spec.?hostPID.orValue(false) && !object.spec.?hostIPC.orValue(false) &&
        !(object.spec.containers + object.spec.?initContainers.orValue([])).exists(c, c.?securityContext.?privileged.orValue(false))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: autopilot}
spec:
  policyName: autopilot
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, local-path-storage]}]
`

// configure adds the settings that a cluster needs from its creation.
func (p *place) configure(t *testing.T, config *v1alpha4.Cluster) {
	t.Helper()
	if p.flavor == standard {
		return
	}
	file := filepath.Join(p.dir, "admission.yaml")
	harness.Must(t, os.WriteFile(file, []byte(podSecurity), 0o644))
	config.KubeadmConfigPatches = append(config.KubeadmConfigPatches, slowProxy, useAdmissionFile)
	config.Nodes[0].ExtraMounts = []v1alpha4.Mount{{HostPath: file, ContainerPath: admissionFile, Readonly: true}}
}

// taintControlPlane gives the only node without Vault the taint of Vault's nodes, but not their label.
func (p *place) taintControlPlane(t *testing.T) {
	t.Helper()
	stay := fmt.Sprintf(`{"spec":{"template":{"spec":{"tolerations":[{"operator":"Exists"}],"nodeSelector":{"kubernetes.io/hostname":%q}}}}}`, p.control.String())
	p.kubectl(t, "patch", "deployment", "coredns", "-n", "kube-system", "-p", stay)
	p.kubectl(t, "patch", "deployment", "local-path-provisioner", "-n", "local-path-storage", "-p", stay)
	p.kubectl(t, "taint", "node", p.control.String(), "dedicated=vault:NoSchedule")
}

// verifyFlavor applies Autopilot's policy if it is selected, and shows that the cluster refuses what its flavor should.
func (p *place) verifyFlavor(t *testing.T) {
	t.Helper()
	if p.flavor == standard {
		return
	}
	if taints := p.kubectl(t, "get", "nodes", "-o", "custom-columns=NODE:.metadata.name,TAINTS:.spec.taints[*].key"); strings.Contains(taints, "<none>") {
		t.Fatalf("the cluster is not of flavor %s: a node has no taint:\n%s", p.flavor, taints)
	}
	refusal, overrides := "violates PodSecurity", "{}"
	if p.flavor == autopilot {
		p.apply(t, refusePrivileges)
		refusal, overrides = "ValidatingAdmissionPolicy", `{"spec":{"hostNetwork":true}}`
		p.kubectl(t, "label", "namespace", "kube-public", "--overwrite", "pod-security.kubernetes.io/enforce=privileged")
		defer p.kubectl(t, "label", "namespace", "kube-public", "pod-security.kubernetes.io/enforce-")
	}
	createPod := func() string {
		out, _ := p.tryKubectl("run", "refused", "-n", "kube-public", "--image=none", "--dry-run=server", "--overrides="+overrides)
		return out
	}
	// The API server loads a new policy within seconds.
	NewWithT(t).Eventually(p.ctx, createPod, "30s", "2s").Should(ContainSubstring(refusal), "the cluster is not of flavor %s", p.flavor)
}
