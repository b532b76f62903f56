package vaulttest

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

//go:embed postgres.yaml
var postgresManifest string

const postgresService = "vaulttest-postgres"

// startPostgreSQL runs a database until t ends, and returns the tenant module's variable for it.
func (v *Vault) startPostgreSQL(ctx context.Context, t T, namespace, password string) (map[string]any, error) {
	if v.kind != nil {
		if err := v.env.LoadPostgreSQL(ctx); err != nil {
			return nil, err
		}
	}
	host := postgresService + "." + namespace + ".svc"
	ca, err := issuer.NewCA(postgresService, 48*time.Hour)
	if err != nil {
		return nil, err
	}
	pair, issueErr := ca.Server(postgresService, []string{host}, 24*time.Hour)
	vaultPod, podErr := v.Target.Template(ctx)
	policies, err := v.Target.Client.NetworkingV1().NetworkPolicies(v.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err := errors.Join(issueErr, podErr, err); err != nil {
		return nil, err
	}
	values := map[string]any{
		"IMAGE": kube.InRegistry(v.run.Registry, images.PostgresRef), "CERT": string(pair.Cert), "KEY": string(pair.Key),
		"PASSWORD": password, "NAMESPACE": namespace, "VAULT_NAMESPACE": v.Target.Namespace, "POLICY": host,
	}
	// If ours were Vault's only egress policy, it would block all other traffic.
	manifest, _, _ := strings.Cut(postgresManifest, "# Only if Vault's egress is restricted:")
	for _, policy := range policies.Items {
		if kube.SelectorMatches(&policy.Spec.PodSelector, vaultPod.Labels) && slices.Contains(policy.Spec.PolicyTypes, networkingv1.PolicyTypeEgress) {
			manifest, values["VAULT_PODS"] = postgresManifest, policy.Spec.PodSelector
		}
	}
	manifest = os.Expand(manifest, func(name string) string {
		quoted, _ := json.Marshal(values[name])
		return string(quoted)
	})
	variable := map[string]any{"host": host, "ca": string(pair.CA), "name": "app", "username": "vault", "member_of": "app", "ttl": 60}
	return variable, v.apply(ctx, t, manifestSet{namespace, manifest})
}
