package podspec

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// command simulates one command and returns its exit code and output.
func (r *probeRun) command(words []string) (exit int, out *string) {
	args := words[1:]
	switch name := path.Base(words[0]); name {
	case "vault", "bao":
		if slices.Contains(args, "status") {
			return r.state.status(args)
		}
	case "curl", "wget":
		return r.fetch(name, args)
	case "[", "test":
		return r.test(args), new("")
	case "grep", "egrep":
		return r.grep(args)
	case "cat", "tee":
		return 0, r.in
	case "true", ":", "echo", "printf", "sleep":
		return 0, nil
	case "false":
		return 1, new("")
	case "set":
		r.strict = r.strict || len(args) > 0 && strings.HasPrefix(args[0], "-") && strings.Contains(args[0], "e")
		return 0, new("")
	case "exit":
		r.exited = true
		if len(args) == 0 {
			return r.last, nil
		}
		n, err := strconv.Atoi(args[0])
		r.unsupported = r.unsupported || err != nil
		return n, nil
	case "exec", "command":
		if len(args) > 0 {
			exit, out = r.command(args)
			r.exited = r.exited || name == "exec"
			return exit, out
		}
	case "timeout":
		inner := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") && strings.Trim(a, "0123456789.smh") != "" })
		if inner > 0 {
			return r.command(args[inner:])
		}
	}
	return r.guess(), nil
}

// fetch simulates curl or wget. Without --fail, curl exits with 0 on an HTTP error.
func (r *probeRun) fetch(name string, args []string) (exit int, out *string) {
	strict := name == "wget"
	for _, a := range args {
		short := strings.HasPrefix(a, "-") && !strings.HasPrefix(a, "--")
		strict = strict || strings.HasPrefix(a, "--fail") || short && strings.Contains(a, "f")
	}
	for _, a := range args {
		_, requested, found := strings.Cut(a, "/v1/")
		if !found {
			continue
		}
		succeeds, known := r.state.responds("/v1/" + requested)
		if !known {
			break
		}
		if slices.ContainsFunc(args, func(a string) bool { return a == "-w" || strings.HasPrefix(a, "--write-out") }) {
			return exitCode(succeeds || !strict), nil
		}
		return exitCode(succeeds || !strict), new(r.state.body(requested))
	}
	return r.guess(), nil
}

// test simulates the test builtin for a comparison of two operands.
func (r *probeRun) test(args []string) int {
	if len(args) > 0 && args[len(args)-1] == "]" {
		args = args[:len(args)-1]
	}
	if len(args) != 3 || r.variable {
		return r.guess()
	}
	a, aErr := strconv.Atoi(args[0])
	b, bErr := strconv.Atoi(args[2])
	results := map[string]bool{"-eq": a == b, "-ne": a != b, "-lt": a < b, "-le": a <= b, "-gt": a > b, "-ge": a >= b}
	switch result, numeric := results[args[1]]; {
	case args[1] == "=" || args[1] == "==":
		return exitCode(args[0] == args[2])
	case args[1] == "!=":
		return exitCode(args[0] != args[2])
	case numeric && aErr == nil && bErr == nil:
		return exitCode(result)
	}
	return r.guess()
}

// grep simulates grep on the output of the previous command.
func (r *probeRun) grep(args []string) (exit int, out *string) {
	ignore, invert := "", false
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		for _, option := range args[0][1:] {
			switch option {
			case 'i':
				ignore = "(?i)"
			case 'v':
				invert = true
			case 'q', 'E', 's':
			default:
				return r.guess(), nil
			}
		}
		args = args[1:]
	}
	if len(args) != 1 || r.in == nil || r.variable {
		return r.guess(), nil
	}
	pattern, err := regexp.Compile(ignore + args[0])
	if err != nil {
		return r.guess(), nil
	}
	var found strings.Builder
	for line := range strings.Lines(*r.in) {
		if pattern.MatchString(strings.TrimSuffix(line, "\n")) != invert {
			found.WriteString(line)
		}
	}
	return exitCode(found.Len() > 0), new(found.String())
}

// status returns the exit code of `vault status`, and the parts of its output that probes look for.
func (state vaultState) status(args []string) (exit int, out *string) {
	asJSON := slices.ContainsFunc(args, func(a string) bool {
		return strings.Contains(a, "format") && strings.HasSuffix(a, "json") || a == "json"
	})
	const unsealedJSON = "{\n  \"initialized\": true,\n  \"sealed\": false,\n  \"ha_enabled\": true,\n"
	const unsealedTable = "Initialized             true\nSealed                  false\nHA Enabled              true\n"
	switch {
	case state == sealedVault && asJSON:
		return 2, new("{\n  \"initialized\": true,\n  \"sealed\": true,\n}\n")
	case state == sealedVault:
		return 2, new("Initialized             true\nSealed                  true\n")
	case state == standbyVault && asJSON:
		return 0, new(unsealedJSON + "  \"active_time\": \"0001-01-01T00:00:00Z\",\n}\n")
	case state == standbyVault:
		return 0, new(unsealedTable + "HA Mode                 standby\nActive Node Address     https://vault:8200\n")
	case asJSON:
		return 0, new(unsealedJSON + "  \"is_self\": true,\n  \"active_time\": \"2026-01-01T00:00:00Z\",\n}\n")
	}
	return 0, new(unsealedTable + "HA Mode                 active\nActive Since            2026-01-01T00:00:00Z\n")
}

// body returns the fields of a response that probes look for.
func (state vaultState) body(requested string) string {
	if state != sealedVault && strings.HasPrefix(requested, "sys/leader") {
		return fmt.Sprintf(`{"ha_enabled":true,"is_self":%t}`+"\n", state == activeVault)
	}
	return fmt.Sprintf(`{"initialized":true,"sealed":%t,"standby":%t}`+"\n", state == sealedVault, state != activeVault)
}

// responds reports whether a request for a path succeeds. known is false if that cannot be determined.
func (state vaultState) responds(at string) (succeeds, known bool) {
	why, known := succeedsWhileSealed(at)
	if state == sealedVault || !known {
		return why != "", known
	}
	folder, rawQuery, _ := strings.Cut("/"+strings.TrimLeft(at, "/"), "?")
	if folder != healthPath {
		return true, true
	}
	query, _ := url.ParseQuery(rawQuery) // Vault also uses the parameters that it can parse
	status := cmp.Or(query.Get("activecode"), "200")
	if state == standbyVault {
		// Vault versions differ in how they read a value that is not a boolean.
		accepted, err := strconv.ParseBool(query.Get("standbyok"))
		if err != nil && query.Has("standbyok") {
			return false, false
		}
		if !accepted {
			status = cmp.Or(query.Get("standbycode"), "429")
		}
	}
	code, err := strconv.Atoi(status)
	return code >= 200 && code < 400, err == nil
}
