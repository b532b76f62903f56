package lint

import (
	"slices"
	"testing"
)

func TestUnsealerMayReadItsKeys(t *testing.T) {
	and := slices.Concat[[]string]
	bankVaults := func(args, variables string) []string {
		return and(shamirVault, unsealerCronJob("unseal", "{name: a, image: bank-vaults/bank-vaults, args: [unseal, "+args+"], env: ["+variables+"]}"))
	}
	role := func(secret string) []string {
		return withObjects("{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: keys}, "+
			"rules: [{apiGroups: [''], resources: [secrets], resourceNames: ["+secret+"], verbs: [get]}]}",
			"{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: keys}, "+
				"roleRef: {kind: Role, name: keys}, subjects: [{kind: ServiceAccount, name: default}]}")
	}
	const flags, denied = "--mode, k8s, --k8s-secret-name, keys", "warning it gets Secret vault/keys from the API server, but no role permits"
	const namespace = "{name: NS, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}"
	runSeverityCases(t, "OPS-19", map[string]severityCase{
		"no role":             {bankVaults(flags, ""), denied},
		"a role":              {edits: and(bankVaults(flags, ""), role("keys"))},
		"another Secret":      {and(bankVaults(flags, ""), role("other")), denied},
		"another namespace":   {and(bankVaults(flags+", --k8s-secret-namespace=ops", ""), role("keys")), "warning Secret ops/keys"},
		"its own namespace":   {bankVaults(flags+", '--k8s-secret-namespace=$(NS)'", namespace), denied},
		"a variable":          {bankVaults("--auto", "{name: BANK_VAULTS_K8S_SECRET_NAME, value: keys}"), denied},
		"another mode":        {edits: bankVaults("--mode=aws-kms-s3, --k8s-secret-name=keys", "")},
		"its own kubeconfig":  {edits: bankVaults(flags, "{name: KUBECONFIG, value: /config}")},
		"kubectl":             {unsealsBy("KEY=$(kubectl -n vault get secret keys -o json); " + unsealCommand), denied},
		"kubectl with a role": {edits: and(unsealsBy("KEY=$(kubectl get secret/keys -o json); "+unsealCommand), role("keys"))},
		"a computed name":     {edits: unsealsBy(`KEY=$(kubectl get secret "$1"); ` + unsealCommand)},
	})
}
