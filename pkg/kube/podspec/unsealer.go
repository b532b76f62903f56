package podspec

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

var (
	// unsealCall matches the unseal operation in the CLI, the HTTP API and common client libraries.
	unsealCall = regexp.MustCompile(`operator\s+unseal|sys/unseal|[.\s][uU]nseal\(|submit_unseal_key|bank-vaults\s+unseal`)
	// unsealerName matches the names of images and programs that exist to unseal Vault.
	unsealerName = regexp.MustCompile(`(?i)unseal|^vault-init$`)
	// notAnUnsealer matches names that only handle the keys, such as unseal-keys-backup.
	notAnUnsealer = regexp.MustCompile(`(?i)unseal[-_]?(key|secret|share)`)
	// printed matches comment lines and lines that only print text, such as instructions for an operator.
	printed = regexp.MustCompile(`(?m)^\s*(#.*|(echo|printf|logger)\s.*)$`)
	// aboutUnsealing matches any mention of unsealing or of a well-known unsealer.
	aboutUnsealing = regexp.MustCompile(`(?i)unseal|bank-vaults`)
)

// Unseals returns the evidence that a container unseals Vault, and the action that does it. The evidence is empty if
// there is none. A name counts only if the container runs a program whose behavior is unknown.
func (p *Pod) Unseals(c corev1.Container) (evidence string, by Trigger) {
	opaque := len(c.Command)+len(c.Args) == 0
	for _, trigger := range []Trigger{PostStart, Main, Startup, Readiness, Liveness} {
		for _, call := range p.Calls(c, trigger.Command(c)) {
			call.Text = p.Expand(c, call.Text)
			if how := call.unseals(); how != "" {
				return "its " + string(trigger) + " " + how, trigger
			}
			opaque = opaque || !call.isUtility()
		}
	}
	image, _ := kube.SplitTag(c.Image)
	switch {
	case opaque && NamesUnsealer(path.Base(image)):
		return "its image is " + c.Image, Main
	case opaque && NamesUnsealer(c.Name):
		return "its container is named " + c.Name, Main
	}
	return "", Main
}

// unseals describes how a command unseals Vault; empty if it does not.
func (c Call) unseals() string {
	operation := unsealCall.FindString(printed.ReplaceAllString(c.Text, ""))
	if c.Program() == "curl" || c.Program() == "wget" { // a notification may quote the command
		operation = unsealCall.FindString(strings.ReplaceAll(c.Text, "operator", ""))
	}
	switch {
	case slices.Contains([]string{"cat", "echo", "printf"}, c.Program()) && !strings.Contains(c.Text, ">"): // a message
	case operation != "" && c.Script != "":
		return "runs the script " + c.Script + ", which calls the unseal operation"
	case operation != "", !c.isUtility() && slices.Contains(c.Words, "unseal"):
		return "calls the unseal operation"
	}
	for _, word := range c.Words {
		name := path.Base(word)
		if !c.isUtility() && NamesUnsealer(name) && (name == c.Program() || path.Ext(name) == ".sh" || path.Ext(name) == ".py") {
			return "runs " + name
		}
	}
	return ""
}

// UnsealsDirectly reports whether a container submits keys with the CLI, curl, wget or bank-vaults. Unlike other
// programs, these connect to the address that they are given, and do not discover pods by themselves.
func (p *Pod) UnsealsDirectly(c corev1.Container) bool {
	image, _ := kube.SplitTag(c.Image)
	known := []string{"", "vault", "bao", "operator", "curl", "wget", "timeout", "bank-vaults"}
	for _, trigger := range Triggers {
		for _, call := range p.Calls(c, trigger.Command(c)) {
			isArgument := call.Program() == "unseal" && path.Base(image) == "bank-vaults"
			if isArgument || slices.Contains(known, call.Program()) && call.unseals() != "" {
				return true
			}
		}
	}
	return false
}

// NamesUnsealer reports whether the name of an image, a container or a program is that of an unsealer.
func NamesUnsealer(name string) bool {
	return unsealerName.MatchString(name) && !notAnUnsealer.MatchString(name)
}

// MayHoldKeys reports whether a container may handle unseal keys, given related names such as that of its workload.
// It is wider than [Pod.Unseals], for callers that must not miss an unsealer.
func MayHoldKeys(c corev1.Container, names ...string) bool {
	return slices.ContainsFunc(append(names, c.Name, c.Image, CommandLines(c)), aboutUnsealing.MatchString)
}
