package diagnose

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// The longest text of an entry before and after its redaction, in bytes.
const maxRawLength, maxLength = 1200, 400

// kind is the meaning of an entry.
type kind int

const (
	ordinary  kind = iota
	notice         // a normal event, or a step of Vault's start or of an election
	problem        // a warning or an error
	quit           // the Go runtime's response to SIGQUIT
	postponed      // why the sidecar does not move the leadership
	stopped
	crashed
	oomKilled
	// The remaining kinds are the milestones of a takeover.
	moved // by the sidecar
	lockAcquired
	setupStarted
	setupComplete
	leadershipLost
)

// messages are parts of the log messages of Vault, OpenBao and the sidecar. The first match counts.
var messages = []struct {
	text string
	kind kind
}{
	{"core: acquired lock, enabling active operation", lockAcquired},
	{"core: post-unseal setup starting", setupStarted},
	{"core: post-unseal setup complete", setupComplete},
	{"core: post-unseal setup failed", leadershipLost},
	{"core: leadership lost", leadershipLost},
	{"moving leadership away from", moved},
	{"postponing a move of the leadership", postponed}, {"the active Vault is degraded", postponed},
	{"SIGQUIT: quit", quit},
	{"[WARN", problem}, {"[ERROR", problem}, {"core: ", notice}, {"raft: e", notice},
}

type entry struct {
	report.LogLine
	pod     string
	kind    kind
	pattern string // the text without its values; empty if the entire text matters
	weight  weight
}

func byTime(a, b entry) int { return a.At.Compare(b.At) }

// similarity is equal for the entries that one line with a count can represent.
type similarity struct {
	source, text string
	at           time.Time
}

func (e entry) similarity() similarity {
	if e.kind >= lockAcquired {
		return similarity{e.Source, e.Text, e.At}
	}
	return similarity{source: e.Source, text: cmp.Or(e.pattern, e.Text)}
}

var (
	auditMarks = []string{"hmac-sha256:", `"request":{`, `"auth":{`, "<json:object"}
	ownTime    = regexp.MustCompile(`^(?:time=)?\d{4}-\d\d-\d\dT\S+ `)
	logValues  = regexp.MustCompile(` \w+=.*|\d+`)
	logNumbers = regexp.MustCompile(`\d+`)
	errorWords = regexp.MustCompile(`(?i)\b(?:errors?|invalid|fatal|panic|failed|cannot|unable|denied)\b`)
	// stackLine matches what the Go runtime prints after a panic or SIGQUIT: goroutines, calls, files and registers.
	stackLine = regexp.MustCompile(`^(?:goroutine \d+ .*:|created by \S+.*|\S+\([0-9a-fx?{},._ ]*\)|\S+(?:\.go|\.s|>):\d+(?: \S*0x\w+)*|` +
		`\.\.\..* frames elided\.\.\.|PC=0x.*|\w{2,6} +0x[0-9a-f]+|-----)$`)
)

// parseLine reads a line in Vault's text or JSON format, or any other text. It rejects empty lines, audit records and
// stack traces.
func parseLine(line []byte) (e entry, ok bool) {
	if slices.ContainsFunc(auditMarks, func(mark string) bool { return bytes.Contains(line, []byte(mark)) }) {
		return e, false
	}
	e.Text = shorten(strings.TrimSpace(ownTime.ReplaceAllString(asText(line), "")), maxRawLength)
	if stackLine.MatchString(e.Text) {
		return e, false
	}
	if !strings.HasPrefix(e.Text, "[INFO") && errorWords.MatchString(e.Text) {
		e.kind = problem
	}
	for _, m := range messages {
		if strings.Contains(e.Text, m.text) {
			e.kind = m.kind
			break
		}
	}
	variable := logValues
	if e.kind == problem || e.kind == postponed { // the cause is often in a value
		variable = logNumbers
	}
	e.pattern = variable.ReplaceAllString(e.Text, "")
	return e, e.Text != ""
}

// asText converts a JSON line of Vault or of package slog to Vault's text format, and returns any other unchanged.
func asText(line []byte) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(line, &fields) != nil || fields["@message"] == nil && fields["msg"] == nil {
		return string(line)
	}
	take := func(names ...string) (value string) {
		for _, name := range names {
			if json.Unmarshal(fields[name], &value) == nil {
				delete(fields, name)
				break
			}
		}
		return value
	}
	take("@timestamp", "time")
	text := "[" + strings.ToUpper(take("@level", "level")) + "] "
	text += strings.TrimPrefix(take("@module")+": ", ": ") + take("@message", "msg")
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		text += " " + name + "=" + string(fields[name])
	}
	return text
}

// shorten cuts a text between words, because a part of a secret would not be recognized.
func shorten(text string, length int) string {
	if len(text) <= length {
		return text
	}
	return text[:strings.LastIndexByte(text[:length], ' ')+1] + "…"
}
