package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// finish restores the StatefulSet's update strategy and checks Vault's own record of the upgrade.
func (u *running) finish(ctx context.Context) {
	r := u.result
	if err := u.set.release(ctx); err != nil {
		r.Notes = append(r.Notes, "cannot restore the StatefulSet's update strategy: "+errortext.Why(err))
		r.Next = slices.Concat(r.Next, u.back.Setup(), []string{u.strategyCommand()})
	}
	r.judgeEnd(ctx, u.live)
	u.offerRollback()
}

// offerRollback adds the rollback for a Vault whose data the new version has written. last are its final steps.
func (u *running) offerRollback(last ...runbook.Step) {
	r, by := u.result, u.set.owner
	r.rollback = u.back.Back(last...)
	r.Back = runbook.Lines(r.rollback)
	if by.kind == selfHealing {
		suspend := fmt.Sprintf("First suspend %s, which would undo these commands. Resume it only after Git has image %s again", by.name, u.old)
		r.Back = slices.Insert(r.Back, 0, "# "+suspend+".")
		r.rollback[0].Why = suspend + ". " + r.rollback[0].Why
	}
	if warning := by.warning(r.Image, u.old); warning != "" && !u.set.readOnly {
		r.Notes = append(r.Notes, warning)
	}
}

// judgeEnd runs the checks that require a completed upgrade, in which all pods serve and vote.
func (r *Result) judgeEnd(ctx context.Context, l *live) {
	if l.votersUnknown != nil {
		r.Object(report.CannotTell, "cannot determine whether all pods are Raft voters: "+errortext.Why(l.votersUnknown))
	}
	switch has, err := l.history(ctx, r.To); {
	case err != nil:
		r.Notes = append(r.Notes, "cannot read Vault's version history: "+errortext.Why(err))
	case !has:
		r.Object(report.No, "Vault's version history (sys/version-history) does not include "+r.To)
	}
}

// judgeTemplate fails a completed upgrade if the next restart would undo it. upgraded is the image of the pods.
func (r *Result) judgeTemplate(ctx context.Context, t *target.Target, upgraded string) {
	template, err := t.Template(ctx)
	if err != nil {
		r.Object(report.CannotTell, "cannot determine which image a restarted pod gets: "+errortext.Why(err))
		return
	}
	image := t.ImageIn(template.Spec)
	tagged := versionOf(image)
	if image == upgraded || tagged != "" && vaultversion.IsVersion(r.To) && !vaultversion.IsOlder(tagged, r.To) {
		return
	}
	r.Object(report.No, fmt.Sprintf("the pods run %s, but StatefulSet %s has image %s, so a restarted pod "+
		"would run that image on the new version's data: set %s in the tool that deploys Vault now",
		upgraded, t.StatefulSet, image, upgraded))
}

// judgeOrder checks the pod changes against the required upgrade order. killed is the pod that a fault hit.
func (r *Result) judgeOrder(changes []Change, killed string) {
	r.Changes = changes
	several := slices.ContainsFunc(changes, func(c Change) bool { return c.Pod != changes[0].Pod })
	if several && !slices.ContainsFunc(changes, func(c Change) bool { return c.Active }) {
		r.Notes = append(r.Notes, "the upgrade order was not checked because the active pod is not labeled: add service_registration \"kubernetes\" to Vault's configuration")
	}
	for _, wrong := range wrongOrder(changes, r.To, killed) {
		r.Object(r.blame(), wrong)
	}
}

// judgeCluster returns ErrCluster if the Kubernetes API is unreachable at the end, which may have caused the results.
func (r *Result) judgeCluster(ctx context.Context, v *measure.Vault) error {
	err := v.Reach(ctx)
	if err == nil {
		return nil
	}
	r.Object(report.CannotTell, errortext.Why(err))
	return fmt.Errorf("%w: %w", ErrCluster, err)
}

// isSecondFailure reports whether a stop condition can explain why Vault did not become healthy. A halt cannot.
func isSecondFailure(stop error) bool {
	return errors.Is(stop, fault.ErrPodLost) || errors.Is(stop, fault.ErrOtherPodFailed)
}

func answerAfterStop(stop error) report.Answer {
	if errors.Is(stop, fault.ErrOtherPodFailed) {
		return report.No
	}
	return report.CannotTell
}

// judgeStop records the stop condition that was met, if any. If the last pod was already being replaced, the upgrade
// is complete nevertheless.
func (r *Result) judgeStop(stop error, complete bool) {
	r.podLost = errors.Is(stop, fault.ErrPodLost)
	if stop != nil && complete {
		r.Object(answerAfterStop(stop), "all pods were replaced, but "+errortext.Why(stop))
	}
}

// blame returns the answer for an outage or a wrong order, which a second failure can cause too.
func (r *Result) blame() report.Answer {
	if r.podLost {
		return report.CannotTell
	}
	return report.No
}

