// Package policies holds the policies that the sidecar writes, one HCL
// file each. An operator can replace them by a folder of the same file names.
// Not intended for use outside vaultproof.
package policies

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

//go:embed admin.hcl provisioner.hcl handover.hcl snapshot.hcl
var embedded embed.FS

// Policies of the tokens that the sidecar keeps in the key store.
const (
	Provisioner = "provisioner"
	Handover    = "handover"
	Snapshot    = "snapshot" // its token exists only if snapshots are enabled
)

// Names of the policies, in the order they are written.
var Names = []string{"admin", Provisioner, Handover, Snapshot}

// MigratedPrefix precedes the names of these policies and of their token roles in a migrated Vault, which may use
// the plain names for its own. It is not "vaultproof-", because the provisioner can write those.
const MigratedPrefix = "vaultproof."

// PrefixOf returns the prefix of the names in a Vault, given the policies of the token that was issued for name.
func PrefixOf(tokenPolicies []string, name string) string {
	if slices.Contains(tokenPolicies, MigratedPrefix+name) {
		return MigratedPrefix
	}
	return ""
}

// reference matches the path of one of the policies or token roles.
var reference = regexp.MustCompile(`("(?:sys/policies/acl|auth/token/roles|auth/token/create)/)(` +
	strings.Join(Names, "|") + `)"`)

// WithPrefix returns a policy for a Vault in which the names have a prefix.
func WithPrefix(policy, prefix string) string {
	return reference.ReplaceAllString(policy, `${1}`+prefix+`${2}"`)
}

// Required returns a policy without its optional rules, which are at its end. Updating a policy requires a root token,
// so a Vault that an earlier release provisioned may lack them.
func Required(policy string) string {
	required, _, _ := strings.Cut(policy, "\n# Optional:")
	return required
}

// Load reads <name>.hcl for every name from dir, or the built-in ones if dir
// is empty.
func Load(dir string) (map[string]string, error) {
	var from fs.FS = embedded
	if dir != "" {
		from = os.DirFS(dir)
	}
	out := map[string]string{}
	for _, name := range Names {
		text, err := fs.ReadFile(from, name+".hcl")
		if err != nil {
			return nil, fmt.Errorf("reading policy %s (add %s.hcl to --policy-dir %q, or omit the flag): %w", name, name, dir, err)
		}
		if len(text) == 0 {
			return nil, fmt.Errorf("policy file %s.hcl in %q is empty", name, dir)
		}
		out[name] = string(text)
	}
	return out, nil
}
