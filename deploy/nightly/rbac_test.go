package nightly

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/vaultproof/vaultproof/deploy/internal/apicalls"
)

const root = "../.."

// sourceOfRun are the packages whose code talks to the API server in a run of the
// profile cluster, relative to this directory.
var sourceOfRun = []string{
	"pkg/conformance", "suites/internal/run", "pkg/fault", "pkg/kube", "pkg/probe", "pkg/target",
	"pkg/trial", "suites/routing", "suites/resilience", "suites/rehearsal", "suites/internal/inspect/standby",
}

type call = apicalls.Call

// elsewhere lists the calls in the code that this runner does not need, with the reason.
var elsewhere = map[call]string{
	"create namespaces":                                    "the manifest has the namespace",
	"delete namespaces":                                    "a run of this profile makes none",
	"patch namespaces":                                     "only the command deploy removes the mark of a test namespace",
	"create serviceaccounts":                               "the manifest has the account",
	"create secrets":                                       "only to copy a pull secret, which the runner's namespace needs for the runner's own image anyway",
	"delete serviceaccounts":                               "only after --test-logins, which the runner does not pass",
	"list batch jobs":                                      "only before the namespace of an upgrade rehearsal is deleted, which the runner does not do",
	"delete persistentvolumeclaims":                        "no volume is replaced in this profile (REH-02)",
	"get persistentvolumes":                                "likewise",
	"get apps deployments":                                 "only for a Vault that runs as a Deployment, which the stack does not",
	"list apps deployments":                                "only to search for such a Vault or for an unsealer, and the stack has its sidecar",
	"list batch cronjobs":                                  "only to search for an unsealer",
	"get pods/proxy":                                       "only for a Vault that leaves TLS to a service mesh, which that of this runner does not",
	"get coordination.k8s.io leases":                       "only where nodes are turned off, which takes the machine of a kind cluster",
	"create authorization.k8s.io selfsubjectaccessreviews": "granted to all users (system:basic-user)",
}

// unseen lists the grants whose calls the parser cannot find, with their callers.
var unseen = map[call]string{
	"watch pods":                                                        "the informer of probe.Watch",
	"watch discovery.k8s.io endpointslices":                             "likewise",
	"get pods/exec":                                                     "kube.Command, by WebSocket",
	"get pods/portforward":                                              "port-forwarding by WebSocket",
	"get pods *":                                                        "the drain library, whatever namespace a pod of the node is in",
	"create pods/eviction *":                                            "likewise",
	"get apps daemonsets *":                                             "likewise",
	"list storage.k8s.io storageclasses *":                              "the restart precondition OPS-26",
	"get apps controllerrevisions":                                      "the comparison of a pod with its template",
	"list networking.k8s.io networkpolicies":                            "the findings of lint that block a restart",
	"get persistentvolumes *":                                           "the search for data that is local to a node",
	"list apps controllerrevisions":                                     "the search for stored keys",
	"list resourcequotas":                                               "the restart precondition OPS-25",
	"list cilium.io ciliumclusterwidenetworkpolicies *":                 "the restart precondition ISO-06",
	"list cilium.io ciliumnetworkpolicies *":                            "likewise",
	"list crd.projectcalico.org globalnetworkpolicies *":                "likewise",
	"list crd.projectcalico.org networkpolicies *":                      "likewise",
	"list policy.networking.k8s.io adminnetworkpolicies *":              "likewise",
	"list admissionregistration.k8s.io mutatingwebhookconfigurations *": "the discovery of clients",
	"list external-secrets.io clustersecretstores *":                    "likewise",
	"list external-secrets.io externalsecrets *":                        "likewise",
	"list external-secrets.io secretstores *":                           "likewise",
	"list secrets.hashicorp.com vaultauthglobals *":                     "likewise",
	"list secrets.hashicorp.com vaultauths *":                           "likewise",
	"list secrets.hashicorp.com vaultconnections *":                     "likewise",
	"list secrets.hashicorp.com vaultdynamicsecrets *":                  "likewise",
	"list secrets.hashicorp.com vaultpkisecrets *":                      "likewise",
	"list secrets.hashicorp.com vaultstaticsecrets *":                   "likewise",
}

// grants returns what the manifest's roles allow. A trailing * means across namespaces.
func grants(all objects) map[call]bool {
	granted := map[call]bool{}
	add := func(rules []rbacv1.PolicyRule, mark string) {
		for _, rule := range rules {
			for _, group := range rule.APIGroups {
				for _, resource := range rule.Resources {
					for _, verb := range rule.Verbs {
						granted[apicalls.To(verb, group, resource)+call(mark)] = true
					}
				}
			}
		}
	}
	for _, object := range all {
		switch role := object.(type) {
		case *rbacv1.ClusterRole:
			add(role.Rules, " *")
		case *rbacv1.Role:
			add(role.Rules, "")
		}
	}
	return granted
}

// clusterScoped lists the resources without a namespace, whose calls count as across namespaces.
var clusterScoped = []string{"nodes", "namespaces", "authorization.k8s.io subjectaccessreviews"}

func scoped(c call) call {
	verb, resource, _ := strings.Cut(string(c), " ")
	if slices.Contains(clusterScoped, resource) && (verb != "get" || resource == "nodes") {
		return c + " *"
	}
	return c
}