// halt leaves the pods as they are and adds recovery instructions. If the new version has not been active, pods that
// restart from now on get the old version.
func (u *running) halt(ctx context.Context, why error) {
	r, answer := u.result, report.No
	if errors.Is(why, context.Canceled) || errors.Is(why, context.DeadlineExceeded) {
		answer = report.CannotTell
	}
	if errors.Is(why, fault.ErrStopped) || errors.Is(why, errNotReplaced) || errors.Is(why, errMayNotReturn) {
		answer = answerAfterStop(why)
		r.Notes = append(r.Notes, "to resume the upgrade, run the same command again")
	}
	r.Object(answer, errortext.Why(why))
	pod := ""
	if s := (*stopped)(nil); errors.As(why, &s) && s.pod != "" {
		pod = s.pod
		r.Notes = append(r.Notes, "pod "+pod+": "+errortext.LastWords(ctx, u.vault.Client, u.vault.Namespace, pod, u.vault.Container))
	}
	members, err := u.live.members(ctx)
	if err != nil {
		r.Notes = append(r.Notes, "cannot determine which pods run the new version: "+errortext.Why(err))
	}
	var moved []string
	for _, m := range members {
		if m.image == u.roller.image {
			moved = append(moved, m.name)
		}
	}
	reverted := errors.Is(why, errReverted)
	if u.roller.wasActive {
		u.haltAfterTakeover(pod, reverted)
	} else {
		u.haltBeforeTakeover(ctx, moved, reverted)
	}
}

// haltAfterTakeover adds the instructions for a Vault whose data the new version has already written.
func (u *running) haltAfterTakeover(pod string, reverted bool) {
	r := u.result
	r.Next = []string{"# The new version has already been active. Fix the problem and run the command again to resume the upgrade."}
	if reverted {
		r.Next = append(r.Next, fmt.Sprintf("# Set image %s and updateStrategy OnDelete in %s now, and delete no pod until then: %s must not start on the new version's data.", u.set.next, u.set.owner.name, u.old))
	}
	if pod != "" {
		// This command changes nothing, so it need not verify its target like those of u.back.
		r.Next = append(r.Next, u.vault.Cluster.Kubectl(u.vault.Namespace)+" describe pod "+pod)
	}
	if u.set.readOnly {
		u.offerRollback()
	} else {
		u.offerRollback(runbook.Step{Why: "Restore the update strategy of the StatefulSet", Commands: []string{u.strategyCommand()}})
	}
}

// haltBeforeTakeover adds instructions for returning the moved pods to the old version. It reverts the template's
// image only if this upgrade set it.
func (u *running) haltBeforeTakeover(ctx context.Context, moved []string, reverted bool) {
	r := u.result
	var commands []string
	if u.set.readOnly || reverted {
		image := u.back.Kubectl("get statefulset %s -o jsonpath=%s", u.vault.StatefulSet, shell.Quote(fmt.Sprintf("{.spec.template.spec.containers[?(@.name==%q)].image}", u.vault.Container)))
		r.Next = append(r.Next, fmt.Sprintf("# Make sure that the image in %s is %s. The commands wait until the StatefulSet has it.", u.set.owner.name, u.old))
		commands = append(commands, runbook.Await(fmt.Sprintf(`[ "$(%s)" = %s ]`, image, shell.Quote(u.old)), "600",
			"The StatefulSet did not get the old image within 10 minutes: sync it, and repeat these commands."))
	} else if err := u.set.back(ctx, u.old); err != nil {
		r.Notes = append(r.Notes, "the StatefulSet still has the new image: "+errortext.Why(err))
		commands = append(commands, u.back.Kubectl("set image statefulset/%s %s=%s", u.vault.StatefulSet, u.vault.Container, u.old))
	}
	commands = append(commands, u.recreateCommands(moved)...)
	purpose := "return the upgraded pods to the old version"
	if !u.set.readOnly {
		purpose += " and restore the update strategy"
		commands = append(commands, u.strategyCommand())
	}
	r.Next = append(r.Next, "# The new version was never active. To "+purpose+", run:")
	r.Next = append(r.Next, u.back.Setup()...)
	// An interactive shell continues after a failed line, and would delete the next pod after a timeout.
	r.Next = append(r.Next, strings.Join(commands, " &&\n"))
}

// recreateCommands delete the pods one at a time. Each must be back before the next is deleted, to keep the quorum.
func (u *running) recreateCommands(pods []string) []string {
	var commands []string
	for _, name := range pods {
		commands = append(commands, u.back.Kubectl("delete pod %s", name))
		if u.back.OnlyActiveReady {
			commands = append(commands, u.back.AwaitUnsealed(name))
			continue
		}
		commands = append(commands,
			runbook.Await(u.back.Kubectl("wait pod/%s --for=condition=Ready --timeout=60s", name), "600",
				"Pod "+name+" was not Ready within 10 minutes: unseal it or see its log. When it is Ready, run the remaining commands."))
	}
	return commands
}

func (u *running) strategyCommand() string {
	unpinned := *u.set
	unpinned.uid = "" // the command verifies the UID itself, and lets the operator accept a recreated StatefulSet

	change, _ := json.Marshal(unpinned.released()) // strings and Kubernetes types always encode
	return u.back.Kubectl("patch statefulset %s -p '%s'", u.vault.StatefulSet, change)
}
