package alerts

import (
	"regexp"
	"strconv"
	"strings"
)

// matcher is a label matcher of PromQL. Prometheus' own parser would add its whole module to every program.
type matcher struct {
	label   string
	value   *regexp.Regexp
	negated bool
}

func (m matcher) matches(labels map[string]string) bool {
	return m.value.MatchString(labels[m.label]) != m.negated
}

// quoted matches a string in double quotes, single quotes or backticks.
const quoted = `"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|` + "`[^`]*`"

var firstMatcher = regexp.MustCompile(`^([a-zA-Z_]\w*|` + quoted + `)\s*(=~|!~|!=|=)\s*(` + quoted + `)\s*(?:,\s*|$)`)

// parseMatchers parses the text between the braces of a selector.
func parseMatchers(text string) (matchers []matcher, valid bool) {
	for rest := strings.TrimSpace(text); rest != ""; {
		parts := firstMatcher.FindStringSubmatch(rest)
		if parts == nil {
			return nil, false
		}
		label, operator := strings.Trim(parts[1], "\"'`"), parts[2]
		pattern, err := unquote(parts[3])
		if err != nil {
			return nil, false
		}
		if !strings.HasSuffix(operator, "~") {
			pattern = regexp.QuoteMeta(pattern)
		}
		value, err := regexp.Compile("^(?s:" + pattern + ")$")
		if err != nil {
			return nil, false
		}
		matchers = append(matchers, matcher{label: label, value: value, negated: operator[0] == '!'})
		rest = rest[len(parts[0]):]
	}
	return matchers, true
}

// toDoubleQuotes adapts the content of single quotes, which in Go enclose only one character.
var toDoubleQuotes = strings.NewReplacer(`\\`, `\\`, `\'`, `'`, `"`, `\"`)

func unquote(text string) (string, error) {
	if text[0] == '\'' {
		text = `"` + toDoubleQuotes.Replace(text[1:len(text)-1]) + `"`
	}
	return strconv.Unquote(text)
}
