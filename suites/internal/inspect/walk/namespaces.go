package walk

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// maxNamespaces and maxDepth limit the child namespaces that [Namespaces] returns.
	maxNamespaces, maxDepth = 50, 3
	namespaceList           = "sys/namespaces"
	// namespaces is the name of the collection in a coverage.
	namespaces = "Vault namespaces"
)

// HasNamespaces reports whether this edition of Vault supports namespaces.
func HasNamespaces(t target.Traits) bool {
	if t.Product != target.ProductOpenBao {
		return target.IsEnterprise(t.Version)
	}
	have, err := version.ParseGeneric(t.Version)
	return err != nil || have.AtLeast(version.MajorMinor(2, 3))
}

// Namespaces returns the paths of the child namespaces, such as "team/app/", with the top level first. Its coverage
// includes the root namespace. With an error, it returns the namespaces that it could list.
func Namespaces(ctx context.Context, c *api.Client) (paths []string, coverage report.Coverage, failed error) {
	found := []string{""}
	for i := 0; i < len(found) && i <= maxNamespaces && strings.Count(found[i], "/") <= maxDepth; i++ {
		names, err := children(ctx, c.WithNamespace(found[i]))
		if err != nil && i > 0 {
			err = fmt.Errorf("namespace %s: %w", found[i], err)
		}
		for _, name := range names {
			found = append(found, found[i]+name)
		}
		paths, failed = append(paths, found[i]), errors.Join(failed, err)
	}
	return paths[1:], report.Coverage{What: namespaces, Checked: len(paths), Total: len(found)}, failed
}

// children lists the namespaces in that of the client. Each name ends with a slash.
func children(ctx context.Context, c *api.Client) ([]string, error) {
	names, err := Keys(ctx, c, namespaceList)
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, "/") + "/"
	}
	return names, InChildNamespace(err)
}

// InChildNamespace marks the error of a request in a child namespace if Vault denied it.
func InChildNamespace(err error) error {
	if vaultclient.Forbidden(err) {
		return fmt.Errorf("%w: %w", conformance.ErrChildNamespace, err)
	}
	return err
}

// RootNamespaceOnly reports the limited coverage of a check that reads something, such as "tokens", only in the root
// namespace. It does nothing if Vault has no child namespace.
func RootNamespaceOnly(ctx context.Context, r *conformance.Case, what string) {
	if !HasNamespaces(r.Traits) {
		return
	}
	names, err := conformance.Share(ctx, r, namespaces, func(ctx context.Context) (names []string, err error) {
		err = Read(ctx, r, func(c *api.Client) (err error) {
			names, err = children(ctx, c)
			return err
		})
		return names, err
	})
	if r.Unchecked("whether Vault has child namespaces", err); len(names) == 0 {
		return
	}
	const named = 5
	list := english.ListFirst(names, named)
	r.Cover(report.Coverage{What: "or more " + namespaces, Checked: 1, Total: 1 + len(names)})
	r.NotTested("%s were checked only in the root namespace, not in %s", what, list)
}

// nestedRules extend the reader's policy to the auth roles in child namespaces, and to auth mounts whose path has three
// segments. The audit policy lacks them, because such wildcards could also match secrets.
func nestedRules() string {
	var rules strings.Builder
	allow := func(path string) { fmt.Fprintf(&rules, "path %q { capabilities = [\"read\", \"list\"] }\n", path) }
	for depth := range maxDepth + 1 {
		prefix, mounts := strings.Repeat("+/", depth), []string{"auth/+/+/+/"}
		if depth > 0 {
			mounts = append(mounts, "auth/+/", "auth/+/+/")
			for _, path := range []string{namespaceList, "sys/auth", "sys/mounts", "sys/policies/acl/*"} {
				allow(prefix + path)
			}
		}
		for _, mount := range mounts {
			for _, path := range []string{"role", "role/+", "certs", "certs/+"} {
				allow(prefix + mount + path)
			}
		}
	}
	allow("auth/+/+/+/config")
	allow("auth/+/+/+/role/+/secret-id")
	return rules.String() + `path "auth/+/+/+/role/+/secret-id-accessor/lookup" { capabilities = ["update"] }` + "\n"
}
