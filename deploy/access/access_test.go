package access

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/internal/apicalls"
)

// object has the fields of roles and bindings.
type object struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Rules    []rbacv1.PolicyRule
	RoleRef  rbacv1.RoleRef
	Subjects []rbacv1.Subject
}

func objectsOf(t *testing.T, p Parts) (all []object) {
	t.Helper()
	for document := range strings.SplitSeq(string(p.RBAC("secrets")), "\n---\n") {
		var o object
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatal(err)
		}
		all = append(all, o)
	}
	return all
}

// granted returns what the roles allow. A call with a trailing * is allowed across namespaces.
func granted(t *testing.T, p Parts) map[apicalls.Call]bool {
	all := map[apicalls.Call]bool{}
	for _, role := range objectsOf(t, p) {
		for _, rule := range role.Rules {
			for _, group := range rule.APIGroups {
				for _, resource := range rule.Resources {
					for _, verb := range rule.Verbs {
						call := apicalls.To(verb, group, resource)
						if all[call] = true; role.Kind == "ClusterRole" && role.Metadata.Name != RehearsalRole {
							all[call+" *"] = true
						}
					}
				}
			}
		}
	}
	return all
}

// commands are the documented combinations.
var commands = map[string]Parts{
	"gate": UpgradeGate, "check": UpgradeCheck, "rehearse": UpgradeRehearse, "run": UpgradeRun, "failover": Failover,
	"rollback": Rollback,
}

// everyone are the calls that Kubernetes allows all users.
var everyone = []apicalls.Call{"create authorization.k8s.io selfsubjectaccessreviews", "create authentication.k8s.io selfsubjectreviews"}

// The end-to-end tests run with these roles. This test finds a new call without a cluster.
func TestRolesCoverTheCode(t *testing.T) {
	const upgrade = "suites/internal/upgrade"
	for name, c := range map[string]struct {
		parts   Parts
		sources []string
		// without are files and directories in sources that the command does not run.
		without []string
		// unused are calls that the command does not make, although its packages have them.
		unused []apicalls.Call
	}{
		"check":    {parts: UpgradeCheck.WithKeyStore(), sources: []string{upgrade, "pkg/target"}, without: []string{"/rollout/"}},
		"rehearse": {parts: UpgradeRehearse.WithKeyStore(), sources: []string{"suites/internal/vaultcopy", "suites/internal/vaultcopy/isolation", upgrade + "/runbook", "pkg/target", "pkg/fault/lease.go", "pkg/fault/rehearsalcopies.go"}},
		"run": {
			parts: UpgradeRun.WithKeyStore(), sources: []string{upgrade, "pkg/target", "suites/internal/measure", "pkg/probe", "pkg/kube", "suites/internal/inspect/clients"},
			without: []string{"/eviction.go", "/apiserver.go", "/routing_delay.go"},
			unused:  []apicalls.Call{"create namespaces", "patch namespaces", "delete namespaces"},
		},
		"failover": {
			parts: Failover.WithChaosMesh().WithKeyStore(),
			sources: []string{
				"pkg/conformance", "suites/internal/run", "pkg/fault", "pkg/kube", "pkg/probe", "pkg/target", "pkg/trial",
				"suites/routing", "suites/resilience", "suites/rehearsal", "suites/internal/inspect/standby", "suites/internal/inspect/nextstart",
			},
			without: []string{"/patchdenied.go", "/loginrole.go", "/rehearsalcopies.go", "/reh_02_", "/nextstart/jobs.go"},
			unused: []apicalls.Call{
				"create namespaces", "patch namespaces", "delete namespaces",
				// A denial of these leaves a part of an unsealer untested, and blocks nothing.
				"create authorization.k8s.io subjectaccessreviews", "list batch jobs", "list apps daemonsets",
			},
		},
	} {
		allowed, checked := granted(t, c.parts), 0
		for _, file := range apicalls.Files(t, "../..", c.sources...) {
			if slices.ContainsFunc(c.without, func(part string) bool { return strings.Contains(file, part) }) {
				continue
			}
			for call, where := range apicalls.Under(t, "", file) {
				if checked++; !allowed[call] && !slices.Contains(slices.Concat(c.unused, everyone), call) {
					t.Errorf("%s: the roles do not allow %q, for %s", name, call, where)
				}
			}
		}
		if checked < 15 {
			t.Errorf("%s: found only %d calls in the sources", name, checked)
		}
	}
}

