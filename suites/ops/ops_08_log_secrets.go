package ops

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/static"
)

var ops08 = conformance.Check{
	ID: "OPS-08", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Title:     "no pod logs a secret, and debug logging is off",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault and its sidecar do not log at debug or trace level, and no pod in Vault's namespace logs a secret",
	Source:    "bank-vaults operator_client.go:352,365,369 (keys in logs at debug level)",
	Observe: "reads the log level from the arguments and environment of both containers, Vault's configuration files and sys/config/state/sanitized; scans the current and previous logs of all containers in Vault's namespace: " +
		"by value for the keys and tokens that the run has, in all encodings and with a positive control, and by format and context for other unseal keys, recovery keys and tokens. " +
		"A run with restarts or faults, including the profile failover, also follows the logs during them, because a log is deleted with its pod. The check does not change the log level of a running stack; the sidecar's own tests cover its debug output",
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

var (
	verboseLog  = conformance.Cause{ID: "verbose-log-level", Legacy: true, Problem: "The log level is debug or trace"}
	secretInLog = conformance.Cause{ID: "secret-in-log", Legacy: true}
)

var _ = conformance.Assert(ops08, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the log levels")
	levels, err := logLevels(ctx, r.Target)
	r.Unchecked("the log level", err)
	tooVerbose := r.Proven(notVerbose(levels)) // the scan still runs: accepting the level must not hide a secret
	r.By("scanning the logs for secrets")
	needles, err := r.Target.Needles(ctx)
	r.Unchecked("for the values of this Vault's keys and tokens", err)
	newScanner := leak.NewTested
	if len(needles) == 0 { // a shape still proves a leak
		newScanner = leak.New
	}
	scanner := conformance.Observe(newScanner(needles...))
	pods := conformance.Observe(r.Target.Pods(ctx))
	logs, err := scanLogs(ctx, r.Target, pods, scanner)
	r.Unchecked("the logs of Vault's pods", err)
	others, coverage, err := scanOtherPods(ctx, r.Target, r.Rand, scanner)
	r.Unchecked("the logs of other pods", err)
	r.Cover(coverage)
	logs = append(logs, others...)
	warnAboutLimits(r, logs, needles)
	r.Measure("logs_total", float64(len(logs)))
	r.Measure("logs_bytes", totalBytes(logs))
	r.Measure("secrets_searched_total", float64(scanner.Needles()))
	err = r.Intercept(ctx, func(g Gomega) { g.Expect(logs).To(haveNoSecretsOrDebugLines(wantedLogs(r.Target, pods))) })
	if err == nil || errors.Is(err, errNoLog) {
		return r.ObservationError(errors.Join(err, checkFullyScanned(logs)))
	}
	return r.Proven(errors.Join(tooVerbose, err))
})

var _ = conformance.Lint(ops08, conformance.Static{
	Body: static.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
		return notVerbose(configuredLevels(start.Spec, levelVariables(r.Target), start.ConfigTexts()))
	}),
	Remaining: "the contents of the logs", Settings: []string{"VAULT_LOG_LEVEL", "log_level", "args"},
})

// errNoLog means that a required log is missing or empty. A container's log is empty if it has logged nothing since
// the last rotation.
var errNoLog = errors.New("cannot check the logs for secrets")

// haveNoSecretsOrDebugLines also fails, with errNoLog, if a required log is missing or empty, or if no pod exists.
func haveNoSecretsOrDebugLines(wanted []string) OmegaMatcher {
	return conformance.Matcher(func(logs []scanned) error {
		size := map[string]int64{}
		var words []string
		for _, l := range logs {
			size[l.name] += l.bytes
			words = append(words, l.leaks("the log of "+l.name)...)
		}
		if len(words) > 0 {
			return secretInLog.Errorf("", "the logs contain secrets: %s (see bank-vaults operator_client.go:352)", strings.Join(words, "; "))
		}
		for _, l := range logs {
			if l.debug > 0 {
				return verboseLog.Errorf("", "%d lines in the log of %s are at level DEBUG; set the log level to info or higher", l.debug, l.name)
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
	})
}
