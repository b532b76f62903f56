package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// Messages about sealing in the log of Vault's container.
const (
	// Vault logs sealingMessage and sealedMessage at the start and at the end of every seal.
	sealingMessage = "marked as sealed"
	sealedMessage  = "vault is sealed"
	// The stack's supervisor logs endedMessage when it terminates a Vault that hangs between the two.
	endedMessage = "Vault hangs as it seals itself, and is ended"
	// Vault logs startedMessage once it is listening.
	startedMessage = "Vault server started! Log data will stream in below:"
	// With auto-unseal, the supervisor logs waitingMessage first, and a held Vault does not start.
	waitingMessage = "Vault waits for its sidecar before it starts"
)

// HeldSeal seals Vault in a pod the way an operator does to keep it sealed: it sets the hold annotation
// first. Unlike an operator's hold, it expires if the run is killed.
type HeldSeal struct {
	Env *Env
	Pod string
	// Seal sends the seal request to Vault in this pod. Vault accepts it only on the active pod.
	Seal func(context.Context) error
}

// Kind returns "held-seal".
func (f *HeldSeal) Kind() string { return "held-seal" }

// Target returns the pod name.
func (f *HeldSeal) Target() string { return f.Pod }

func (*HeldSeal) Terminates(corev1.Pod) bool { return false }
func (*HeldSeal) Obstacles() Obstacle        { return NoUnseal }

// runAnnotation returns the value of a run's annotations. It names the run, so that only holds set by runs are ever removed.
func runAnnotation(run string) string { return managedByValue + " run " + run }

// Inject sets the hold annotation and seals Vault.
func (f *HeldSeal) Inject(ctx context.Context) (Injected, error) {
	pod, err := f.Env.readPod(ctx, f.Pod, "before sealing it")
	if err != nil {
		return nil, err
	}
	if err := checkNoHold(pod); err != nil {
		return nil, err
	}
	last, err := f.Env.lastLogged(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	s := &sealed{fault: f, last: last, ref: Ref{Kind: KindHold, Namespace: f.Env.Namespace, Name: f.Pod}}
	if err := f.Env.Journal.Begin(s.ref); err != nil {
		return nil, err
	}
	if vault := f.Env.Target; vault != nil {
		if err := CheckHoldExpiry(vault.SidecarContainer, *pod); err != nil {
			f.Env.warnNoExpiry(s.ref, err)
		}
	}
	s.stopRenewing = RenewHold(ctx, f.Env.Client, s.ref, f.Env.RunID)
	err = f.Env.hold(ctx, f.Pod)
	if err == nil {
		err = s.seal(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sealing pod %s with a hold: %w", f.Pod, err), s.Recover(context.WithoutCancel(ctx)))
	}
	return s, nil
}

type sealed struct {
	fault *HeldSeal
	ref   Ref
	last  time.Time // time of the last log line before the fault, by the node's clock
	ended string    // the log line with endedMessage, if any

	stopRenewing func()
}

// seal sends the seal request. A Vault that hangs while sealing never responds, but if its container terminates it, the
// keys are out of memory anyway.
func (s *sealed) seal(ctx context.Context) error {
	err := s.fault.Seal(ctx)
	if err == nil {
		return nil
	}
	// The container may be replaced between the two reads, so read the current one first.
	for _, previous := range []bool{false, true} {
		s.ended, _ = s.logged(ctx, previous, endedMessage)
		if s.ended != "" {
			return nil
		}
	}
	began, _ := s.logged(ctx, false, sealingMessage)
	finished, logErr := s.logged(ctx, false, sealedMessage)
	if began != "" && finished == "" && logErr == nil {
		return fmt.Errorf("Vault hangs while sealing, "+
			"which can happen to a leader that was once partitioned (hashicorp/raft#612): restart the pod: %w", err)
	}
	return err
}

// logged returns the line with a message since the fault began, or "" if the log has none.
func (s *sealed) logged(ctx context.Context, previous bool, message string) (string, error) {
	log, err := s.fault.Env.loggedAfter(ctx, s.fault.Pod, previous, s.last)
	if err != nil {
		return "", err
	}
	return lineWith(log, message), nil
}

// Witness waits until Vault's log shows that it has sealed, which works even if it was unsealed again immediately. If
// Vault was terminated, it waits for the new process, which starts sealed or does not start.
func (s *sealed) Witness(ctx context.Context) (Witness, error) {
	awaited, before := sealedMessage, ""
	if s.ended != "" {
		awaited, before = startedMessage, s.ended+"; then: "
	}
	poll := witnessPoll{
		where: fmt.Sprintf("the log of container %s in pod %s: ", s.fault.Env.Container, s.fault.Pod), unseen: "it was not read in time",
	}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		line, err := s.logged(ctx, false, awaited)
		if line == "" && s.ended != "" {
			line, err = s.logged(ctx, false, waitingMessage)
		}
		if line == "" {
			return "since the seal request, it does not contain: " + awaited, false, err
		}
		return before + line, true, nil
	})
}

// lineWith returns the first line of a log with that message, as JSON or as text, or "".
func lineWith(log io.Reader, want string) string {
	for line, err := range bounded.Lines(log, bounded.LongestLine) {
		if err != nil {
			break
		}
		message := string(line.Text)
		var entry struct {
			Message string `json:"@message"`
		}
		if json.Unmarshal(line.Text, &entry) == nil {
			message = entry.Message
		}
		if strings.HasSuffix(strings.TrimSpace(message), want) {
			return strings.TrimSpace(string(line.Text))
		}
	}
	return ""
}

// Recover removes the hold, after which the sidecar unseals Vault.
func (s *sealed) Recover(ctx context.Context) error {
	s.stopRenewing()
	env := s.fault.Env
	_, err := releaseHold(ctx, env.Client, s.ref, env.ofThisRun)
	return env.Journal.finish(s.ref, owned.Warn(err))
}
