package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

// reviewToken is the token with which a Kubernetes auth mount authenticates its TokenReviews.
type reviewToken int

const (
	unknownToken reviewToken = iota
	// storedToken is token_reviewer_jwt.
	storedToken
	// clientToken is the token that logs in. Vault also falls back to it if its container has none.
	clientToken
	// vaultToken is the token of Vault's service account.
	vaultToken
	// placeholderToken is what the sidecar writes for Vault's service registration. No API server accepts it.
	placeholderToken
)

// ownTokenPath is where Vault reads the token of its service account and the cluster's CA.
const ownTokenPath = "/var/run/secrets/kubernetes.io/serviceaccount"

// reviewer describes the Kubernetes credentials in Vault's container, which a mount uses by default. The zero value
// means that they are unknown.
type reviewer struct {
	account types.NamespacedName
	token   reviewToken
	lacksCA bool
}

// ownReviewer expects the spec of a running pod, to which admission has added the token.
func ownReviewer(t *target.Target, spec corev1.PodSpec) reviewer {
	own := reviewer{
		account: types.NamespacedName{Namespace: t.Namespace, Name: cmp.Or(spec.ServiceAccountName, "default")},
		lacksCA: target.VolumeAt(spec, t.Container, ownTokenPath+"/ca.crt") == nil,
	}
	isToken := func(s corev1.VolumeProjection) bool { return s.ServiceAccountToken != nil }
	switch v := target.VolumeAt(spec, t.Container, ownTokenPath+"/token"); {
	case v == nil:
		own.token = clientToken
	case v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, isToken):
		own.token = vaultToken
	case v.EmptyDir != nil && t.SidecarContainer != "":
		own.token, own.lacksCA = placeholderToken, true
	}
	return own
}

func (own reviewer) tokenFor(m clients.Mount) reviewToken {
	switch {
	case !m.ReviewerKnown:
		return unknownToken
	case m.Reviewer:
		return storedToken
	case m.ReviewsWithClientToken():
		return clientToken
	}
	return own.token
}

// reviewedElsewhere explains why a mount does not review tokens with Vault's own service account in this cluster.
// It returns "" if the mount does.
func (own reviewer) reviewedElsewhere(m clients.Mount) string {
	switch token := own.tokenFor(m); {
	case m.Location < clients.External:
		return "the mount uses the API server " + m.Host
	case !m.ReviewerKnown:
		return "this Vault version does not report whether token_reviewer_jwt is set"
	case token == storedToken:
		return "the mount uses a token_reviewer_jwt, which cannot be read back"
	case token == clientToken:
		return "the mount uses each client's own token for the review"
	case token != vaultToken:
		return "Vault's container has no projected token of its service account"
	}
	return ""
}

// missingCredential describes what a mount expects in Vault's container and does not find, or returns "".
func (own reviewer) missingCredential(m clients.Mount) string {
	switch {
	case own.tokenFor(m) == placeholderToken:
		return "disable_local_ca_jwt is not set, so Vault reviews tokens with the placeholder that its container has " +
			"instead of a service account token"
	case m.Denied == nil && m.CA == "" && !m.NoLocalCredentials && own.lacksCA && !strings.HasPrefix(m.Host, "http://"):
		return "kubernetes_ca_cert is not set, and Vault's container does not have the cluster's CA"
	}
	return ""
}

func (own reviewer) lacksPermission() string {
	return "Vault reviews tokens with its own service account " + own.account.String() +
		", which lacks permission to create tokenreviews; bind that account to the ClusterRole system:auth-delegator"
}

var createTokenReviews = authorizationv1.ResourceAttributes{
	Verb: "create", Group: authenticationv1.GroupName, Resource: "tokenreviews",
}

// accountMay reports whether a service account has a permission.
func accountMay(
	ctx context.Context, t *target.Target, account types.NamespacedName, action authorizationv1.ResourceAttributes,
) (bool, error) {
	review, err := kube.ReviewAccess(ctx, t.Client, account.Namespace, account.Name, action)
	if err != nil {
		return false, fmt.Errorf("checking whether service account %s can %s %s: %w", account, action.Verb, action.Resource, err)
	}
	return review.Status.Allowed, nil
}
