package target

import (
	"errors"
	"net/http"
	"slices"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Denied reports whether err means that the run lacks a permission in Kubernetes, Vault or the key store, has no Vault
// token, or is read-only and refused to send the request.
//
// Kubernetes also returns Forbidden when admission rejects a dry run, so check for that case first.
func Denied(err error) bool {
	return HasStatus(err, http.StatusForbidden) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) ||
		errors.Is(err, ErrNoPrivilege) || errors.Is(err, ErrNoCustody) || errors.Is(err, ErrReadOnly) ||
		errors.Is(err, custody.ErrDenied) || errors.Is(err, custody.ErrNotFound)
}

// HasStatus reports whether err is a response of Vault with one of the HTTP status codes.
func HasStatus(err error, codes ...int) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && slices.Contains(codes, response.StatusCode)
}
