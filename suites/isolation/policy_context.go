package isolation

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// policyContext is the environment in which a network policy check runs its probe pods.
type policyContext struct {
	template corev1.PodTemplateSpec // the Vault pods' template
	guard    string                 // describes their policies, for messages
	like     labels.Set             // labels with which the same policies select a probe pod
	around   podSelectors
}

// applicableProbes drops the labeled probe pods whose labels no policy allows, and describes them in left. The Vault's
// real clients may use other labels, which are unknown.
func (s policyContext) applicableProbes(probePods []probePod) (some []probePod, left []string, err error) {
	for _, g := range probePods {
		if len(g.labels) == 0 {
			some = append(some, g)
			continue
		}
		welcome, err := s.around.welcomes(s.template.Labels, g.labels)
		if err != nil {
			return nil, nil, err
		}
		if welcome {
			some = append(some, g)
		} else {
			left = append(left, g.who)
		}
	}
	return some, left, nil
}

// readPolicyContext reads the pod template and the policies in Vault's namespace.
func readPolicyContext(ctx context.Context, t *target.Target) (s policyContext, err error) {
	if s.template, err = t.Template(ctx); err != nil {
		return s, err
	}
	if s.around, err = survey(ctx, t); err != nil {
		return s, err
	}
	if s.guard, err = s.around.describe(s.template.Labels); err != nil {
		return s, err
	}
	s.like, err = s.around.standIn(s.template.Labels)
	return s, err
}
