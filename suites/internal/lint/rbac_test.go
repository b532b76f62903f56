package lint

import "testing"

func TestPermissionIsReportedWithItsScope(t *testing.T) {
	const role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: tokens}, " +
		"rules: [{apiGroups: [''], resources: [serviceaccounts/token], verbs: [create]}]}"
	for kind, want := range map[string]string{
		"ClusterRoleBinding": "can create serviceaccounts/token in all namespaces (",
		"RoleBinding":        "can create serviceaccounts/token in vault (",
	} {
		binding := "{apiVersion: rbac.authorization.k8s.io/v1, kind: " + kind + ", metadata: {name: tokens}, " +
			"roleRef: {kind: ClusterRole, name: tokens}, subjects: [{kind: ServiceAccount, name: vault, namespace: vault}]}"
		wantMessage(t, run(t, edited(t, withObjects(role, binding)...), Options{}), Error, "ISO-07", want)
	}
}
