package expiry

import (
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/assess"
)

// TransitSeal evaluates the token of a transit seal from Vault's configuration files and environment. Its end date is
// stored in the other Vault, and reading it would require using the token.
func TransitSeal(files map[string]string, env []corev1.EnvVar) (result assess.Result) {
	seals := vaulthcl.Load(files).DeclaredSeals // OPS-18 reports a file that cannot be parsed
	disabled := slices.ContainsFunc(seals, func(seal vaulthcl.Block) bool { return seal.Enabled("disable_renewal") })
	if i := slices.IndexFunc(env, func(e corev1.EnvVar) bool { return e.Name == "VAULT_TRANSIT_SEAL_DISABLE_RENEWAL" }); i >= 0 {
		disabled, _ = strconv.ParseBool(env[i].Value)
	}
	row := report.Expiry{Kind: "token", Name: "the token of the transit seal", Detail: "its end date is stored in the transit Vault; it must be periodic"}
	if disabled {
		row.Detail = "its end date is stored in the transit Vault; Vault does not renew it"
		result.Warn("the transit seal has disable_renewal set, so Vault does not renew the seal's token, and no pod can unseal after it expires: remove the setting, unless another process renews the token")
	}
	result.Row(row)
	return result
}
