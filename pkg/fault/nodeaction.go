package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// nodeAction is a change that a command on the node made to a container. Another command undoes it, run either by
// Recover or by a timer on the node.
type nodeAction struct {
	nodeContainer
	ref Ref
	// release is the script that undoes the change. It prints a line for each thing that it undid, so empty output
	// means that nothing is left.
	release string
	// lifetime is the delay of the timer. keep, if set, maintains the change in new containers for that long.
	lifetime time.Duration
	keep     func(context.Context) (string, error)
	nodeChange
}

// nodeChange is the detail of a nodeAction's journal entry. Earlier releases wrote none.
type nodeChange struct {
	Pod types.UID `json:"pod"`
	// Args are the arguments of the release script.
	Args []string `json:"args,omitempty"`
	// Timer is the process group that runs the release script at Expires, in the Chaos Mesh daemon's container Daemon.
	Timer   string    `json:"timer,omitempty"`
	Daemon  string    `json:"daemon,omitempty"`
	Expires time.Time `json:"expires"`
}

// startAction records the change in the journal, starts a timer on the node that undoes it after lifetime, and calls do.
// It returns the output of do.
func (p nodeContainer) startAction(
	ctx context.Context, a nodeAction, lifetime time.Duration, do func(context.Context) (string, error),
) (*nodeAction, string, error) {
	if err := p.env.requireTools(ctx, p.node, "setsid"); err != nil {
		return nil, "", err
	}
	a.nodeContainer, a.lifetime = p, lifetime
	a.ref.Namespace, a.ref.Name = p.pod.Namespace, p.pod.Name+"/"+p.env.Container
	a.Pod, a.Daemon, a.Expires = p.pod.UID, p.daemon, time.Now().Add(lifetime+applyTimeout)
	a.ref.Detail = detailOf(a.nodeChange)
	if err := p.env.recordKill(ctx, lifetime, p.pod.Name); err != nil {
		return nil, "", err
	}
	if err := p.env.Journal.Begin(a.ref); err != nil {
		return nil, "", err
	}
	output := ""
	var err error
	a.Timer, err = p.runDetached(ctx, lifetime, a.release, a.Args...)
	if err == nil {
		err = p.env.Journal.amend(&a.ref, detailOf(a.nodeChange))
	}
	if err == nil {
		output, err = do(ctx)
	}
	if err != nil {
		return nil, "", errors.Join(err, a.Recover(context.WithoutCancel(ctx)))
	}
	return &a, output, nil
}

// Recover undoes the change and waits until nothing is left to undo. If the pod is gone, so is the change.
func (a *nodeAction) Recover(ctx context.Context) error {
	if _, err := a.undo(ctx); err != nil {
		return fmt.Errorf("undoing %s: %w", a.ref, err)
	}
	if err := a.cancelTimer(ctx); err != nil {
		return err
	}
	return a.env.Journal.Done(a.ref)
}

// cancelTimer keeps the timer from undoing a later change by an operator.
func (a *nodeAction) cancelTimer(ctx context.Context) error {
	if a.Timer == "" {
		return nil
	}
	if _, err := a.env.onNode(ctx, a.node, cancelScript, a.Timer); err != nil {
		return fmt.Errorf("canceling the timer that undoes %s: %w", a.ref, err)
	}
	return nil
}

// undo runs the release script until it prints nothing, and reports whether it undid anything.
func (a *nodeAction) undo(ctx context.Context) (undone bool, err error) {
	retry := kube.Retry{Interval: pollEvery, Timeout: applyTimeout, Pending: "the node did not respond in time"}
	err = retry.Do(ctx, func(ctx context.Context) error {
		output, err := a.run(ctx, a.release, a.Args...)
		output = strings.TrimSpace(output)
		if err != nil || output == "" {
			return err
		}
		undone = true
		return fmt.Errorf("not undone yet: %s", output)
	})
	return undone, err
}

// changeLifetime is what a nodeAction ends with, unless it is undone.
type changeLifetime uint8

const (
	endsWithProcess changeLifetime = iota
	endsWithPod
)

// undoByScript returns the undo function for a nodeAction in the journal of a dead run.
func undoByScript(release string, lifetime changeLifetime) undo {
	return func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
		_, container, ok := strings.Cut(ref.Name, "/")
		if !ok {
			return false, fmt.Errorf("%s does not name a container", ref)
		}
		env := &Env{Config: r.config, Client: r.client, Chaos: r.chaos, Namespace: ref.Namespace, Container: container}
		return env.undoAction(ctx, Entry{At: r.entry.At, Ref: ref}, release, lifetime)
	}
}

// undoAction undoes the nodeAction of a journal entry, if it can still be in effect.
func (e *Env) undoAction(ctx context.Context, entry Entry, release string, lifetime changeLifetime) (bool, error) {
	ref := entry.Ref
	name, _, _ := strings.Cut(ref.Name, "/")
	p, err := e.findContainer(ctx, name)
	if apierrors.IsNotFound(err) || errors.Is(err, errNotRunning) && lifetime == endsWithProcess {
		return false, nil // the change ended with the process
	}
	if err != nil {
		return false, err
	}
	a := &nodeAction{nodeContainer: p, ref: ref, release: release}
	replaced := p.pod.CreationTimestamp.After(entry.At.Add(time.Minute)) // allows for clock skew
	if ref.Detail != "" {
		if err := json.Unmarshal([]byte(ref.Detail), &a.nodeChange); err != nil {
			return false, fmt.Errorf("reading the journal entry of %s: %w", ref, err)
		}
		replaced = a.Pod != p.pod.UID
	}
	if replaced {
		return false, nil // the change ended with the pod
	}
	timerSurvived := a.Timer != "" && a.Daemon == p.daemon
	expired := time.Now().After(a.Expires)
	if timerSurvived && expired && ref.Kind == kindStoppedProcess {
		return false, a.keepStopped(ctx)
	}
	undone, err := a.undo(ctx)
	if err == nil && timerSurvived && !expired {
		err = a.cancelTimer(ctx)
	}
	return undone, err
}
