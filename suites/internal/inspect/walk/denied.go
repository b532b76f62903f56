package walk

import (
	"net/http"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Denied is [target.Denied].
func Denied(err error) bool { return target.Denied(err) }

// forbidden reports whether Vault denied a request.
func forbidden(err error) bool { return target.HasStatus(err, http.StatusForbidden) }
