package ops

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var ops08 = conformance.Check{
	ID: "OPS-08", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no pod logs a secret, and debug logging is off",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault and its sidecar do not log at debug or trace level, and neither a pod in Vault's namespace nor the unsealer logs a secret",
	Source:    "bank-vaults operator_client.go:352,365,369 (keys in logs at debug level)",
	Observe: "reads the log level from the arguments and environment of both containers, Vault's configuration files and sys/config/state/sanitized; scans the current and previous logs of all containers in Vault's namespace, and of the unsealer in any namespace: " +
		"by value for the keys and tokens that the run has, in all encodings and with a positive control, and by format and context for other unseal keys, recovery keys and tokens. " +
		"Every run with restarts or faults also follows the logs during them, because a log is deleted with its pod. The check does not change the log level of a running stack; the sidecar's own tests cover its debug output. " +
		"Logs are read for at most 45 seconds: all of Vault's and its unsealer's, and a sample of the others. Besides " +
		"Vault and its unsealer, 20 containers are followed at a time. The others are read when they exit or the run " +
		"ends",
	Duration: 6 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Logs contain secrets or are too verbose",
		Impact:  "Anyone with access to the log storage can read secrets that are logged.",
		Fix:     "Set the log level to info, and rotate every secret that appeared in a log.",
		Example: "log_level = \"info\"\n",
	},
}

var verboseLog = conformance.Cause{ID: "verbose-log-level", Legacy: true, Problem: "The log level is debug or trace"}

var _ = conformance.Assert(ops08, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the log levels")
	levels, err := logLevels(ctx, r.Target)
	r.Unchecked("the log level", err)
	tooVerbose := r.Proven(notVerbose(levels)) // the scan still runs: accepting the level must not hide a secret
	r.By("scanning the logs for secrets")
	needles, err := r.Target.Needles(ctx)
	r.Unchecked("for the values of this Vault's keys and tokens", err)
	pods := conformance.Observe(r.Target.Pods(ctx))
	follower := conformance.Observe(newLogFollower(ctx, r, needles))
	follower.stop(ctx)
	coverage := report.Coverage{What: "logs in namespace " + r.Target.Namespace, Checked: len(follower.started), Total: len(follower.started)}
	for _, u := range follower.unread {
		if errors.Is(u.err, errNotSampled) {
			coverage.Checked--
		} else if !u.source.external && !logRemoved(u.err) { // no profile requires access to another namespace
			r.Unchecked("the logs", u.err)
		}
	}
	r.Cover(coverage)
	incomplete := checkRequiredLogs(follower.logs, wantedLogs(r.Target, pods))
	follower.recordCoverage(r, incomplete)
	r.Measure("logs_total", float64(len(follower.logs)))
	r.Measure("logs_bytes", totalBytes(follower.logs))
	r.Measure("secrets_searched_total", float64(len(needles)))
	failure := r.Proven(errors.Join(tooVerbose, r.Violations(promisecheck.Custody(r.Log.Since(time.Now()))), checkDebugLines(follower.logs)))
	g.Expect(failure).To(Succeed(), failure)
	local := slices.DeleteFunc(follower.logs, func(l scanned) bool { return l.source.external })
	return r.ObservationError(errors.Join(incomplete, checkFullyScanned(local)))
})

var _ = conformance.Lint(ops08, conformance.Static{
	Body: nextstart.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
		levels := configuredLevels(start.Spec, levelVariables(r.Target), start.ConfigTexts())
		applyOverrides(levels, start)
		return notVerbose(levels)
	}),
	Remaining: "the contents of the logs", Settings: []string{"VAULT_LOG_LEVEL", "log_level", "args"},
})

// checkDebugLines finds a sidecar that logs below the level info.
func checkDebugLines(logs []scanned) error {
	for _, l := range logs {
		if l.debug > 0 {
			return verboseLog.Errorf("", "%d lines in the log of %s are at level DEBUG; set the log level to info or higher", l.debug, l.name)
		}
	}
	return nil
}

