package target

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file interprets the free text of unsealer in the target file.

var (
	// placeholderValue matches a value that its author has yet to fill in.
	placeholderValue = regexp.MustCompile(`^(todo|to do|tbd|tba|tbc|fixme|xxx+|change ?me|unknown|planned|wip)( |$)| (todo|tbd|fixme|planned)$`)
	// deniesUnsealer matches a value that starts by stating that nothing unseals Vault automatically.
	deniesUnsealer = regexp.MustCompile(`^(none|nobody|nothing|no|not|n/a|manual|manually|by hand)( |$)`)
	// mentionsPeople matches a value that names people, and mentionsProgram one that also names something automatic.
	mentionsPeople = regexp.MustCompile(
		`\b(manual|manually|hand|on[ -]?call|humans?|people|person|engineers?|admins?|operators|key[ -]?holders?|runbook)\b|\b(team|sres?)$`)
	mentionsProgram = regexp.MustCompile(
		`\b(deployment|statefulset|daemonset|cron ?job|job|side-?car|container|hook|controller|bot|auto\w*)\b|unsealer`)
)

// descriptionOf returns the words of a value in lowercase. A name keeps its hyphens and slashes.
func descriptionOf(value string) string {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '/' }
	words := strings.FieldsFunc(strings.ToLower(value), separates)
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "-" }), " ")
}

// manualUnseal reports whether the target file states that there is no unsealer, or that people unseal Vault.
func (f File) manualUnseal() bool {
	text := descriptionOf(f.Unsealer)
	return meansNone(f.Unsealer) || deniesUnsealer.MatchString(text) ||
		mentionsPeople.MatchString(text) && !mentionsProgram.MatchString(text)
}

// unsealer returns the unsealer that the target file specifies, or "". A placeholder such as TODO specifies nothing, so
// discovery searches the cluster.
func (f File) unsealer() string {
	if f.manualUnseal() || placeholderValue.MatchString(descriptionOf(f.Unsealer)) {
		return ""
	}
	return f.Unsealer
}

// meansNone reports whether the value of a field that names a component declares that the component is absent.
func meansNone(value string) bool {
	words := strings.FieldsFunc(strings.ToLower(value), func(r rune) bool { return !unicode.IsLetter(r) })
	return value != "" && slices.Contains([]string{
		"", "none", "nobody", "no one", "nothing", "no", "false", "off", "null", "n a",
		"manual", "manually", "manual unseal", "by hand", "hand", "human", "humans", "people",
	}, strings.Join(words, " "))
}
