package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// auditProfile only reads. The target's clients enforce that: see target.Options.RefuseWrites.
const auditProfile = "audit"

// auditable reports whether a check joins the profile audit without being listed. The checks of the vaultproof sidecar
// do not, because they read the unseal keys from the key store or create service account tokens.
func (c Check) auditable() bool { return c.Manner == ReadOnly && !c.Needs.Include(NeedBootstrap) }

// isAudit reports whether the profile is audit or includes it. It returns an error if the run would have to write.
func (s *session) isAudit() (bool, error) {
	profiles, err := loadProfiles(s.opts.Profiles, Checks())
	if err != nil || !slices.Contains(profiles[s.opts.Profile], auditProfile) {
		return false, err
	}
	if s.opts.Unseal {
		return true, fmt.Errorf("profile %s only reads, so it cannot unseal pods: remove --unseal", s.opts.Profile)
	}
	builtIn, err := demanded(auditProfile, Checks())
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
		return true, fmt.Errorf("profile %s only reads, so it cannot run %s: select other checks, or use another profile, such as --profile smoke", s.opts.Profile, strings.Join(others, ", "))
	}
	return true, nil
}

// setUpAudit is the part of setUp that only reads. The run takes no lock, reverts no earlier faults and records no
// metrics, because that requires a token of its own.
func (s *session) setUpAudit(ctx context.Context) (err error) {
	if s.faults, err = fault.NewEnv(s.target.Config, s.target.Namespace, s.target.Container, s.runID, nil); err != nil {
		return err
	}
	if s.target.HasAdminToken() {
		s.learnSecrets(ctx)
	}
	return s.learn(ctx)
}

// withinAudit wraps a check so that, in a read-only run, evidence that is out of reach is a warning. The documented
// role deliberately lacks exec and the creation of pods, and a healthy Vault must pass with it. Failures are unchanged.
func withinAudit(body Body) Body {
	return func(ctx ginkgo.SpecContext, r *Case) error {
		err := body(ctx, r)
		if r.Target == nil || !r.Target.ReadsOnly() || !outOfReach(err) {
			return err
		}
		const format = "not fully evaluated by this read-only run: %v"
		r.Warn(format, err)
		return r.NotApplicable(format, err)
	}
}

// outOfReach reports whether a check was skipped, or is inconclusive because Kubernetes or the run refused a request.
func outOfReach(err error) bool {
	refused := errors.Is(err, target.ErrReadOnly) || apierrors.IsForbidden(err)
	return errors.As(err, new(skipped)) || errors.Is(err, target.ErrNoCustody) || refused && errors.As(err, new(inconclusive))
}
