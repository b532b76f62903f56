package walk

import (
	"errors"
	"net/http"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Denied is [target.Denied].
func Denied(err error) bool { return target.Denied(err) }

// forbidden reports whether Vault denied a request.
func forbidden(err error) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && response.StatusCode == http.StatusForbidden
}
