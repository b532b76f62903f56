package provision

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// policies writes the policies that differ, using the root token.
func (p *Provisioner) policies(ctx context.Context, root *api.Client) error {
	for _, name := range policies.Names {
		have, err := root.Sys().GetPolicyWithContext(ctx, p.name(name))
		if err != nil {
			return fmt.Errorf("reading policy %s: %w", name, err)
		}
		if p.samePolicy(name, have) {
			continue
		}
		failpoint.Hit("before-policy-" + name)
		if err := root.Sys().PutPolicyWithContext(ctx, p.name(name), p.text(name)); err != nil {
			return fmt.Errorf("writing policy %s: %w", name, err)
		}
		failpoint.Hit("after-policy-" + name)
		p.Log.Info("policy written", "policy", p.name(name), "replaced", have != "")
	}
	return nil
}

func (p *Provisioner) samePolicy(name, have string) bool {
	return strings.TrimSpace(have) == strings.TrimSpace(p.text(name))
}

// roles writes, with the root token, the token roles that differ.
func (p *Provisioner) roles(ctx context.Context, root *api.Client) error {
	for _, k := range kinds {
		have, err := root.Logical().ReadWithContext(ctx, p.role(k))
		if err != nil {
			return fmt.Errorf("reading token role %s: %w", k.policy, err)
		}
		if p.sameRole(k, have) {
			continue
		}
		failpoint.Hit("before-role-" + k.policy)
		if _, err := root.Logical().WriteWithContext(ctx, p.role(k), p.wantRole(k)); err != nil {
			return fmt.Errorf("writing token role %s: %w", k.policy, err)
		}
		failpoint.Hit("after-role-" + k.policy)
		p.Log.Info("token role written", "role", p.name(k.policy), "replaced", have != nil)
	}
	return nil
}

// wantRole returns the desired token role. Its tokens are orphans that outlive their creator, are periodic so that
// they can be renewed indefinitely, and have only one policy.
func (p *Provisioner) wantRole(k kind) map[string]any {
	return map[string]any{
		"allowed_policies":        []string{p.name(k.policy)},
		"orphan":                  true,
		"renewable":               true,
		"token_period":            int64(p.period(k).Seconds()),
		"token_no_default_policy": true,
		"token_explicit_max_ttl":  int64(0),
		"token_num_uses":          int64(0),
		"allowed_policies_glob":   []string{},
		"path_suffix":             "",
	}
}

// sameRole reports whether Vault's role matches wantRole. Fields missing from the response count as zero.
func (p *Provisioner) sameRole(k kind, have *api.Secret) bool {
	return have != nil && vaultclient.HasValues(have.Data, p.wantRole(k))
}

// compare uses the provisioner token to detect drift that only a root token can fix, and adds it to the warnings.
func (p *Provisioner) compare(ctx context.Context, as *api.Client, noRoot string, warn *warnings) error {
	var differ []string
	for _, name := range policies.Names {
		have, err := as.Sys().GetPolicyWithContext(ctx, p.name(name))
		if err != nil && !vault.Denied(err) {
			return fmt.Errorf("reading policy %s with the provisioner token: %w", name, err)
		}
		lacksOptional := strings.TrimSpace(have) == strings.TrimSpace(policies.Required(p.text(name)))
		if err != nil || !p.samePolicy(name, have) && !lacksOptional {
			differ = append(differ, "policy "+p.name(name)+unreadable(err))
		}
	}
	for _, k := range kinds {
		have, err := as.Logical().ReadWithContext(ctx, p.role(k))
		if err != nil && !vault.Denied(err) {
			return fmt.Errorf("reading token role %s with the provisioner token: %w", k.policy, err)
		}
		if err != nil || !p.sameRole(k, have) {
			differ = append(differ, "token role "+p.name(k.policy)+unreadable(err))
		}
	}
	files, _, err := p.withoutDevice(ctx, as)
	if err != nil && !vault.Denied(err) {
		return fmt.Errorf("with the provisioner token: %w", err)
	}
	if err != nil {
		differ = append(differ, "possibly the audit devices"+unreadable(err))
	}
	for _, file := range files {
		differ = append(differ, "the missing audit device for "+file)
	}
	if len(differ) > 0 {
		warn.add("in Vault, %s differ from the sidecar's configuration, and no valid root token is available to fix them (%s): %s",
			strings.Join(differ, ", "), noRoot, p.remediation())
	}
	if p.KeepRoot {
		warn.add("--keep-root-token is set, but there is no valid root token (%s)", noRoot)
	}
	return nil
}

func unreadable(err error) string {
	if err == nil {
		return ""
	}
	return " (not readable with the provisioner token)"
}
