package preflight

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// loadPart has the permissions of the test load, without which no fault is injected.
const loadPart = "load"

// lacks describes the missing permissions of one file in deploy/access.
func lacks(who, file string, missing []string, blocks bool) Result {
	problem := fmt.Sprintf("%s lacks permissions (%s): grant them with `vaultproof setup failover`, or deploy/access/%s",
		who, strings.Join(missing, "; "), file)
	switch {
	case len(missing) == 0:
		return Result{}
	case blocks:
		return Result{Blockers: []string{problem}}
	default:
		return Result{Notes: []string{"Checks may be inconclusive, because " + problem + "."}}
	}
}

// Roles reports every Kubernetes permission of the profile failover that the kubeconfig user lacks.
func Roles(ctx context.Context, t *target.Target) (r Result) {
	const what = "the permissions in Kubernetes"
	served, err := t.Client.Discovery().ServerGroups()
	if err != nil {
		return unverified(what, err)
	}
	for _, part := range access.Failover {
		wanted, err := rolePermissions(part, t)
		if err != nil {
			return unverified(what, err)
		}
		wanted = slices.DeleteFunc(wanted, func(p target.Permission) bool {
			return p.Group != "" && !slices.ContainsFunc(served.Groups, func(g metav1.APIGroup) bool { return g.Name == p.Group })
		})
		missing, err := t.Missing(ctx, wanted)
		if err != nil {
			return unverified(what, err)
		}
		var names []string
		blocks := false
		for _, p := range missing {
			names = append(names, p.String())
			// The run must start the prober and connect to it. A prober image needs no exec.
			blocks = blocks || part == loadPart && p.Verb == "create" && p.Resource == "pods" && p.Subresource != "exec"
		}
		r.Add(lacks("the kubeconfig user", part+".yaml", names, blocks))
	}
	return r
}

// rolePermissions returns what the roles of a part grant, in the namespaces of a target.
func rolePermissions(part string, t *target.Target) (all []target.Permission, _ error) {
	const placeholder = "vault"
	namespaces := map[string]string{placeholder: t.Namespace, access.Namespace: proberNamespace(t)}
	for document := range strings.SplitSeq(string(access.Parts{part}.RBAC(placeholder)), "\n---\n") {
		var role rbacv1.Role // a ClusterRole has no namespace, and the other kinds have no rules
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			return nil, fmt.Errorf("reading %s.yaml: %w", part, err)
		}
		for _, rule := range role.Rules {
			all = append(all, rulePermissions(rule, namespaces[role.Namespace])...)
		}
	}
	return all, nil
}

func rulePermissions(rule rbacv1.PolicyRule, namespace string) (all []target.Permission) {
	for _, group := range rule.APIGroups {
		for _, name := range rule.Resources {
			resource, subresource, _ := strings.Cut(name, "/")
			for _, verb := range rule.Verbs {
				all = append(all, target.Permission{Verb: verb, Group: group, Resource: resource, Subresource: subresource, Namespace: namespace})
			}
		}
	}
	return all
}

// Policy reports every Vault permission of the profile failover that the user's token lacks. generatesRoot means that
// the run verifies the unseal keys by generating a root token.
func Policy(ctx context.Context, t *target.Target, generatesRoot bool) (r Result) {
	err := t.WithProvisioner(ctx, func(client *api.Client) (err error) {
		r, err = policyOf(ctx, client, generatesRoot)
		return err
	})
	if err != nil && !errors.Is(err, target.ErrNoCustody) { // the plan already reports that there is no token
		return unverified("the permissions in Vault", err)
	}
	return r
}

// examplePath turns the path of a rule into one that the run uses.
var examplePath = strings.NewReplacer("+", "kubernetes", "/*", "/secret/kv", "*", "")

func policyOf(ctx context.Context, client *api.Client, generatesRoot bool) (r Result, _ error) {
	if generatesRoot {
		// Depending on its version and configuration, Vault requires no token for this.
		anonymous := client.WithRequestCallbacks(func(request *api.Request) { request.ClientToken = "" })
		_, err := anonymous.Sys().GenerateRootStatusWithContext(ctx)
		generatesRoot = vaultclient.Forbidden(err)
		if err != nil && !generatesRoot {
			return r, err
		}
	}
	for _, part := range access.Failover {
		var missing []string
		blocks := false
		for _, rule := range vaulthcl.Load(map[string]string{part: access.Parts{part}.Policy()}).Stanzas.Named("path") {
			forRoot := strings.HasPrefix(rule.Label, "sys/generate-root/")
			if forRoot && !generatesRoot {
				continue
			}
			has, err := client.Sys().CapabilitiesSelfWithContext(ctx, examplePath.Replace(rule.Label))
			if err != nil {
				return r, err
			}
			denied := slices.DeleteFunc(slices.Clone(rule.Lists["capabilities"]), func(capability string) bool {
				return slices.Contains(has, capability) || slices.Contains(has, "root")
			})
			if len(denied) > 0 {
				missing = append(missing, english.List(denied)+" on "+rule.Label)
				blocks = blocks || (forRoot || part == loadPart) && slices.Contains(denied, "update")
			}
		}
		r.Add(lacks("the Vault token", part+".hcl", missing, blocks))
	}
	return r, nil
}
