package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Mount is the readable configuration of a Kubernetes auth mount.
type Mount struct {
	// Path ends with a slash, such as "kubernetes/".
	Path string
	// Denied is set if the token may not read the configuration. The other fields are then empty.
	Denied error
	// Host and CA are kubernetes_host and kubernetes_ca_cert. Host is empty if the mount was never configured.
	Host, CA string
	// Reviewer is true if token_reviewer_jwt is set. Old versions of Vault do not report that, and ReviewerKnown is false.
	Reviewer, ReviewerKnown bool
	// NoLocalCredentials is disable_local_ca_jwt.
	NoLocalCredentials bool
	// Issuer is the issuer that the mount is configured to require; empty if it has none, or disables the validation.
	Issuer string
	// DefaultIssuer is true if the validation is enabled without an issuer. Only old versions then require LegacyIssuer.
	DefaultIssuer bool
	// PEMKeys verify the signature of tokens.
	PEMKeys []string
	// Location is where the API server is that reviews the tokens.
	Location Location
}

// LegacyIssuer is the issuer of the tokens in ServiceAccount Secrets.
const LegacyIssuer = "kubernetes/serviceaccount"

// MayStoreReviewer reports whether the mount may review tokens with a stored token of this cluster.
func (m Mount) MayStoreReviewer() bool {
	return m.Location != Elsewhere && (m.Reviewer || !m.ReviewerKnown)
}

// ReviewsWithClientToken reports whether each client must be allowed to review its own token.
func (m Mount) ReviewsWithClientToken() bool {
	return m.NoLocalCredentials && m.ReviewerKnown && !m.Reviewer
}

// Mounts are the Kubernetes auth mounts of a Vault.
type Mounts struct {
	All      []Mount
	Coverage report.Coverage
	// Cluster is only read if there is a mount.
	Cluster Cluster
}

// readMounts reads the configured Kubernetes auth mounts with a rate-limited client.
func (v *Vault) readMounts(ctx context.Context, c *api.Client) (found Mounts, err error) {
	enabled, err := c.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return found, fmt.Errorf("reading sys/auth: %w", err)
	}
	maps.DeleteFunc(enabled, func(_ string, mount *api.AuthMount) bool { return mount.Type != "kubernetes" })
	// A fixed seed gives every check of a run the same sample.
	found.All, found.Coverage, err = walk.Sample(ctx, rand.New(rand.NewPCG(0, 0)), "Kubernetes auth mounts", slices.Sorted(maps.Keys(enabled)), walk.MaxMounts,
		func(ctx context.Context, path string) (Mount, error) { return readMount(ctx, c, path) })
	found.All = slices.DeleteFunc(found.All, func(m Mount) bool { return m.Host == "" && m.Denied == nil })
	if err != nil || len(found.All) == 0 {
		return found, err
	}
	if found.Cluster, err = v.readCluster(ctx); err != nil {
		return found, err
	}
	for i, m := range found.All {
		found.All[i].Location = found.Cluster.locate(m)
	}
	return found, nil
}

func readMount(ctx context.Context, c *api.Client, path string) (Mount, error) {
	m := Mount{Path: path}
	config, err := c.Logical().ReadWithContext(ctx, "auth/"+path+"config")
	switch {
	case target.Denied(err):
		m.Denied = fmt.Errorf("%w to read auth/%sconfig", target.ErrNoPrivilege, path)
		return m, nil
	case err != nil:
		return m, fmt.Errorf("reading auth/%sconfig: %w", path, err)
	case config == nil:
		return m, nil
	}
	m.Host, _ = config.Data["kubernetes_host"].(string)
	m.CA, _ = config.Data["kubernetes_ca_cert"].(string)
	m.Reviewer, m.ReviewerKnown = config.Data["token_reviewer_jwt_set"].(bool)
	m.NoLocalCredentials, _ = config.Data["disable_local_ca_jwt"].(bool)
	m.PEMKeys = walk.Strings(config.Data["pem_keys"])
	if config.Data["disable_iss_validation"] == false {
		m.Issuer, _ = config.Data["issuer"].(string)
		m.DefaultIssuer = m.Issuer == ""
	}
	return m, nil
}

