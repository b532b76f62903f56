package conformance

import (
	"errors"
	"regexp"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ErrChildNamespace marks a request that Vault denied in a child namespace, or for the list of them. The policy of the
// profile audit covers only the root namespace, because a wildcard for namespaces would also match secrets.
var ErrChildNamespace = errors.New("the token has no access to Vault's child namespaces")

// withinAudit makes a check of a read-only run not applicable if it stopped only for what the documented role
// deliberately lacks. A healthy Vault must pass with that role.
func (r *Case) withinAudit(err error) error {
	if !errors.As(err, new(outcome.Inconclusive)) || errors.As(err, new(outcome.MissingEvidence)) {
		return err
	}
	parts := outcome.Joined(err)
	if slices.ContainsFunc(parts, func(part error) bool { return r.omission(part) == "" }) {
		return err
	}
	for _, part := range parts {
		r.excuse(part)
	}
	return r.NotApplicable(outcome.NotEvaluated, err)
}

// Undecidable returns the error for a check that cannot be evaluated on this Vault, although no request failed. It
// skips the check. The profile audit, which does not claim to evaluate everything, reports a warning instead.
func (r *Case) Undecidable(format string, args ...any) error {
	err := r.Skip(format, args...)
	if !r.host.Audit {
		return err
	}
	r.NotTested(outcome.NotEvaluated, err)
	return r.NotApplicable(outcome.NotEvaluated, err)
}

// excuse reports whether the run may do without a failed request, and if so lists it in the result.
func (r *Case) excuse(err error) bool {
	omission := r.omission(err)
	if omission == "" {
		return false
	}
	r.NotTested(outcome.NotEvaluated, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.excused, omission) {
		r.excused = append(r.excused, omission)
	}
	return true
}

func (r *Case) omission(err error) string {
	if !r.host.Audit {
		return ""
	}
	return auditOmission(err, r.Target.Namespace)
}

// rbacDenial matches the API server's message for a missing permission. Only the message names the subresource and the
// namespace, and it distinguishes RBAC from admission.
var rbacDenial = regexp.MustCompile(`cannot (\w+) resource "([^"/]+)/?([^"]*)" in API group "([^"]*)"(?: in the namespace "([^"]+)")?`)

// deniedPermission returns the permission in Kubernetes whose absence caused err, or the zero value.
func deniedPermission(err error) (p outcome.MissingPermission) {
	message := err.Error()
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok { // a check may have replaced the text
		message = status.Error()
	}
	if match := rbacDenial.FindStringSubmatch(message); match != nil {
		return outcome.MissingPermission{Verb: match[1], Resource: match[2], Subresource: match[3], Group: match[4], Namespace: match[5]}
	}
	errors.As(err, &p)
	return p
}

// LacksAuditRole reports whether err has a denied request that the roles in deploy/audit permit. They do not cover every
// custom resource.
func (e Evaluation) LacksAuditRole(err error) bool {
	causes := outcome.Joined(err)
	if unchecked, ok := errors.AsType[outcome.MissingEvidence](err); ok {
		causes = unchecked
	}
	return slices.ContainsFunc(causes, func(cause error) bool {
		p := deniedPermission(cause)
		return p.Resource != "" && scheme.Scheme.IsGroupRegistered(p.Group) && e.Case.omission(cause) == ""
	})
}

// auditOmission names the access that err was denied, if the roles and the policy in deploy/audit deliberately lack it.
// It returns "" for any other error. suites/docs/audit.md has the same list.
func auditOmission(err error, namespace string) string {
	p := deniedPermission(err)
	switch pods := p.Resource == "pods"; {
	case errors.Is(err, ErrChildNamespace):
		return "read Vault's child namespaces"
	case errors.Is(err, target.ErrReadOnly), pods && p.Subresource == "exec":
		return "run commands in pods, or write"
	case p.Group != "":
	case p.Resource == "secrets":
		return "read some Secrets"
	case pods && p.Subresource == "" && p.Verb == "create":
		return "create pods in a dry run"
	case pods && p.Subresource == "proxy":
		return "proxy to pods"
	case pods && p.Subresource == "portforward" && p.Namespace != namespace:
		return "port-forward outside Vault's namespace"
	}
	return ""
}
