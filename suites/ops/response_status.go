package ops

import (
	"context"
	"errors"
	"net/http"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// asReader is [walk.Read] for a check that is skipped if Vault denies a request.
func asReader(ctx context.Context, r *conformance.Case, do func(*api.Client) error) error {
	err := walk.Read(ctx, r, do)
	if denied(err) {
		return r.Skip("no available token has permission for this request: %v", err)
	}
	return err
}

// denied reports whether Vault denied a request.
func denied(err error) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && response.StatusCode == http.StatusForbidden
}
