package fault

import (
	"context"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// vaultAccess is the part of a journal entry with which recovery finds Vault and its token.
type vaultAccess struct {
	Target          target.File `json:"target"`
	CustodyEndpoint string      `json:"custodyEndpoint,omitempty"`
	TokenFromEnv    bool        `json:"tokenFromEnv,omitempty"`
}

func accessTo(t *target.Target) (vaultAccess, error) {
	again, err := t.FindOptions()
	return vaultAccess{Target: again.Settings, CustodyEndpoint: again.CustodyEndpoint, TokenFromEnv: again.TokenFromEnv}, err
}

// withAdmin uses the token of the current run if that tests the same Vault, and otherwise the token source of the run
// that wrote the journal.
func (r *recovery) withAdmin(
	ctx context.Context, namespace string, access vaultAccess, do func(context.Context, *api.Client) error,
) error {
	if t := r.means.Vault; t != nil && t.Namespace == namespace &&
		t.StatefulSet == access.Target.StatefulSet && t.Deployment == access.Target.Deployment {
		if err := t.WithRoot(ctx, do); err == nil || r.own {
			return err
		}
	}
	t, err := target.Find(ctx, r.config, target.Options{
		Namespace: namespace, Settings: access.Target, CustodyEndpoint: access.CustodyEndpoint,
		TokenFromEnv: access.TokenFromEnv, ReadOnly: true,
	})
	if err != nil {
		return err
	}
	return t.WithRoot(ctx, do)
}
