package kube

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Kubernetes records which client wrote each field of an object. A second client is no sign of an operator: the
// kubelet, network plugins and many controllers write metadata, defaults and status. Nor is vaultproof's own name
// known, because a library user's field manager is the name of the test binary. Admission webhooks are not recorded.

// operatorTools are the field managers of the programs with which operators change objects, in lower case. Each also
// matches with a suffix, as in kubectl-edit. Browser consoles appear as "mozilla", Ansible as "openapi-generator" and
// Terraform as "hashicorp".
var operatorTools = []string{
	"kubectl", "oc", "k9s", "helm", "kapp", "argocd", "kustomize-controller", "terraform", "hashicorp", "pulumi",
	"openapi-generator", "mozilla", "dashboard", "headlamp", "node-fetch", "curl",
}

// controlPlane are the field managers of Kubernetes' own controllers, which fill in Secrets of service accounts.
var controlPlane = []string{"kube-controller-manager", "k3s"}

// contentFields are the fields that no controller writes in another client's object.
var contentFields = []string{"data", "binaryData", "rules", "subjects"}

func isOperatorTool(manager string) bool {
	manager = strings.ToLower(manager)
	return !strings.HasSuffix(manager, ".test") && slices.ContainsFunc(operatorTools, func(tool string) bool {
		return manager == tool || strings.HasPrefix(manager, tool+"-")
	})
}

func isVaultproof(manager string) bool { return strings.HasPrefix(manager, FieldManager) }

// changedByOperator describes an operator's write to the object, or returns "" if its field managers show none.
func changedByOperator(object metav1.Object) string {
	creator := creatorOf(object)
	for _, entry := range object.GetManagedFields() {
		if entry.Subresource == "status" || isVaultproof(entry.Manager) {
			continue
		}
		other := creator != "" && entry.Manager != creator && !slices.Contains(controlPlane, entry.Manager)
		if isOperatorTool(entry.Manager) || other && manages(entry, contentFields...) {
			return "it was created or changed with " + entry.Manager
		}
	}
	return ""
}

// creatorOf returns the field manager that wrote vaultproof's label, or "".
func creatorOf(object metav1.Object) string {
	for _, entry := range object.GetManagedFields() {
		if manages(entry, ManagedByLabel) {
			return entry.Manager
		}
	}
	return ""
}

// manages reports whether the entry has a field with one of these names.
func manages(entry metav1.ManagedFieldsEntry, names ...string) bool {
	if entry.FieldsV1 == nil {
		return false
	}
	fields, err := entry.FieldsV1.MarshalJSON()
	return err == nil && slices.ContainsFunc(names, func(name string) bool {
		return bytes.Contains(fields, []byte(`"f:`+name+`"`))
	})
}
