package ops

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var ops08 = conformance.Check{
	ID: "OPS-08", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "Vault and its sidecar do not log at debug or trace level, and no pod in Vault's namespace logs a secret",
	Source:    "bank-vaults operator_client.go:352,365,369 (keys in logs at debug level)",
	Observe: "reads the log level from the arguments and environment of both containers, Vault's configuration files and sys/config/state/sanitized; scans the current and previous logs of all containers for every secret in the key store, in all encodings and with a positive control, " +
		"and for text that looks like a Vault token; scans the logs of the other pods in the namespace for the key store's secrets, because one of them may unseal Vault. A run with faults repeats the check after them. The check does not change the log level of a running stack; the sidecar's own tests cover its debug output",
	Duration: 6 * time.Second,
	// Every restarted pod is unsealed again, which could log the keys.
	RepeatAfterFaults: true,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Logs contain secrets or are too verbose",
		Impact:  "Anyone with access to the log storage can read secrets that are logged.",
		Fix:     "Set the log level to info, and rotate every secret that appeared in a log.",
		Example: "log_level = \"info\"\n",
	},
}

var _ = conformance.It(ops08, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	levels, err := logLevels(ctx, r.Target)
	r.Unchecked("the log level", err)
	if err := notVerbose(levels); err != nil {
		return err
	}
	scanner, err := r.Scanner(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	logs, err := scanLogs(ctx, r.Target, pods, scanner)
	if err != nil {
		return r.ObservationError(err)
	}
	others, coverage, err := scanOtherPods(ctx, r.Target, r.Rand, scanner)
	r.Unchecked("the logs of other pods", err)
	r.Cover(coverage)
	logs = append(logs, others...)
	var size int64
	for _, l := range logs {
		size += l.bytes
	}
	r.Measure("logs_total", float64(len(logs)))
	r.Measure("logs_bytes", float64(size))
	r.Measure("secrets_searched_total", float64(scanner.Needles()))
	err = clean(logs, wantedLogs(r.Target, pods))
	if err == nil || errors.Is(err, errNoLog) {
		return r.ObservationError(errors.Join(err, checkFullyScanned(logs)))
	}
	return err
})

// errNoLog means that a required log is missing or empty. A container's log is empty if it has logged nothing since
// the last rotation.
var errNoLog = errors.New("cannot check the logs for secrets")

// clean verifies that the logs contain no secrets or debug lines. It returns errNoLog if a required log is missing
// or empty, or if there are no pods.
func clean(logs []scanned, wanted []string) error {
	size := map[string]int64{}
	var words []string
	for _, l := range logs {
		size[l.name] += l.bytes
		for _, f := range l.found {
			words = append(words, fmt.Sprintf("%s in the log of %s", f, l.name))
		}
		if len(l.found) == 0 && l.tokens > 0 {
			words = append(words, fmt.Sprintf("text that looks like a Vault token in %d lines of the log of %s", l.tokens, l.name))
		}
	}
	if len(words) > 0 {
		return fmt.Errorf("the logs contain secrets: %s (see bank-vaults operator_client.go:352)", strings.Join(words, "; "))
	}
	for _, l := range logs {
		if l.debug > 0 {
			return fmt.Errorf("%d lines in the log of %s are at level DEBUG; set the log level to info or higher", l.debug, l.name)
		}
	}
	for _, name := range wanted {
		if size[name] == 0 {
			return fmt.Errorf("the log of %s is empty: %w", name, errNoLog)
		}
	}
	if len(wanted) == 0 {
		return fmt.Errorf("no Vault pods found: %w", errNoLog)
	}
	return nil
}
