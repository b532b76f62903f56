package ops

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops11 = conformance.Check{
	ID: "OPS-11", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby,
	Title:     "each pod advertises addresses that work",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "each pod's cluster address resolves to that pod, also after a restart, and its certificate is valid for the API address that it advertises to clients",
	Source:    "hashicorp/vault-helm#491: clients were redirected to an address that no certificate covered",
	Observe:   "compares the addresses in sys/storage/raft/configuration with Services, EndpointSlices and pods; follows the configured cluster_addr and api_addr to the listeners, and accepts a cluster address that all pods share only without Raft and if it leads to the active pod; verifies api_address from sys/ha-status (or leader_address from sys/leader) against the pod's certificate",
	Duration:  6 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault pods advertise addresses that do not work",
		Impact:  "Standbys cannot forward requests, and new pods cannot join the cluster.",
		Fix: "Raft keeps the cluster address with which a pod joined, and clients reject an API address that the " +
			"certificate lacks. Set VAULT_API_ADDR and VAULT_CLUSTER_ADDR to the pod's DNS name in the headless " +
			"Service, and add that name to the certificate. If the stored address no longer reaches a pod, remove " +
			"its peer and join it again, one pod at a time.",
		Example: `env:
  - {name: VAULT_API_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200"}
  - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"}
`,
	},
}

const onlyClusterAddress = "each pod advertises a cluster address that works"

var _ = conformance.Assert(ops11, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("resolving the addresses of the Raft servers")
	names := conformance.Observe(dnsOf(ctx, r.Target))
	var peers []target.RaftServer
	if r.Traits.Raft() || r.Traits.HAStorage == "raft" {
		var err error
		peers, err = r.Target.RaftServers(ctx)
		r.Unchecked("the addresses of the Raft servers", err)
	}
	named := slices.ContainsFunc(peers, func(p target.RaftServer) bool { return names.isPod(p.ID) })
	var defects []error
	for _, p := range peers {
		if named && !names.isPod(p.ID) {
			continue // dead or external; OPS-10 evaluates it
		}
		err := names.checkResolves(p.ID, p.Address)
		if errors.Is(err, errExternalHost) {
			r.Omit("Raft server %s (%v)", p.ID, err)
			continue
		}
		if err != nil {
			defects = append(defects, fmt.Errorf("Raft server %s: %w; fix VAULT_CLUSTER_ADDR for that pod", p.ID, err))
		}
	}
	g.Expect(defects).To(BeEmpty(), conformance.Because("%w", errors.Join(defects...)))
	r.By("evaluating the addresses in the configuration")
	next := restart.WithoutPods(ctx, r, conformance.Observe(nextstart.Read(ctx, r.Target)))
	if err := next.CheckPeers(next.Cluster, next.Live).RecordAll(r); err != nil {
		return err
	}
	r.By("verifying the API addresses against the certificates")
	advertised := conformance.Observe(advertisedAPIAddresses(ctx, r))
	r.Measure("addresses_total", float64(len(peers)+len(advertised)))
	if r.Target.Plaintext {
		return nil
	}
	if len(advertised) == 0 {
		r.PassesAs(onlyClusterAddress)
		r.Omit("the API addresses, because sys/ha-status names none of the pods")
	}
	routes := conformance.Observe(ingress.To(ctx, r.Target))
	for _, address := range advertised {
		leaf := conformance.Observe(chainOf(ctx, r.Target, address.id))[0]
		err := r.Intercept(ctx, func(g Gomega) { g.Expect(leaf).To(coverAddress(address, routes.Doors)) })
		if errors.Is(err, errAddress) {
			r.Note("%v", err)
			r.PassesAs(onlyClusterAddress)
			r.Omit("API addresses that are IP addresses, which the certificate does not cover")
		} else if err != nil {
			return r.Proven(err)
		}
	}
	return nil
})

var _ = conformance.Lint(ops11, conformance.Static{
	Body: restart.OfNextStart(func(_ context.Context, next restart.Next) nextstart.Report {
		return next.CheckPeers(next.Cluster, next.Live)
	}),

	Remaining: "the addresses that Raft has stored, and the certificates",
	Settings:  []string{"VAULT_CLUSTER_ADDR", "BAO_CLUSTER_ADDR", "cluster_addr", "cluster_address", "VAULT_API_ADDR", "BAO_API_ADDR", "api_addr", "listener"},
})

// place is an advertised address. id is the pod's name or its Raft node ID.
type place struct{ id, address string }

// advertisedAPIAddresses returns the addresses to which the pods redirect clients. If sys/ha-status is unavailable,
// it returns only the active pod's address.
func advertisedAPIAddresses(ctx context.Context, r *conformance.Case) ([]place, error) {
	var advertised []place
	err := walk.Read(ctx, r, func(c *api.Client) error {
		status, err := c.Sys().HAStatusWithContext(ctx)
		if err != nil {
			return fmt.Errorf("reading sys/ha-status: %w", err)
		}
		for _, n := range status.Nodes {
			advertised = append(advertised, place{n.Hostname, n.APIAddress})
		}
		return nil
	})
	if err == nil {
		pods, err := r.Target.Pods(ctx)
		if err != nil {
			return nil, err
		}
		// The certificate cannot be fetched from a node that is named after its host or is outside this StatefulSet.
		return slices.DeleteFunc(advertised, func(p place) bool { return podAt(pods, p.id) == "" }), nil
	}
	if vaultclient.HasStatus(err, http.StatusNotFound) { // before Vault 1.10
		r.NotTested("only the active pod's address was checked: this Vault does not have sys/ha-status")
	} else {
		r.Unchecked("the addresses of the standbys", err)
	}
	active, err := r.Target.Active(ctx)
	if err != nil {
		return nil, err
	}
	client, done, err := r.Target.Pod(ctx, active.Pod.Name)
	if err != nil {
		return nil, err
	}
	defer done()
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/leader from pod %s: %w", active.Pod.Name, err)
	}
	return []place{{active.Pod.Name, leader.LeaderAddress}}, nil
}

// errAddress means that clients are redirected to an IP address that the certificate does not cover. This is the
// default in the official chart, where standbys forward requests and rarely redirect.
var errAddress = errors.New("the certificate does not cover the advertised IP address")

// coverAddress verifies that the certificate covers an advertised address. If an ingress terminates TLS, clients see its
// certificate instead, which TLS-01 evaluates.
func coverAddress(p place, ingresses []ingress.Route) OmegaMatcher {
	return conformance.Matcher(func(leaf *x509.Certificate) error {
		u, err := url.Parse(p.address)
		if err != nil || u.Hostname() == "" {
			return fmt.Errorf("pod %s redirects clients to %q, which is not a valid URL: fix its VAULT_API_ADDR", p.id, p.address)
		}
		if ingress.EndTLS(ingresses, u.Hostname()) {
			return nil
		}
		err = leaf.VerifyHostname(u.Hostname())
		switch {
		case err == nil:
			return nil
		case net.ParseIP(u.Hostname()) != nil:
			return fmt.Errorf("%w: pod %s redirects clients to %s, where TLS verification fails", errAddress, p.id, p.address)
		default:
			return fmt.Errorf("pod %s redirects clients to %s, but its certificate is not valid for that name (%w): TLS verification fails for every client that follows the redirect; fix VAULT_API_ADDR or the certificate", p.id, p.address, err)
		}
	})
}
