// Package registry has the only name that cert-manager's controllers use from k8s.io/apiserver. That module would add
// etcd's client and CEL to the build.
package registry

// OptimisticLockErrorMsg is part of the message of a conflict. It only selects how cert-manager logs the error.
const OptimisticLockErrorMsg = "the object has been modified"
