package rollout

import (
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// errReverted means that the StatefulSet is no longer as the upgrade requires. Waiting does not fix that.
var errReverted = errors.New("another tool or controller changed the StatefulSet during the upgrade")

// verify returns errReverted unless a deleted pod gets the new image, and Kubernetes deletes no pod itself.
func (s *set) verify(ctx context.Context) error {
	live, err := getSet(ctx, s.t)
	if err != nil {
		return err
	}
	if live.UID != s.uid {
		return fmt.Errorf("%w: it was deleted and recreated", errReverted)
	}
	if image := s.t.ImageIn(live.Spec.Template.Spec); image != s.next {
		return fmt.Errorf("%w: its image is %s instead of %s", errReverted, image, s.next)
	}
	if strategy := live.Spec.UpdateStrategy.Type; strategy != appsv1.OnDeleteStatefulSetStrategyType {
		return fmt.Errorf("%w: its update strategy is %s instead of OnDelete", errReverted, strategy)
	}
	return nil
}

// judgeTemplate fails a completed upgrade if the next restart would undo it. upgraded is the image of the pods.
func (r *Result) judgeTemplate(ctx context.Context, t *target.Target, upgraded string) {
	template, err := t.Template(ctx)
	if err != nil {
		r.Object(upgrade.Unsure, "cannot determine which image a restarted pod gets: "+upgrade.Why(err))
		return
	}
	image := t.ImageIn(template.Spec)
	tagged := versionOf(image)
	if image == upgraded || tagged != "" && upgrade.IsVersion(r.To) && !upgrade.IsOlder(tagged, r.To) {
		return
	}
	r.Object(upgrade.No, fmt.Sprintf("the pods run %s, but StatefulSet %s has image %s, so a restarted pod "+
		"would run that image on the new version's data: set %s in the tool that deploys Vault now",
		upgraded, t.StatefulSet, image, upgraded))
}