// checkedPermissions returns the permissions that a run checks at startup: the literals in pkg/target/access.go.
func checkedPermissions(t *testing.T) []call {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, "pkg/target/access.go"), nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var all []call
	ast.Inspect(file, func(n ast.Node) bool {
		literal, is := n.(*ast.CompositeLit)
		if !is {
			return true
		}
		fields := map[string]string{}
		for _, e := range literal.Elts {
			pair, is := e.(*ast.KeyValueExpr)
			if !is {
				return true
			}
			fields[fmt.Sprint(pair.Key)] = "set"
			if value, is := pair.Value.(*ast.BasicLit); is {
				fields[fmt.Sprint(pair.Key)] = strings.Trim(value.Value, `"`)
			}
		}
		if fields["Verb"] == "" || fields["Verb"] == "set" {
			return true
		}
		resource := fields["Resource"]
		if fields["Subresource"] != "" {
			resource += "/" + fields["Subresource"]
		}
		c := apicalls.To(fields["Verb"], fields["Group"], resource)
		if fields["Namespace"] == "" {
			c += " *"
		}
		all = append(all, c)
		return true
	})
	return all
}

// gaps compares what is granted with what is called.
func gaps(granted map[call]bool, called map[call]string, atStartup []call) (missing, needless []string) {
	wanted := map[call]bool{}
	for c, where := range called {
		if _, without := elsewhere[c]; without {
			continue
		}
		wanted[scoped(c)] = true
		if !granted[scoped(c)] {
			missing = append(missing, fmt.Sprintf("%s, for %s", c, where))
		}
	}
	for _, c := range atStartup {
		wanted[c] = true
		if !granted[c] {
			missing = append(missing, string(c)+", which a run asks for before it begins")
		}
	}
	for c := range granted {
		if _, known := unseen[c]; !wanted[c] && !known {
			needless = append(needless, string(c))
		}
	}
	slices.Sort(missing)
	slices.Sort(needless)
	return missing, needless
}

// The manifest grants exactly the permissions that a run uses.
func TestPermissionsMatchTheCode(t *testing.T) {
	granted, called, atStartup := grants(rendered(t, "base")), apicalls.Under(t, root, sourceOfRun...), checkedPermissions(t)
	if len(called) < 20 || len(atStartup) < 10 {
		t.Fatalf("only %d calls and %d permissions were found in the code: is it read as it should be?", len(called), len(atStartup))
	}
	missing, needless := gaps(granted, called, atStartup)
	for _, m := range missing {
		t.Errorf("base/rbac.yaml does not grant: %s; if no check of its profile needs it, add it to elsewhere", m)
	}
	for _, n := range needless {
		t.Errorf("base/rbac.yaml grants what nothing needs: %s", n)
	}
	for c := range maps.Keys(elsewhere) {
		if granted[c] || granted[scoped(c)] && scoped(c) != c {
			t.Errorf("%s is granted, though: %s", c, elsewhere[c])
		}
	}
}

func TestGapsAreDetected(t *testing.T) {
	source := `package p
func f() {
	pods := client.CoreV1().Pods("")
	pods.List(ctx, o)
	env.Client.PolicyV1().Evictions(ns).Evict(ctx, e)
	if _, err := c.AppsV1().StatefulSets(ns).Get(ctx, "vault", o); err != nil {}
	c.CoreV1().RESTClient().Post().Resource("pods").SubResource("exec")
	journal.Get(ctx)
	kube.DeleteMarked(ctx, c.BatchV1().Jobs(ns), name, marks)
	kube.DeleteNamespace(ctx, c, ns)
}
var _ = madeOf(v1alpha1.KindTimeChaos)`
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	called := apicalls.In(files, file)
	want := []call{"create chaos-mesh.org timechaos", "create pods/eviction", "create pods/exec", "delete batch jobs",
		"delete chaos-mesh.org timechaos", "delete namespaces", "get apps statefulsets", "get batch jobs",
		"get chaos-mesh.org timechaos", "list chaos-mesh.org timechaos *", "list pods *", "patch chaos-mesh.org timechaos",
		"update chaos-mesh.org timechaos"}
	if got := slices.Sorted(maps.Keys(called)); !slices.Equal(got, want) {
		t.Fatalf("calls %q, want %q", got, want)
	}
	maps.DeleteFunc(called, func(c call, _ string) bool {
		return strings.Contains(string(c), "timechaos") || strings.Contains(string(c), "jobs")
	})
	granted := map[call]bool{"list pods": true, "get apps statefulsets": true, "create pods/exec": true, "delete nodes *": true, "create pods/eviction": true}
	missing, needless := gaps(granted, called, []call{"get pods/log"})
	if len(missing) != 2 || !strings.HasPrefix(missing[1], "list pods *, for p.go:4") || !strings.HasPrefix(missing[0], "get pods/log") {
		t.Errorf("missing %q, want listing pods everywhere, and their logs", missing)
	}
	if !slices.Equal(needless, []string{"delete nodes *", "list pods"}) {
		t.Errorf("needless %q", needless)
	}
}

func TestTheGateOverlayBindsAUser(t *testing.T) {
	gate := rendered(t, "overlays/gate")
	for name := range rendered(t, "base") {
		var subjects []rbacv1.Subject
		switch o := gate[name].(type) {
		case *rbacv1.RoleBinding:
			subjects = o.Subjects
		case *rbacv1.ClusterRoleBinding:
			subjects = o.Subjects
		default:
			kind, _, _ := strings.Cut(name, "/")
			job := slices.Contains([]string{"CronJob", "PersistentVolumeClaim", "ConfigMap"}, kind)
			if job != (o == nil) {
				t.Errorf("%s: omitted: %t, want %t", name, o == nil, job)
			}
			continue
		}
		if !slices.ContainsFunc(subjects, func(s rbacv1.Subject) bool { return s.Kind == rbacv1.UserKind }) {
			t.Errorf("%s does not bind the user: %v", name, subjects)
		}
	}
}
