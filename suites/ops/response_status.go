package ops

import (
	"errors"
	"slices"

	"github.com/hashicorp/vault/api"
)

// hasStatus reports whether Vault responded with one of the status codes.
func hasStatus(err error, codes ...int) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && slices.Contains(codes, response.StatusCode)
}