// The search for clients lists custom resources, which the test above cannot see.
func TestUpgradeRunFindsTheSameClientsAsFailover(t *testing.T) {
	allowed := granted(t, UpgradeRun)
	for call := range granted(t, Failover) {
		group := strings.Fields(string(call))[1]
		findsClients := slices.Contains([]string{"admissionregistration.k8s.io", "external-secrets.io", "secrets.hashicorp.com"}, group)
		if findsClients && !allowed[call] {
			t.Errorf("the roles do not allow %q", call)
		}
	}
}

func TestRolesHaveNoWildcardsAndOneSubject(t *testing.T) {
	subject := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: Account, Namespace: Namespace}}
	for name, parts := range commands {
		parts = parts.WithChaosMesh().WithKeyStore()
		for call := range granted(t, parts) {
			if text := strings.TrimSuffix(string(call), " *"); strings.Contains(text, "*") || text == "list secrets" || call == "get secrets *" || call == "create pods/exec *" {
				t.Errorf("%s allows %q", name, call)
			}
		}
		bound := map[string]int{}
		for _, o := range objectsOf(t, parts) {
			switch o.Kind {
			case "Role", "ClusterRole":
				bound[o.Kind+" "+o.Metadata.Namespace+"/"+o.Metadata.Name]++
			case "RoleBinding", "ClusterRoleBinding":
				if bound[o.RoleRef.Kind+" "+o.Metadata.Namespace+"/"+o.RoleRef.Name]--; !slices.Equal(o.Subjects, subject) {
					t.Errorf("%s: %s has the subjects %v", name, o.Metadata.Name, o.Subjects)
				}
			}
			if o.Metadata.Namespace == "vault" {
				t.Errorf("%s: the namespace of %s %s was not replaced", name, o.Kind, o.Metadata.Name)
			}
		}
		if maps.DeleteFunc(bound, func(role string, n int) bool { return n == 0 || role == "ClusterRole /"+RehearsalRole && n == 1 }); len(bound) > 0 {
			t.Errorf("%s: these roles do not have exactly one binding: %v", name, bound)
		}
	}
}

// A pipeline that only gates an upgrade must not be able to restart Vault.
func TestTheGateCannotChangeVault(t *testing.T) {
	allowed := granted(t, UpgradeGate)
	for _, call := range []apicalls.Call{"delete pods", "patch pods", "create pods/eviction", "patch apps statefulsets", "update configmaps", "patch nodes"} {
		if allowed[call] {
			t.Errorf("the roles allow %q", call)
		}
	}
	var policy struct {
		Path map[string]struct{ Capabilities []string }
	}
	if err := hcl.Decode(&policy, UpgradeCheck.Policy()); err != nil || len(policy.Path) == 0 {
		t.Fatalf("the policy has no paths (%v)", err)
	}
	for path, rule := range policy.Path {
		if path != "sys/capabilities-self" && slices.ContainsFunc(rule.Capabilities, func(c string) bool { return c != "read" && c != "list" && c != "sudo" }) {
			t.Errorf("the policy of the check has %v on %s", rule.Capabilities, path)
		}
	}
}

func TestEveryPartHasAManifestAndAPolicy(t *testing.T) {
	for _, parts := range commands {
		for _, part := range parts {
			if one := (Parts{part}); len(one.RBAC("vault")) == 0 || one.Policy() == "" {
				t.Errorf("%s lacks its manifest or its policy", part)
			}
		}
	}
}
