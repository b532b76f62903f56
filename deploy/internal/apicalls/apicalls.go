// Package apicalls finds the Kubernetes API calls in Go sources, so that tests can compare them with RBAC manifests.
package apicalls

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// groups are the API groups of the typed client by the name of their accessor.
var groups = map[string]string{
	"CoreV1": "", "AppsV1": "apps", "BatchV1": "batch", "PolicyV1": "policy", "NetworkingV1": "networking.k8s.io",
	"DiscoveryV1": "discovery.k8s.io", "RbacV1": "rbac.authorization.k8s.io", "CoordinationV1": "coordination.k8s.io",
	"AuthorizationV1": "authorization.k8s.io", "AuthenticationV1": "authentication.k8s.io", "StorageV1": "storage.k8s.io",
}

// verbs maps typed client methods to RBAC verbs. A subresource follows the slash.
var verbs = map[string]string{
	"Get": "get", "List": "list", "Watch": "watch", "Create": "create", "Update": "update", "Patch": "patch", "Delete": "delete",
	"DeleteCollection": "deletecollection", "GetLogs": "get/log", "ProxyGet": "get/proxy", "CreateToken": "create/token", "Evict": "create/eviction", "EvictV1": "create/eviction",
}

// deletions maps the functions of package kube that delete through the client in their second argument to the verbs that
// they require.
var deletions = map[string][]string{"DeleteOwned": {"delete"}, "DeleteMarked": {"get", "delete"}}

// Call is a request in RBAC terms, such as "get apps statefulsets". A trailing * means across namespaces.
type Call string

// To returns the call with a verb on a resource.
func To(verb, group, resource string) Call {
	if verb, sub, is := strings.Cut(verb, "/"); is {
		return To(verb, group, resource+"/"+sub)
	}
	return Call(strings.Join(strings.Fields(verb+" "+group+" "+resource), " "))
}

// handle is a typed client, narrowed to a group or resource.
type handle struct {
	group, resource string
	everywhere      bool // of all namespaces
}

// reader collects the calls of one function.
type reader struct {
	known map[string]handle // by the name of the variable
	found map[Call]string   // where
	files *token.FileSet
}

// handleOf follows an expression such as client.CoreV1().Pods(namespace).
func (r *reader) handleOf(e ast.Expr) (handle, bool) {
	switch e := e.(type) {
	case *ast.Ident:
		h, ok := r.known[e.Name]
		return h, ok
	case *ast.CallExpr:
		method, is := e.Fun.(*ast.SelectorExpr)
		if !is {
			return handle{}, false
		}
		if group, is := groups[method.Sel.Name]; is && len(e.Args) == 0 {
			return handle{group: group}, true
		}
		h, ok := r.handleOf(method.X)
		if !ok || h.resource != "" || len(e.Args) > 1 || method.Sel.Name == "RESTClient" {
			return handle{}, false
		}
		h.resource = strings.ToLower(method.Sel.Name)
		if len(e.Args) == 1 {
			literal, is := e.Args[0].(*ast.BasicLit)
			h.everywhere = is && literal.Value == `""`
		}
		return h, true
	}
	return handle{}, false
}

func (r *reader) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, right := range n.Rhs {
			name, is := n.Lhs[min(i, len(n.Lhs)-1)].(*ast.Ident)
			if h, ok := r.handleOf(right); ok && is && len(n.Lhs) == len(n.Rhs) {
				r.known[name.Name] = h
			}
		}
	case *ast.CallExpr:
		r.visitDeletion(n)
		method, is := n.Fun.(*ast.SelectorExpr)
		if !is {
			return true
		}
		if method.Sel.Name == "SubResource" && len(n.Args) == 1 { // a request put together by hand
			if name, is := n.Args[0].(*ast.BasicLit); is {
				r.note("create", handle{resource: "pods/" + strings.Trim(name.Value, `"`)}, n)
			}
			return true
		}
		if verb, is := verbs[method.Sel.Name]; is {
			if h, ok := r.handleOf(method.X); ok && h.resource != "" {
				r.note(verb, h, n)
			}
		}
	}
	return true
}

func (r *reader) visitDeletion(call *ast.CallExpr) {
	function := strings.TrimPrefix(types.ExprString(call.Fun), "kube.")
	if function == "DeleteNamespace" || function == "DeleteMarkedNamespace" {
		r.note("delete", handle{resource: "namespaces"}, call)
	}
	for _, verb := range deletions[function] {
		if h, ok := r.handleOf(call.Args[1]); ok {
			r.note(verb, h, call)
		}
	}
}

func (r *reader) note(verb string, h handle, n ast.Node) {
	if h.resource == "evictions" { // a client of its own, for a subresource of pods
		h.group, h.resource = "", "pods"
	}
	c := To(verb, h.group, h.resource)
	if h.everywhere {
		c += " *"
	}
	r.found[c] = r.files.Position(n.Pos()).String()
}

// unchecked matches the packages that a run can do without if it lacks their permissions, or that only wider profiles use.
var unchecked = regexp.MustCompile(`pkg/(target/(ingress|places|internal/dialguard)|fault/watchdog)$`)

// Files returns the Go files other than tests at the given paths below root, except those of unchecked packages.
func Files(t testing.TB, root string, paths ...string) (all []string) {
	t.Helper()
	for _, start := range paths {
		err := filepath.WalkDir(filepath.Join(root, start), func(path string, entry fs.DirEntry, err error) error {
			if unchecked.MatchString(path) {
				return fs.SkipDir
			}
			if err == nil && !entry.IsDir() && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				all = append(all, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Under parses the sources at the given paths below root, and returns each API call with one source position.
func Under(t testing.TB, root string, paths ...string) map[Call]string {
	t.Helper()
	found := map[Call]string{}
	for _, path := range Files(t, root, paths...) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(found, In(files, file))
	}
	return found
}

// chaosVerbs are the verbs that package fault uses on each Chaos Mesh kind through a dynamic client. The webhook
// of Chaos Mesh requires update for a patch. fault.Recover also lists leftovers in all namespaces.
var chaosVerbs = []string{"get", "create", "update", "patch", "delete"}

// chaos notes the kinds that are named as in madeOf(v1alpha1.KindPodChaos).
func chaos(files *token.FileSet, found map[Call]string) func(ast.Node) bool {
	return func(n ast.Node) bool {
		made, is := n.(*ast.CallExpr)
		if !is || len(made.Args) != 1 {
			return true
		}
		function, isName := made.Fun.(*ast.Ident)
		kind, isKind := made.Args[0].(*ast.SelectorExpr)
		if !isName || !isKind || function.Name != "madeOf" {
			return true
		}
		resource := strings.ToLower(strings.TrimPrefix(kind.Sel.Name, "Kind"))
		where := files.Position(n.Pos()).String()
		for _, verb := range chaosVerbs {
			found[To(verb, "chaos-mesh.org", resource)] = where
		}
		found[To("list", "chaos-mesh.org", resource)+" *"] = where
		return true
	}
}

// optional are the functions whose calls require no permission. They ignore a denied request.
var optional = []string{"listCommonKinds", "provePod"}

// In returns the API calls of one file.
func In(files *token.FileSet, file *ast.File) map[Call]string {
	found := map[Call]string{}
	ast.Inspect(file, chaos(files, found))
	for _, d := range file.Decls {
		if function, is := d.(*ast.FuncDecl); is && function.Body != nil && !slices.Contains(optional, function.Name.Name) {
			r := &reader{known: map[string]handle{}, found: found, files: files}
			ast.Inspect(function.Body, r.visit)
		}
	}
	return found
}
