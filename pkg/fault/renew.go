package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
)

// renewer is an Injected whose timer can start again.
type renewer interface{ renew(context.Context) error }

// Renew starts the Duration of a fault again, so that a long fault still expires soon after its run is killed. It
// supports partitions and the faults that a node's timer undoes, and must not overlap with another use of injected.
func Renew(ctx context.Context, injected Injected) error {
	r, ok := injected.(renewer)
	if !ok {
		return errors.New("this kind of fault cannot be renewed")
	}
	return r.renew(ctx)
}

// renew replaces the object, because Chaos Mesh refuses a change of its duration. The two objects overlap.
func (o *chaosObject) renew(ctx context.Context) error {
	current, ok := o.object.(*v1alpha1.NetworkChaos)
	if !ok {
		return fmt.Errorf("%s cannot be renewed", o.ref)
	}
	meta := o.env.objectMeta(string(current.Spec.Action), "renewed")
	next, err := o.env.create(ctx, &v1alpha1.NetworkChaos{ObjectMeta: meta, Spec: *current.Spec.DeepCopy()})
	if err != nil {
		return err
	}
	err = next.awaitApplied(ctx)
	if err == nil {
		*o, *next = *next, *o
	}
	return errors.Join(err, next.Recover(context.WithoutCancel(ctx)))
}

func (q *quorumLost) renew(ctx context.Context) error {
	for _, partition := range q.partitions {
		err := partition.renew(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// renew starts a new timer before it cancels the old one, so that the change always has one.
func (a *nodeAction) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), applyTimeout) // an interruption would orphan a timer
	defer cancel()
	err := a.env.recordKill(ctx, a.lifetime, a.pod.Name)
	if err != nil {
		return err
	}
	timer, err := a.runDetached(ctx, a.lifetime, a.release, a.Args...)
	if err != nil {
		return err
	}
	previous := *a
	a.Timer, a.Expires = timer, time.Now().Add(a.lifetime+applyTimeout)
	err = errors.Join(a.env.Journal.amend(&a.ref, detailOf(a.nodeChange)), previous.cancelTimer(ctx))
	if err == nil && a.keep != nil {
		_, err = a.keep(ctx)
	}
	return err
}
