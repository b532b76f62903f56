package kube

import (
	"cmp"
	"encoding/json"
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

// contentFields are the top-level fields that no controller writes in another client's object.
var contentFields = []string{"f:data", "f:binaryData", "f:rules", "f:subjects"}

func isOperatorTool(manager string) bool {
	manager = strings.ToLower(manager)
	return !strings.HasSuffix(manager, ".test") && slices.ContainsFunc(operatorTools, func(tool string) bool {
		return manager == tool || strings.HasPrefix(manager, tool+"-")
	})
}

func isVaultproof(manager string) bool { return strings.HasPrefix(manager, FieldManager) }

// changedByOperator describes an operator's write to the object, or returns "" if its field managers show none.
func changedByOperator(object metav1.Object) string {
	if manager := operatorOf(object); manager != "" {
		return "it was created or changed with " + manager
	}
	return ""
}

// operatorOf returns the field manager with which an operator wrote the object, or "".
func operatorOf(object metav1.Object) string {
	creator := creatorOf(object)
	for _, entry := range object.GetManagedFields() {
		if entry.Subresource == "status" || isVaultproof(entry.Manager) {
			continue
		}
		other := creator != "" && entry.Manager != creator && !slices.Contains(controlPlane, entry.Manager)
		if isOperatorTool(entry.Manager) || other && managesContent(entry) {
			return entry.Manager
		}
	}
	return ""
}

// creatorOf returns the field manager that wrote vaultproof's label, or "".
func creatorOf(object metav1.Object) string {
	return cmp.Or(ManagersOf(object, "f:metadata", "f:labels", "f:"+ManagedByLabel)...)
}

func managesContent(entry metav1.ManagedFieldsEntry) bool {
	fields := fieldsOf(entry)
	return slices.ContainsFunc(contentFields, func(name string) bool { return fields[name] != nil })
}

// fieldSet is a tree of managed fields. A key is "f:NAME" for a field, and "k:KEYS" for an item of a list.
type fieldSet map[string]fieldSet

// fieldsOf returns the fields that a client manages below a path of keys, or nil if it does not manage the path.
func fieldsOf(entry metav1.ManagedFieldsEntry, path ...string) (fields fieldSet) {
	if entry.FieldsV1 == nil || json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
		return nil
	}
	for _, key := range path {
		fields = fields[key]
	}
	return fields
}

// ManagersOf returns the clients that manage a field. The path has the keys of managedFields, such as "f:spec".
func ManagersOf(object metav1.Object, path ...string) (managers []string) {
	for _, entry := range object.GetManagedFields() {
		if fieldsOf(entry, path...) != nil {
			managers = append(managers, entry.Manager)
		}
	}
	return managers
}

// writersOf returns the names of the clients that wrote the object, as far as Kubernetes knows them.
func writersOf(object metav1.Object) (names []string) {
	for _, entry := range object.GetManagedFields() {
		if entry.Manager != "" && entry.Manager != "unknown" {
			names = append(names, entry.Manager)
		}
	}
	return names
}
