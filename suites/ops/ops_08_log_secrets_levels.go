package ops

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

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
		for _, level := range vaulthcl.Settings(text, "log_level") {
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
