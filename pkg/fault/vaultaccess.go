package fault

import (
	"context"
	"errors"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// vaultAccess is the part of a journal entry with which recovery finds Vault and its token.
type vaultAccess struct {
	Target          target.File `json:"target"`
	CustodyEndpoint string      `json:"custodyEndpoint,omitempty"`
	TokenFromEnv    bool        `json:"tokenFromEnv,omitempty"`
	// Login means that the run logged in. Recovery then logs in as its own environment specifies, because the run's JWT
	// has expired, and because a journal must not select the file that is sent to Vault.
	Login bool `json:"login,omitempty"`
}

func accessTo(t *target.Target) (vaultAccess, error) {
	again, err := t.FindOptions()
	return vaultAccess{
		Target: again.Settings, CustodyEndpoint: again.CustodyEndpoint,
		TokenFromEnv: again.TokenFromEnv, Login: again.Login.Role != "",
	}, err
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
	var login target.Login
	if access.Login {
		login = target.LoginFromEnv()
		if login.Role == "" {
			return errors.New("the run logged in to Vault, so its recovery must too: set $VAULTPROOF_VAULT_ROLE")
		}
	}
	t, err := target.Find(ctx, r.config, target.Options{
		Namespace: namespace, Settings: access.Target, CustodyEndpoint: access.CustodyEndpoint,
		TokenFromEnv: access.TokenFromEnv, Login: login, ReadOnly: true,
	})
	if err != nil {
		return err
	}
	defer t.LogOut(ctx)
	return t.WithRoot(ctx, do)
}
