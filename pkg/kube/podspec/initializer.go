package podspec

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

var (
	initCall = regexp.MustCompile(`operator\s+init\b[^\n;|&]*|\b(curl|wget)\s[^\n;|&]*/sys/init\b[^\n;|&]*`)
	// initializes and onlyReads classify a match of initCall.
	initializes = regexp.MustCompile(`^operator|(PUT|POST)\b|\s(-d|--data|--post-)`)
	onlyReads   = regexp.MustCompile(`\s--?(status|help)\b`)
)

// InitCalls returns the start and the end of each command of a script that initializes Vault.
func InitCalls(script string) [][]int {
	return slices.DeleteFunc(initCall.FindAllStringIndex(script, -1), func(at []int) bool {
		call := script[at[0]:at[1]]
		return !initializes.MatchString(call) || onlyReads.MatchString(call)
	})
}

// Initializes reports whether a container's command, hooks or probes initialize Vault.
func (p *Pod) Initializes(c corev1.Container) bool {
	bankVaults := strings.Contains(c.Image, "bank-vaults")
	for _, trigger := range Triggers {
		for _, call := range p.Calls(c, trigger.Command(c)) {
			text := printed.ReplaceAllString(strings.ReplaceAll(call.Text, "\\\n", " "), "")
			if len(InitCalls(text)) > 0 || bankVaults && slices.Contains(call.Words, "--init") {
				return true
			}
		}
	}
	return false
}
