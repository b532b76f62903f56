package tls

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// trust describes how a client treats Vault's certificate.
type trust int

// The values of trust. A program that is not a Vault client is unclear.
const (
	unclear trust = iota
	verifies
	skips
	plain // uses plain HTTP, so there is no certificate
)

// call is one invocation of a program in a shell script.
type call struct {
	words []string
	// open means that there may be additional, unknown arguments.
	open bool
	env  environment
}

// wrappers run the program that is named after their own arguments.
var wrappers = []string{"command", "env", "exec", "nice", "sudo", "time", "timeout", "xargs"}

// clients are the programs whose arguments this package can interpret.
var clients = []string{"bao", "curl", "vault", "wget"}

// client returns the program that the call runs after any wrappers, its arguments, and the words before it.
func (c call) client() (name string, args, before []string) {
	for i, word := range c.words {
		name = path.Base(word)
		if slices.Contains(clients, name) {
			return name, c.words[i+1:], c.words[:i]
		}
		if !slices.Contains(wrappers, path.Base(c.words[0])) {
			return name, c.words[1:], nil
		}
	}
	return "", c.words, nil
}

// trust determines from a call's arguments and variables how it treats Vault's certificate.
func (c call) trust() trust {
	name, args, before := c.client()
	set := map[string]string{} // variables passed to env
	for _, word := range before {
		if variable, value, given := strings.Cut(word, "="); given {
			set[variable] = value
		}
	}
	result := unclear
	switch name {
	case "vault", "bao":
		result = trustOfVault(args, c.env.with(set))
	case "curl":
		result = trustOfCurl(args)
	case "wget": // never counts as verifying, because BusyBox wget may skip verification regardless of its flags
		if onlyPlainHTTP(args) {
			result = plain
		}
	}
	switch {
	case slices.ContainsFunc(args, skipFlag.MatchString):
		return skips
	case result == verifies && c.open:
		return unclear
	}
	return result
}

// skipFlag matches the flags that disable verification in vault, bao and wget.
var skipFlag = regexp.MustCompile(`^--?(tls-skip-verify|no-check-certificate)(=([1tT]|true|TRUE|True))?$`)

// maybeFlag matches similar flags of other programs, which may refer to a server other than Vault.
var maybeFlag = regexp.MustCompile(`^--?(insecure|insecure-skip-verify|skip-verify)(=([1tT]|true|TRUE|True))?$`)

// offline are the Vault CLI commands that do not act as a client of the server.
var offline = []string{"", "agent", "proxy", "server", "version", "-v", "-version", "--version", "-h", "-help", "--help"}

func trustOfVault(args []string, env environment) trust {
	if slices.Contains(offline, strings.Join(args[:min(len(args), 1)], "")) {
		return unclear
	}
	usesPlainHTTP := env.usesPlainHTTP()
	for i, arg := range args {
		name, value, given := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if arg == name || name != "address" {
			continue
		}
		if !given && i+1 < len(args) {
			value = args[i+1]
		}
		usesPlainHTTP = strings.HasPrefix(value, "http://")
	}
	switch {
	case usesPlainHTTP:
		return plain
	case env.skips() != "":
		return skips
	case len(env.hidden) > 0:
		return unclear
	}
	return verifies
}

// curlValues are the short options of curl that take a value, which may follow in the same word.
const curlValues = "AbcCdDeEFHKmoPQrtTuUwxXyYz"

// groupOf truncates a group of short options after the first that takes a value. next reports whether the value is
// the next word.
func groupOf(options string) (letters string, next bool) {
	if at := strings.IndexAny(options, curlValues); at >= 0 {
		return options[:at+1], at == len(options)-1
	}
	return options, false
}

func trustOfCurl(args []string) trust {
	var operands []string
	for i := 0; i < len(args); i++ {
		switch word := args[i]; {
		case word == "--insecure":
			return skips
		case word == "--config":
			return unclear
		case strings.HasPrefix(word, "--"):
		case strings.HasPrefix(word, "-"):
			letters, next := groupOf(word[1:])
			if strings.Contains(letters, "k") {
				return skips
			}
			if strings.Contains(letters, "K") { // a file with more options
				return unclear
			}
			if next {
				i++
			}
		default:
			operands = append(operands, word)
		}
	}
	switch {
	case onlyPlainHTTP(operands):
		return plain
	case slices.ContainsFunc(operands, func(o string) bool { return strings.HasPrefix(o, "https://") }):
		return verifies
	}
	return unclear
}

// onlyPlainHTTP reports whether the words include at least one URL, and all URLs use plain HTTP.
func onlyPlainHTTP(words []string) bool {
	http := slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "http://") })
	return http && !slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "https://") })
}
