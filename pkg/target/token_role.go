package target

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"
	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// clusterTag is the length of the cluster ID prefix that distinguishes a cluster from its replication peers.
const clusterTag = 8

// OwnName returns the name of a vaultproof policy or token role in the Vault behind c: name, followed by the start of
// the cluster ID. With performance replication several clusters share these objects, and a run must not change or
// delete those of a run against another cluster.
func OwnName(ctx context.Context, c *api.Client, name string) (string, error) {
	health, err := c.Sys().HealthWithContext(ctx)
	if err != nil {
		return "", fmt.Errorf("querying Vault's cluster ID: %w", err)
	}
	if len(health.ClusterID) < clusterTag {
		return "", errors.New("Vault does not report a cluster ID: check that it is unsealed")
	}
	return name + "-" + health.ClusterID[:clusterTag], nil
}

// MakeToken creates a token with the given policy and a maximum TTL of ttl. The names of the policy and of the token
// role start with name. It replaces what a killed run left behind, and overwrites nothing else.
func MakeToken(ctx context.Context, c *api.Client, name, policy, ttl string) (*api.SecretAuth, error) {
	lifetime, err := parseutil.ParseDurationSecond(ttl)
	if err != nil {
		return nil, fmt.Errorf("parsing the TTL of token %s: %w", name, err)
	}
	usual, alternative, err := tokenRoles(ctx, c, name)
	if err != nil {
		return nil, err
	}
	role := usual
	err = usual.remove(ctx, c, policy)
	if owned.IsKept(err) || vaultclient.Forbidden(err) {
		role, err = alternative, alternative.remove(ctx, c, policy)
	}
	if err != nil {
		return nil, err
	}
	auth, err := role.createToken(ctx, c, policy, int64(lifetime.Seconds()))
	if err != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_ = role.remove(undo, c, policy) // the next run removes what is left
	}
	return auth, err
}

// RemoveRole deletes the token role and the policy that [MakeToken] created. If an operator has changed either of them,
// it keeps both and logs a warning. The caller must revoke the token.
func RemoveRole(ctx context.Context, c *api.Client, name string) error {
	usual, alternative, err := tokenRoles(ctx, c, name)
	if err != nil {
		return err
	}
	err = usual.remove(ctx, c, "")
	if errors.Is(err, errUnreadable) {
		err = nil // MakeToken did not use this name
	}
	return owned.Warn(errors.Join(err, alternative.remove(ctx, c, "")))
}

// errUnreadable means that the client's token may not read a policy or a token role.
var errUnreadable = errors.New("cannot prove ownership")

// tokenRole is a token role and the policy with the same name.
type tokenRole struct {
	name   string
	unique bool // see [vaultclient.Entry]
}

// tokenRoles returns the usual role for a name, and the role to use if that one is foreign or cannot be read.
func tokenRoles(ctx context.Context, c *api.Client, name string) (usual, alternative tokenRole, err error) {
	own, err := OwnName(ctx, c, name)
	return tokenRole{name: own}, tokenRole{name: vaultclient.UniqueName(own), unique: true}, err
}

func (r tokenRole) createToken(ctx context.Context, c *api.Client, rules string, ttl int64) (*api.SecretAuth, error) {
	for _, entry := range []vaultclient.Entry{r.policy(signPolicy(r.name, rules, ttl)), r.role(ttl)} {
		if err := entry.Create(ctx, c); err != nil {
			return nil, err
		}
	}
	secret, err := c.Logical().WriteWithContext(ctx, "auth/token/create/"+r.name, map[string]any{
		"policies": []string{r.name}, "ttl": fmt.Sprintf("%ds", ttl), "no_default_policy": true,
	})
	if err != nil {
		return nil, fmt.Errorf("creating a token with role %s: %w", r.name, err)
	}
	if secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "" {
		return nil, fmt.Errorf("creating a token with role %s: Vault's response contains no token", r.name)
	}
	return secret.Auth, nil
}

// remove deletes the role and the policy if both are as vaultproof wrote them. rules may be the text of a policy without
// a signature, as an earlier release wrote it.
func (r tokenRole) remove(ctx context.Context, c *api.Client, rules string) error {
	var ttl int64
	policy := r.policy(rules)
	policy.Recognize = func(stored map[string]any) (ok bool) {
		text, _ := stored["policy"].(string)
		ttl, ok = verifyPolicy(r.name, text)
		return ok
	}
	_, err := policy.Verify(ctx, c)
	role := r.role(ttl)
	if err == nil {
		_, err = role.Verify(ctx, c)
	}
	if kept, ok := errors.AsType[*owned.Kept](err); ok {
		kept.Command = "vault delete " + shell.Quote(role.Path) + " && vault delete " + shell.Quote(policy.Path)
	}
	if vaultclient.Forbidden(err) {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	if err != nil {
		return err
	}
	if err := role.Delete(ctx, c); err != nil {
		return err // the policy stays, because it records the role's TTL
	}
	return policy.Delete(ctx, c)
}

func (r tokenRole) policy(text string) vaultclient.Entry {
	entry := vaultclient.Policy(r.name, text)
	entry.Unique = r.unique
	return entry
}

// role returns the token role's entry. A ttl of 0 matches any TTL.
func (r tokenRole) role(ttl int64) vaultclient.Entry {
	values := map[string]any{
		"allowed_policies": []string{strings.ToLower(r.name)}, "orphan": true, "renewable": false, "token_type": "service",
		// The default policy has templates, so Vault parses it on every request, which is a tenth of its work under load.
		"token_no_default_policy": true,
	}
	if ttl != 0 {
		values["token_explicit_max_ttl"] = ttl
	}
	return vaultclient.Entry{Path: "auth/token/roles/" + r.name, Values: values, Unique: r.unique, Unset: []string{
		"allowed_policies_glob", "disallowed_policies", "disallowed_policies_glob", "allowed_entity_aliases",
		"path_suffix", "token_bound_cidrs", "token_num_uses", "token_period",
	}}
}

// A temporary policy ends in a comment with a digest of its name and text. That lets any later release prove that
// vaultproof wrote the policy and that it is unchanged, without knowing the text.
const (
	signatureStart = "\n# Temporary policy of vaultproof. "
	signatureTTL   = "Token TTL: %d s."
)

// unsignedPolicies are the digests of the policies that releases up to 2a22b93b wrote without that comment.
var unsignedPolicies = []string{
	"8080c830e58365741b7675ced3dc0c12", // vaultproof-probe
	"cd0dd2b58fed66c77acf433ec86e312e", // vaultproof-reader of 994a0ac
	"58f4bef98aeb9853bd2bed31e4096b8e", // vaultproof-reader of 56bb42a to 1455cd5
	"3201ec85933095b76bc3ba6c38836452", // vaultproof-reader of 2a22b93b
}

// signPolicy appends the comment. ttl is that of the token role, in seconds.
func signPolicy(name, rules string, ttl int64) string {
	text := rules + signatureStart + fmt.Sprintf(signatureTTL, ttl)
	return text + " Digest: " + textDigest(name+"\n"+text) + "\n"
}

// verifyPolicy reports whether vaultproof wrote the text, and returns the TTL that it records, or 0.
func verifyPolicy(name, text string) (ttl int64, ok bool) {
	i := strings.LastIndex(text, signatureStart)
	if i < 0 {
		return 0, slices.Contains(unsignedPolicies, textDigest(text))
	}
	_, err := fmt.Sscanf(text[i+len(signatureStart):], signatureTTL, &ttl)
	return ttl, err == nil && text == signPolicy(name, text[:i], ttl)
}

func textDigest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }
