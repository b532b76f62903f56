package conformance

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// auditProfile only reads. The target's clients enforce that: see target.Options.RefuseWrites.
const auditProfile = "audit"

// auditable reports whether a check joins the profile audit without being listed. The checks of the vaultproof sidecar
// do not, because they read the unseal keys from the key store or create service account tokens.
func (c Check) auditable() bool { return c.Concurrency == ReadOnly && !c.Needs.Include(NeedBootstrap) }

// isAudit reports whether the profile is audit or includes it. It returns an error if the run would have to write.
func (s *session) isAudit() (bool, error) {
	profiles, err := loadProfiles(s.opts.Profiles, Checks())
	if err != nil || !slices.Contains(profiles[s.opts.Profile], auditProfile) {
		return false, err
	}
	if s.opts.Unseal {
		return true, fmt.Errorf("profile %s only reads, so it cannot unseal pods: remove --unseal", s.opts.Profile)
	}
	builtIn, err := requiredByBuiltIn(auditProfile, Checks())
	if err != nil {
		return true, err
	}
	var others []string
	for _, c := range Checks() {
		if slices.Contains(s.selected, c.ID) && !c.auditable() && !slices.Contains(builtIn, c.ID) {
			others = append(others, c.ID)
		}
	}
	if len(others) > 0 {
		return true, fmt.Errorf("profile %s only reads, so it cannot run %s: "+
			"select other checks, or run these with `vaultproof certify --run-checks`", s.opts.Profile, strings.Join(others, ", "))
	}
	return true, nil
}

// setUpAudit is the part of setUp that only reads. The run takes no lock, reverts no earlier faults and records no
// metrics, because that requires a token of its own.
func (s *session) setUpAudit(ctx context.Context) (err error) {
	s.faults, err = fault.NewEnv(s.target.Config, s.target.Namespace, s.target.Container, s.runID, nil)
	if err != nil {
		return err
	}
	if s.target.HasAdminToken() {
		s.readSecrets(ctx)
	}
	err = s.inspectTarget(ctx)
	if err == nil {
		s.readSize(ctx)
	}
	return err
}

// ErrChildNamespace marks a request that Vault denied in a child namespace, or for the list of them. The policy of the
// profile audit covers only the root namespace, because a wildcard for namespaces would also match secrets.
var ErrChildNamespace = errors.New("the token has no access to Vault's child namespaces")

const notEvaluated = "not fully evaluated by this read-only run: %v"

// withinAudit makes a check of a read-only run not applicable if it stopped only for what the documented role
// deliberately lacks. A healthy Vault must pass with that role.
func (r *Case) withinAudit(err error) error {
	if !errors.As(err, new(inconclusive)) || errors.As(err, new(missingEvidence)) {
		return err
	}
	parts := joined(err)
	if slices.ContainsFunc(parts, func(part error) bool { return r.omission(part) == "" }) {
		return err
	}
	for _, part := range parts {
		r.excuse(part)
	}
	return r.NotApplicable(notEvaluated, err)
}

// Undecidable returns the error for a check that cannot be evaluated on this Vault, although no request failed. It
// skips the check. The profile audit, which does not claim to evaluate everything, reports a warning instead.
func (r *Case) Undecidable(format string, args ...any) error {
	err := r.Skip(format, args...)
	if !r.audit {
		return err
	}
	r.NotTested(notEvaluated, err)
	return r.NotApplicable(notEvaluated, err)
}

// excuse reports whether the run may do without a failed request, and if so lists it in the result.
func (r *Case) excuse(err error) bool {
	omission := r.omission(err)
	if omission == "" {
		return false
	}
	r.NotTested(notEvaluated, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.excused, omission) {
		r.excused = append(r.excused, omission)
	}
	return true
}

func (r *Case) omission(err error) string {
	if !r.audit {
		return ""
	}
	return auditOmission(err, r.Target.Namespace)
}

// rbacDenial matches the API server's message for a missing permission. Only the message names the subresource and the
// namespace, and it distinguishes RBAC from admission.
var rbacDenial = regexp.MustCompile(`cannot (\w+) resource "([^"/]+)/?([^"]*)" in API group "([^"]*)"(?: in the namespace "([^"]+)")?`)

// auditOmission names the access that err was denied, if the roles and the policy in deploy/audit deliberately lack it.
// It returns "" for any other error. suites/docs/audit.md has the same list.
func auditOmission(err error, namespace string) string {
	var p missingPermission
	message := err.Error()
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok { // a check may have replaced the text
		message = status.Error()
	}
	if match := rbacDenial.FindStringSubmatch(message); match != nil {
		p = missingPermission{Verb: match[1], Resource: match[2], Subresource: match[3], Group: match[4], Namespace: match[5]}
	} else {
		errors.As(err, &p)
	}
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
