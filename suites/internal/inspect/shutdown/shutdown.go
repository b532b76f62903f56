// Package shutdown determines from a pod's command and preStop hook whether SIGTERM reaches Vault.
package shutdown

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// PreStop describes the hook of Vault's container.
type PreStop struct {
	// Delay is how long the hook certainly sleeps before it sends a signal.
	Delay time.Duration
	// Signals means that it may stop Vault by itself, and Kills that it does so with SIGKILL.
	Signals, Kills bool
}

var (
	killPrograms = []string{"kill", "pkill", "killall"}
	killCall     = regexp.MustCompile(`\b(p?kill|killall)\b`)
	// otherKill matches a signal that does not shut Vault down, or that goes to the shell.
	otherKill   = regexp.MustCompile(`\bp?kill +(-(SIG)?(QUIT|HUP|USR[12]|0)\b|(-\w+ +)?1\b)`)
	sigkillFlag = regexp.MustCompile(` (-|-s )(9|KILL|SIGKILL) `)
)

// PreStopOf evaluates the hook of the next start.
func PreStopOf(start *nextstart.Start) (hook PreStop) {
	l := start.Vault().Lifecycle
	switch {
	case l == nil || l.PreStop == nil:
		return hook
	case l.PreStop.Sleep != nil:
		return PreStop{Delay: time.Duration(l.PreStop.Sleep.Seconds) * time.Second}
	case l.PreStop.Exec == nil:
		return hook
	}
	command := l.PreStop.Exec.Command
	file, _ := shell.Read(command)
	if mounted, err := start.FileAt(shell.ScriptFile(command)); err == nil {
		file, command = shell.Parse(string(mounted.Data)), []string{string(mounted.Data)}
	}
	if file == nil {
		return PreStop{Signals: true}
	}
	hook.Signals = killCall.MatchString(otherKill.ReplaceAllString(strings.Join(command, " "), ""))
	for _, one := range podspec.Unconditional([]string{"sh", "-c", shell.Source(file)}, podspec.Object{}) {
		switch words, program := one.Words, (podspec.Call{Words: one.Words}).Program(); {
		case one.Background:
		case slices.Contains(killPrograms, program):
			text := strings.Join(words, " ") + " "
			hook.Kills = sigkillFlag.MatchString(text) && namesServer.MatchString(strings.Join(command, " "))
			return hook
		case program == "sleep" && len(words) == 2:
			if seconds, err := strconv.ParseFloat(strings.TrimSuffix(words[1], "s"), 64); err == nil {
				hook.Delay += time.Duration(seconds * float64(time.Second))
			}
		case strings.HasSuffix(program, ".sh"): // its content is unknown
			hook.Signals = true
		}
	}
	return hook
}

var (
	namesServer = regexp.MustCompile(`\b(vault|bao)\b`)
	// initProcesses send a signal only to their child, unless a flag names its process group.
	initProcesses = []string{"tini", "tini-static", "dumb-init"}
)

// SignalBlocker returns what a shell does that keeps SIGTERM from Vault, or "". hidden explains why that is unknown.
func SignalBlocker(command []string, open func(path string) (podspec.File, error)) (why string, hidden error) {
	if program := path.Base(command[0]); slices.Contains(initProcesses, program) {
		at := 1 + slices.IndexFunc(command[1:], func(word string) bool { return !strings.HasPrefix(word, "-") })
		flags := command[1:max(at, 1)]
		if at == 0 || slices.Contains(flags, "-g") || program == "dumb-init" && !slices.Contains(flags, "--single-child") && !slices.Contains(flags, "-c") {
			return "", nil
		}
		command = command[at:]
	}
	p := processTree{open: open}
	p.command(command, "", 0)
	switch {
	case p.reached:
		return "", nil
	case p.blocker == "" && p.hidden == nil && len(command) > 0:
		return "", fmt.Errorf("the command starts Vault through %s, which is not in a Secret or ConfigMap", cmp.Or(shell.ScriptFile(command), "a program"))
	case p.blocker == "":
		return "", p.hidden
	}
	return p.blocker, nil
}