// checkRequiredLogs returns an error if a required log is missing or empty, or if no pod exists. A container's log is
// empty if it has logged nothing since the last rotation.
func checkRequiredLogs(logs []scanned, wanted []string) error {
	for _, name := range wanted {
		if !slices.ContainsFunc(logs, func(l scanned) bool { return l.name == name && l.bytes > 0 }) {
			return fmt.Errorf("the log of %s is empty: cannot check the logs for secrets", name)
		}
	}
	if len(wanted) == 0 {
		return errors.New("no Vault pods found: cannot check the logs for secrets")
	}
	return nil
}

// logLevels collects every place that sets Vault's log level, with its value. With an error, it returns those that
// it could read.
func logLevels(ctx context.Context, t *target.Target) (map[string]string, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	levels := configuredLevels(template.Spec, levelVariables(t), files)
	start, err := nextstart.Read(ctx, t)
	if err != nil {
		return levels, err
	}
	applyOverrides(levels, start)
	secret, err := t.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if err != nil {
		return levels, err
	}
	if level, ok := secret.Data["log_level"].(string); ok && level != "" {
		levels["sys/config/state/sanitized"] = level
	}
	return levels, nil
}

// applyOverrides corrects the level of Vault's variable, which may come from an object, or be replaced by a flag. The
// files still count, because Vault applies their level at every SIGHUP.
func applyOverrides(levels map[string]string, start *nextstart.Start) {
	level := start.TopSetting("log_level")
	if !level.Known || level.InFile {
		return
	}
	delete(levels, "VAULT_LOG_LEVEL of container "+start.Container)
	if level.Variable != "" {
		levels[level.Variable+" of container "+start.Container] = level.Value
	}
}

// levelVariables names the environment variable of each container that sets its
// log level.
func levelVariables(t *target.Target) map[string]string {
	variables := map[string]string{t.Container: "VAULT_LOG_LEVEL"}
	if t.SidecarContainer != "" {
		variables[t.SidecarContainer] = "LOG_LEVEL"
	}
	return variables
}

var levelFlag = regexp.MustCompile(`--?log-level[= ]"?([A-Za-z0-9+-]+)`)

// configuredLevels reads log levels from the commands of containers and from
// their variables, given by container, and from Vault's files.
func configuredLevels(spec corev1.PodSpec, variables map[string]string, files map[string]string) map[string]string {
	levels := map[string]string{}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		variable, ours := variables[c.Name]
		if !ours {
			continue
		}
		command := strings.Join(slices.Concat(c.Command, c.Args), " ")
		if match := levelFlag.FindStringSubmatch(command); match != nil {
			levels["the command line of container "+c.Name] = match[1]
		}
		for _, e := range c.Env {
			if e.Name == variable && e.Value != "" {
				levels[variable+" of container "+c.Name] = e.Value
			}
		}
	}
	for name, text := range files {
		for _, level := range vaulthcl.TopSettings(text, "log_level") {
			levels[target.SourceOf(name)] = level // the last setting wins
		}
	}
	return levels
}

// notVerbose returns an error if any level is below info, which is the default of Vault and the sidecar.
func notVerbose(levels map[string]string) error {
	var errs []error
	for _, place := range slices.Sorted(maps.Keys(levels)) {
		if verbose(levels[place]) {
			errs = append(errs, verboseLog.With(strings.ToLower(levels[place])).Errorf("", "%s sets the log level to %s, at which requests and keys may be logged; set it to info or higher", place, levels[place]))
		}
	}
	return errors.Join(errs...)
}

// verbose reports whether a Vault or slog level, such as INFO-1, is below info.
func verbose(level string) bool {
	switch strings.ToLower(level) {
	case "debug", "trace", "1", "2": // go-hclog's numeric levels
		return true
	}
	var named slog.Level
	return named.UnmarshalText([]byte(level)) == nil && named < slog.LevelInfo
}
