//go:build e2e && linux

package robustness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// The operator in this file knows no remedy. It only does what the stack's messages say.

const (
	// commandTimeout exceeds the two minutes for which a rotation can wait.
	commandTimeout = 4 * time.Minute
	// reactionTime is how long advice must persist. An operator does not act on a transient state.
	reactionTime = 5 * time.Second
	// repeats is how often the operator runs a command again, without a fault and with a healthy Vault.
	repeats = 2
	// upgradeKeyLife leaves a standby time to read the new encryption key, and its sidecar to notice.
	upgradeKeyLife = 20 * time.Second
)

var (
	commandAdvice = regexp.MustCompile(`bootstrap ((?:rotate|break-glass|take-over|recover-quorum)` +
		`(?: --[a-z-]+(?: (?:vault[\w@,.-]*\w|[0-9a-f]{8}[\w.]*\b))?)*)`)
	flagAdvice    = regexp.MustCompile(`(--from|--supersede) ((?:vault|[0-9a-f]{8})[\w@,.-]*\w)`)
	volumeAdvice  = regexp.MustCompile(`delete the PVC of (vault-\d) and then the pod`)
	restartAdvice = regexp.MustCompile(`delete this pod|delete only the pod`)
)

// advisedCommand returns the first command that a message names, or nil.
func advisedCommand(message string) []string {
	match := commandAdvice.FindStringSubmatch(message)
	if match == nil {
		return nil
	}
	return strings.Fields(match[1])
}

// command runs a subcommand in a pod's sidecar. The error includes the end of its output.
func (w *world) command(p *pod, stdin []byte, args ...string) (message string, err error) {
	c := p.container(sidecarContainer)
	if c == nil {
		return "", fmt.Errorf("pod %s does not exist", p)
	}
	if args[0] == "rotate" || args[0] == "migrate" {
		defer w.deleteUpgradeKeys(p)()
	}
	w.logf("%s: bootstrap %s", p, strings.Join(args, " "))
	output, err := c.exec(bytes.NewReader(stdin), append([]string{"/usr/local/bin/bootstrap"}, args...)...)
	if err == nil {
		p.d.completed[strings.Join(args, " ")] = time.Now()
		w.logf("it has succeeded")
		return "", nil
	}
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "{") {
			message += line
		}
	}
	err = fmt.Errorf("bootstrap %s: %w: %s", args[0], err, strings.TrimSpace(message))
	w.logf("%v", err)
	return message, err
}

// deleteUpgradeKeys saves most of the two minutes after which Vault does so.
func (w *world) deleteUpgradeKeys(p *pod) (stop func()) {
	ctx, cancel := context.WithCancel(p.d.exists)
	raw, seen := p.d.vault(p.ip, w.token).Logical(), map[string]time.Time{}
	var worker sync.WaitGroup
	worker.Go(func() {
		for ; ctx.Err() == nil; delay.Sleep(ctx, time.Second) {
			list, _ := raw.ListWithContext(ctx, "sys/raw/core/upgrade/") // the rotation waits until an attempt succeeds
			if list == nil {
				continue
			}
			terms, _ := list.Data["keys"].([]any)
			for _, term := range terms {
				path := fmt.Sprint("sys/raw/core/upgrade/", term)
				if seen[path].IsZero() {
					seen[path] = time.Now()
				} else if time.Since(seen[path]) > upgradeKeyLife {
					_, _ = raw.DeleteWithContext(ctx, path)
				}
			}
		}
	})
	return func() {
		cancel()
		worker.Wait()
	}
}

// runUnderFault runs a command, and again after the fault if it has failed.
func (w *world) runUnderFault(p *pod, s step, args ...string) {
	w.t.Helper()
	began := time.Now()
	w.arm(s, p)
	_, err := w.command(p, nil, args...)
	for n := 0; err != nil; n++ {
		if n > repeats {
			w.fatalf("the command keeps failing: %v", err)
		}
		w.outlastFault()
		w.converge(p.d)
		if p.d.completed[strings.Join(args, " ")].After(began) { // /status has advised it
			break
		}
		_, err = w.command(p.d.active(), nil, args...)
	}
	w.requireFault()
}

// complete runs a command in the active pod without a fault.
func (w *world) complete(d *deployment, args ...string) {
	w.t.Helper()
	w.runUnderFault(d.active(), step{}, args...)
}

// load runs a command that puts data into an empty deployment, until it has some. It adds the flags that a refusal names.
func (w *world) load(d *deployment, s step, stdin []byte, args ...string) {
	w.t.Helper()
	w.require("empty pods", d.empty)
	began, operator := time.Now(), w.newOperator(d)
	w.arm(s, d.pods[0])
	w.require("data in "+d.id, func() error {
		if d.client.servedSince(began) {
			return nil
		}
		err := d.pods[0].empty()
		if err != nil {
			operator.followStatus()
			return d.describe()
		}
		message, err := w.command(d.pods[0], stdin, args...)
		w.outlastFault()
		for _, advised := range slices.Backward(flagAdvice.FindAllStringSubmatch(message, -1)) {
			args = append(args, advised[1:]...) // the last value of a flag applies, which is the first in the message
		}
		if restartAdvice.MatchString(message) {
			d.pods[0].replace()
		}
		return err
	})
	w.requireFault()
}

// converge follows the advice in /status until a deployment is healthy.
func (w *world) converge(d *deployment) {
	w.t.Helper()
	began, operator := time.Now(), w.newOperator(d)
	w.require("a healthy "+d.id, func() error {
		err := d.healthy(began)
		if err != nil {
			operator.followStatus()
		}
		return err
	})
}

// operator remembers since when each piece of advice has been given.
type operator struct {
	w     *world
	d     *deployment
	since map[string]time.Time
}

func (w *world) newOperator(d *deployment) *operator {
	return &operator{w: w, d: d, since: map[string]time.Time{}}
}

// followStatus follows at most one piece of advice.
func (o *operator) followStatus() {
	current := map[string]time.Time{}
	for _, p := range o.d.pods {
		s := p.status()
		for _, message := range append([]string{s.Why, s.Keys.Why}, slices.Sorted(maps.Values(s.Warnings))...) {
			name, action := o.understand(p, message, s.Answers && !s.Sealed)
			if action == nil {
				continue
			}
			since, known := o.since[name]
			if !known {
				since = time.Now()
			}
			current[name] = since
			if time.Since(since) > reactionTime {
				o.w.logf("following the advice of %s: %s", p, message)
				action()
				clear(o.since)
				return
			}
		}
	}
	o.since = current
}

func (o *operator) understand(p *pod, message string, unsealed bool) (name string, action func()) {
	command, volume := advisedCommand(message), volumeAdvice.FindStringSubmatch(message)
	switch {
	case command != nil && command[0] == "take-over" && !unsealed:
		return "", nil // production must not have been stopped
	case command != nil && command[0] == "take-over" && o.d != o.w.production:
		return "", nil
	case command != nil:
		return fmt.Sprint(p, command), func() { _, _ = o.w.command(p, nil, command...) } // the advice remains after a failure
	case volume != nil:
		return volume[0], o.d.pod(volume[1]).replaceWithVolume
	}
	return "", nil
}

// describe returns the pods' status as an error.
func (d *deployment) describe() (err error) {
	for _, p := range d.pods {
		s := p.status()
		err = errors.Join(err, fmt.Errorf("%s: ready %t, %s %s: %s; keys %s %s; warnings %v", p, p.ready.Load(), s.State, s.Role,
			s.Why, s.Keys.Result, s.Keys.Why, s.Warnings))
	}
	return err
}