// mountsWith reads the mounts with the client of read. If that may not read all of them, such as one with a nested
// path, and asAdmin is true, it reads them again as an administrator.
func (v *Vault) mountsWith(ctx context.Context, read func(func(*api.Client) error) error, asAdmin bool) (found Mounts, err error) {
	readAll := func(c *api.Client) (err error) {
		if c, err = walk.Limit(c); err == nil {
			found, err = v.readMounts(ctx, c)
		}
		return err
	}
	err = read(readAll)
	if err == nil && asAdmin && slices.ContainsFunc(found.All, func(m Mount) bool { return m.Denied != nil }) {
		partial := found
		if v.WithRoot(ctx, func(_ context.Context, admin *api.Client) error { return readAll(admin) }) != nil {
			return partial, nil // Mount.Denied reports what is missing
		}
	}
	return found, err
}

// ReviewerCheck is the ID of the check that reports the results of [Mount.ReviewerRisk].
const ReviewerCheck = "OPS-39"

// StoredReviewer is the cause of that check's findings, with a mount as its instance.
var StoredReviewer = conformance.Cause{
	ID:  "stored-reviewer-token",
	Fix: ReconfigureFix + " Omit token_reviewer_jwt. If no token of a pod is stored there, accept this finding instead.",
}

// How to configure a mount for the cluster in which Vault runs. The example requires a token in Vault's container.
const (
	ReconfigureFix = "A write resets the settings that you omit, and every login fails until the ServiceAccount that reviews " +
		"tokens is bound to system:auth-delegator. If Vault's container has a token of its ServiceAccount, bind that " +
		"account, and write the configuration with this cluster's kubernetes_host. If it has none, as on the hardened " +
		"stack, bind each client's ServiceAccount, and also set kubernetes_ca_cert and disable_local_ca_jwt=true."
	ReconfigureExample = "vault read auth/MOUNT/config   # the next command resets every setting that you do not repeat\n" +
		"vault write auth/MOUNT/config kubernetes_host=https://kubernetes.default.svc   # if Vault's container has a token\n"
)

// ReviewerRisk returns why a restart may end all logins at the mount, or "". Vault does not return the token, so only
// the operator knows whether it is bound to a pod.
func (m Mount) ReviewerRisk() string {
	const effect = "if that token is bound to a pod, restarting the pod ends all logins there"
	switch {
	case !m.MayStoreReviewer():
		return ""
	case m.Reviewer:
		return "token_reviewer_jwt is set at auth/" + m.Path + ", and cannot be read back: " + effect
	}
	return "this Vault version does not report whether token_reviewer_jwt is set at auth/" + m.Path + ": " + effect
}

// Unseen returns the failed requests that may hide a stored reviewer token of this cluster.
func (all Mounts) Unseen() error {
	var errs []error
	for _, m := range all.All {
		errs = append(errs, m.Denied)
		if m.Denied == nil && m.Location == Elsewhere && (m.Reviewer || !m.ReviewerKnown) {
			errs = append(errs, all.Cluster.Err)
		}
	}
	return errors.Join(errs...)
}

// MountsOf reads the Kubernetes auth mounts outside of a check.
func MountsOf(ctx context.Context, t *target.Target) (Mounts, error) {
	v, err := Of(t)
	if err != nil {
		return Mounts{}, err
	}
	return v.provisionerMounts(ctx, false)
}

func (v *Vault) provisionerMounts(ctx context.Context, asAdmin bool) (Mounts, error) {
	return v.mountsWith(ctx, func(do func(*api.Client) error) error { return v.WithProvisioner(ctx, do) }, asAdmin)
}
