package nextstart

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// This file extracts the addresses to which an unsealer sends its keys. Scripts usually build them in a loop.

const (
	// anyText stands for a part of an address that is known only at run time.
	anyText = "*"
	// maxAddresses and maxNesting limit the expansion of variables.
	maxAddresses, maxNesting = 2 * maxPods, 4
)

var (
	// unsealAddress matches the address of the CLI, and that of an HTTP request, in a script without quotes.
	unsealAddress = regexp.MustCompile(`(?:\b(?:VAULT|BAO)_ADDR=|\s--?address[= ])([^\s;|&]+)|([^\s=]+)/v1/sys/unseal`)
	anyURL        = regexp.MustCompile(`https?://[^\s,;\]]+`)
	// runsElsewhere matches a command whose connections start in another pod or on another host.
	runsElsewhere = regexp.MustCompile(`\b(kubectl|oc)\b.*\b(exec|port-forward)\b|\bssh\s`)
	// discoversPods matches the settings of a program that finds the pods through the API server.
	discoversPods = regexp.MustCompile(`(?i)selector|label|kubectl`)

	loop          = regexp.MustCompile(`\bfor\s+(\w+)\s+in\s+([^;\n]*)`)
	assignment    = regexp.MustCompile(`(?:^|[\s;&(])(\w+)=((?:"[^"]*"|'[^']*'|[^\s;&|"'])*)`)
	numberRange   = regexp.MustCompile(`\$\(seq (\d{1,3}) (\d{1,3})\)|\{(\d{1,3})\.\.(\d{1,3})\}`)
	shellVariable = regexp.MustCompile(`\$(?:(\w+)|\{(\w+)(?::?-([^${}]*))?\}|.*)`)
	withoutQuotes = strings.NewReplacer(`"`, "", `'`, "")

	// computes matches the commands that set variables to values that are known only at run time.
	computes   = regexp.MustCompile(`\(\([^)]*|\b(?:let|read)\s[^;\n<|&]*|\w+\+=`)
	identifier = regexp.MustCompile(`[A-Za-z_]\w*`)
)

// addresses returns where a container may send the keys. One that is or contains anyText is not fully known.
func (u *Unsealer) addresses(c corev1.Container, pod corev1.Pod) (all []string) {
	env := environmentOf(&u.pod, c, pod)
	script := VariableReference.ReplaceAllStringFunc(u.script(c), func(reference string) string {
		return cmp.Or(env[strings.Trim(reference, "$()")], reference)
	})
	expressions, direct := []string{env["VAULT_ADDR"], env["BAO_ADDR"]}, u.pod.UnsealsDirectly(c)
	for _, m := range unsealAddress.FindAllStringSubmatch(withoutQuotes.Replace(script), -1) {
		expressions = append(expressions, m[1]+m[2])
	}
	settings := script
	if !direct {
		settings += u.settings(c, env)
		expressions = append(expressions, anyURL.FindAllString(withoutQuotes.Replace(settings), -1)...)
	}
	if runsElsewhere.MatchString(script) || variableLoader.MatchString(" "+script) || !direct && discoversPods.MatchString(settings) {
		return []string{anyText}
	}
	variables := scriptVariables(script, env)
	for _, expression := range expressions {
		all = append(all, variables.expand(expression, maxNesting)...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool { return address == "" })
}

// settings returns the variables and the mounted files of a container as one text.
func (u *Unsealer) settings(c corev1.Container, env map[string]string) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(env)) {
		text.WriteString("\n" + name + "=" + env[name])
	}
	files, _ := u.pod.MountedFiles(c)
	for _, f := range files {
		text.WriteString("\n" + string(f.Data))
	}
	return text.String()
}

// variables has every value that a variable of a script may have, by its name.
type variables map[string][]string

func scriptVariables(script string, env map[string]string) variables {
	all := variables{}
	for name, value := range env {
		all[name] = []string{value}
	}
	for _, m := range assignment.FindAllStringSubmatch(script, -1) {
		all[m[1]] = append(all[m[1]], withoutQuotes.Replace(m[2]))
	}
	for _, m := range loop.FindAllStringSubmatch(script, -1) {
		all[m[1]] = append(all[m[1]], withoutQuotes.Replace(expandRanges(m[2])))
	}
	for _, command := range computes.FindAllString(script, -1) {
		for _, name := range identifier.FindAllString(shellVariable.ReplaceAllString(strings.TrimLeft(command, "("), ""), -1) {
			all[name] = append(all[name], anyText)
		}
	}
	return all
}

// expandRanges replaces $(seq 0 2) and vault-{0..2} with their words.
func expandRanges(words string) string {
	at := numberRange.FindStringSubmatchIndex(words)
	if at == nil {
		return words
	}
	m := numberRange.FindStringSubmatch(words)
	first, _ := strconv.Atoi(m[1] + m[3])
	last, _ := strconv.Atoi(m[2] + m[4])
	start := strings.LastIndexAny(words[:at[0]], " \t") + 1
	suffix, rest, _ := strings.Cut(words[at[1]:], " ")
	expanded := words[:start]
	for n := first; n <= last; n++ {
		expanded += words[start:at[0]] + strconv.Itoa(n) + suffix + " "
	}
	return expanded + rest
}

// expand returns every text that an expression may become. A value of several words is a list.
func (v variables) expand(expression string, nesting int) (all []string) {
	at := shellVariable.FindStringSubmatchIndex(expression)
	if at == nil {
		return []string{expression}
	}
	m := shellVariable.FindStringSubmatch(expression)
	var words []string
	if nesting > 0 {
		for _, value := range v[m[1]+m[2]][:min(len(v[m[1]+m[2]]), maxAddresses)] {
			for _, expanded := range v.expand(value, nesting-1) {
				words = append(words, strings.Fields(expanded)...)
			}
			if len(words) > maxAddresses {
				break
			}
		}
	}
	if len(words) == 0 {
		words = []string{cmp.Or(m[3], anyText)}
	}
	rests := v.expand(expression[at[1]:], nesting)
	if len(words)*len(rests) > maxAddresses {
		return []string{anyText}
	}
	for _, word := range words {
		for _, rest := range rests {
			all = append(all, expression[:at[0]]+word+rest)
		}
	}
	return all
}
