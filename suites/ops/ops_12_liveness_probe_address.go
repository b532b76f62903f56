package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var probeMissesVault = conformance.Cause{
	ID: "probe-cannot-connect", Risk: conformance.RiskOutage, Blocks: conformance.BlocksRestarts,
	Problem: "A probe cannot connect to Vault",
	Fix:     "Give the probe the port and the scheme of a listener that it can reach.",
}

// probeAddresses evaluates where the probes of Vault's container connect. hidden explains why it could not for one.
func probeAddresses(ctx context.Context, r *conformance.Case, vault corev1.Container) (failure, hidden error) {
	const killed = "the kubelet restarts Vault in a loop"
	var start *nextstart.Start
	var failures []error
	for _, p := range []struct {
		field, effect string
		*corev1.Probe
	}{{"livenessProbe", killed, vault.LivenessProbe}, {"startupProbe", killed, vault.StartupProbe}, {"readinessProbe", "no pod becomes Ready", vault.ReadinessProbe}} {
		to, connects := destinationOf(p.Probe, vault)
		if !connects {
			continue
		}
		cause, port := probeMissesVault.Of(to.port.String()), podspec.Port(to.port, vault)
		if port == 0 {
			p.effect = "no pod becomes Ready"
			if p.field == "livenessProbe" { // the kubelet discards the result of a probe that it cannot run
				p.effect, cause.Risk = "the kubelet never runs it", conformance.RiskSafeguard
			}
			failures = append(failures, cause.With(p.field+".port").Errorf("", "the %s uses the port %q, which container %s does not declare, so %s", p.field, to.port.StrVal, vault.Name, p.effect))
			continue
		}
		if start == nil {
			start = conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
		}
		ports := nextstart.PortsOf(start, r.Traits.Mesh != "")
		problem := ""
		switch l, found := ports.Listener(port, to.local || r.Traits.Mesh != ""); {
		case found:
			// The kubelet connects from the node, which the PROXY protocol may authorize.
			client := nextstart.Client{TLS: to.scheme == "https", Local: true, Anonymous: !to.local}
			if err := start.Rejects(nextstart.Cluster{}, r.Traits, l, client); err != nil && to.scheme != "" {
				problem = "fails: " + err.Error()
			}
		case ports.Use(port) == nextstart.UnknownPort:
			hidden = ports.Hidden
		case ports.Use(port) == nextstart.UndeclaredPort:
			r.WarnOf(conformance.Cause{Fix: probeMissesVault.Fix},
				"the %s connects to port %d, which no sidecar declares, and Vault listens on %s: unless a sidecar listens there, %s", p.field, port, ports.Addresses(), p.effect)
		case ports.Use(port) == nextstart.ClosedPort, ports.Use(port) == nextstart.ClusterPort: // Vault opens the cluster port only after unsealing
			problem = fmt.Sprintf("connects to port %d, but Vault listens on %s", port, ports.Addresses())
			if !to.local {
				problem = fmt.Sprintf("connects to port %d of the pod's IP address, but Vault listens on %s", port, ports.Addresses())
			}
		}
		if problem != "" {
			failures = append(failures, cause.With(p.field).Errorf("", "the %s %s, so %s", p.field, problem, p.effect))
		}
	}
	return errors.Join(failures...), hidden
}

// probeDestination is where a probe connects.
type probeDestination struct {
	port intstr.IntOrString
	// scheme is empty if the probe only opens a connection.
	scheme string
	// local means that the probe runs in the container, instead of in the kubelet.
	local bool
}

var addressFlag = regexp.MustCompile(`-address[= ]["']?([^\s"']+)`)

// destinationOf returns false unless the probe is known to connect to its own pod.
func destinationOf(p *corev1.Probe, c corev1.Container) (probeDestination, bool) {
	switch {
	case p == nil:
	case p.HTTPGet != nil:
		return probeDestination{port: p.HTTPGet.Port, scheme: strings.ToLower(cmp.Or(string(p.HTTPGet.Scheme), "http"))}, p.HTTPGet.Host == ""
	case p.TCPSocket != nil:
		return probeDestination{port: p.TCPSocket.Port}, p.TCPSocket.Host == ""
	case p.Exec != nil && plainStatus(p.Exec.Command):
		command, address := strings.Join(p.Exec.Command, " "), ""
		if !strings.Contains(command, "_ADDR") {
			address = cmp.Or(podspec.LiteralVariable(c, "BAO_ADDR"), podspec.LiteralVariable(c, "VAULT_ADDR"))
		}
		if flag := addressFlag.FindStringSubmatch(command); flag != nil {
			address = flag[1]
		}
		if u, err := url.Parse(address); err == nil && vaulthcl.IsLoopback(u.Hostname()) && u.Port() != "" {
			return probeDestination{port: intstr.Parse(u.Port()), scheme: u.Scheme, local: true}, true
		}
	}
	return probeDestination{}, false
}
