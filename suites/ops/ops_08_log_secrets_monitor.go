package ops

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/storedkeys"
)

var secretLoggedDuringFaults = conformance.Cause{
	ID:      "secret-logged-during-faults",
	Problem: "A restart or a fault writes a secret to a log",
	Fix:     "Change the script or the unsealer that logs it, for example by removing set -x. Then rotate the secret.",
}

var _ = conformance.Monitor(ops08, monitorLogs)

// monitorLogs fails for a type of secret that a container logs during the run, unless it had already done so at rest.
func monitorLogs(ctx context.Context, t *target.Target, secrets []leak.Needle) conformance.MonitorResult {
	scanner, err := leak.New(storedkeys.Searchable(secrets)...)
	if err != nil {
		return func(_ context.Context, r *conformance.Case) error { return r.ObservationError(err) }
	}
	follower := followLogs(ctx, t, scanner)
	// A log that is unreadable now only excuses less. The follower reports it if it stays unreadable.
	limited, cancel := context.WithTimeout(ctx, otherLogsTimeout)
	defer cancel()
	pods, _ := t.Pods(limited)
	own, _ := scanLogs(limited, t, pods, scanner)
	others, _, _ := scanOtherPods(limited, t, rand.New(rand.NewPCG(0, 0)), scanner)

	return func(ctx context.Context, r *conformance.Case) error {
		r.Unchecked("the logs", follower.stop(ctx))
		warnAboutLimits(r, follower.logs, secrets)
		if missed := slices.Compact(slices.Sorted(slices.Values(follower.missed))); len(missed) > 0 {
			r.Warn("some logs could not be read to their end during the faults (%d), such as %s", len(missed), strings.Join(missed[:min(len(missed), 5)], ", "))
		}
		known := map[loggedSecret]bool{}
		for _, log := range slices.Concat(own, others) {
			if log.addSecretsTo(known) {
				r.Warn("already at rest, there was %s", strings.Join(log.leaks("the log of "+log.name), " and "))
			}
		}
		var failures []error
		reported := map[string]map[loggedSecret]bool{} // by log, because each trial repeats the leak
		for _, log := range follower.logs {
			if reported[log.name] == nil {
				reported[log.name] = maps.Clone(known)
			}
			if log.addSecretsTo(reported[log.name]) {
				failures = append(failures, secretLoggedDuringFaults.Errorf("", "the logs contain secrets: %s", strings.Join(log.leaks("the log of "+log.name), "; ")))
			}
		}
		if len(failures) > 0 {
			return errors.Join(failures...)
		}
		return r.ObservationError(checkFullyScanned(follower.logs))
	}
}

// loggedSecret is a type of secret that a container logs, in any replica.
type loggedSecret struct{ workload, container, what string }

// addSecretsTo reports whether the log has a secret that was not yet known.
func (s scanned) addSecretsTo(known map[loggedSecret]bool) bool {
	before := len(known)
	add := func(what string) { known[loggedSecret{s.source.workload, s.source.container, what}] = true }
	for _, f := range s.found {
		add(f.Needle)
	}
	for _, shape := range s.shapes {
		add(string(shape.Kind))
	}
	if s.tokens > 0 {
		add("token")
	}
	return len(known) > before
}
