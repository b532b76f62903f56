package leak

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// This file finds credentials that have no format of their own, by the label or the command in front of them.

// span is the position of a credential in a text. An empty span means that no credential was found.
type span struct{ start, end int }

// logTime matches the timestamp that the kubelet adds to each line.
const logTime = `(?:\d{4}-\S+T\S+ )?`

// findCredentials returns the credentials in text, ordered by their start. They may overlap.
func findCredentials(text []byte) []span {
	found := labeledCredentials(text)
	for _, pattern := range credentialPrefixes {
		for _, match := range pattern.FindAllIndex(text, -1) {
			found = append(found, valueAt(text, match[1], wordEnd))
		}
	}
	for _, pattern := range proseCommands {
		for _, match := range pattern.FindAllSubmatchIndex(text, -1) {
			found = append(found, unlessProse(text, valueAt(text, match[2], wordEnd)))
		}
	}
	for _, pattern := range credentialGroups {
		for _, match := range pattern.FindAllSubmatchIndex(text, -1) {
			found = append(found, span{match[2], match[3]})
		}
	}
	for _, match := range mysqlAddress.FindAllIndex(text, -1) {
		if user := mysqlUser.FindSubmatch(lineBefore(text, match[0])); user != nil {
			found = append(found, span{match[0] - len(user[1]), match[0]})
		}
	}
	found = slices.DeleteFunc(found, func(s span) bool {
		return s.start == s.end || noCredential.Match(text[s.start:s.end]) || alreadyRedacted.Match(text[s.start:])
	})
	slices.SortFunc(found, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	return found
}

func compileAll(patterns ...string) (all []*regexp.Regexp) {
	for _, pattern := range patterns {
		all = append(all, regexp.MustCompile(pattern))
	}
	return all
}

// options matches the arguments of a command before the one with the credential.
const options = `(?: [^\s|;]+)*?`

// Each of these patterns starts with a literal, which makes searching long logs fast.
var (
	// credentialPrefixes match the text in front of a credential.
	credentialPrefixes = compileAll(
		`Unseal Key(?: \d+)?: +`, `Recovery Key(?: \d+)?: +`, `Root Token: +`, `API [Kk]ey: +`, `IDENTIFIED BY `,
		`curl`+options+` (?:-[a-zA-Z]*[uU] ?|--(?:proxy-)?user[ =])[^\s:'"]*:`,
		`mysql\w*`+options+` -p`, `sshpass -p ?`, `redis-cli`+options+` -a `, ` login`+options+` -p `,
	)
	// proseCommands match a word that is a credential in a command, but not in a sentence about that command.
	proseCommands = compileAll(
		`vault login(?: -\S+)* ([^\s=-][^\s=]*=*)(?:\s|$)`, `bao login(?: -\S+)* ([^\s=-][^\s=]*=*)(?:\s|$)`,
		`operator unseal(?: -\S+)* ([^\s-])`, `Bearer (\S)`,
	)
	// credentialGroups match a credential as their first group.
	credentialGroups = compileAll(
		`keys(?:_b64|_hex|_base64)?\\?": *\[([^\]]+)`, // the output of `vault operator init` as JSON
		`keys(?:_b64|_hex|_base64)?:((?:\s+`+logTime+`- \S+)+)`,
		`://[^\s/:"']*:((?:\d*[^\s"\d/][^\s"]*|\d+))@`, // a number with a slash is a port
		`://([\w-]{20,})@`,
		`curl`+options+` (?:-[a-zA-Z]*[uU] ?|--(?:proxy-)?user[ =])['"][^\s:'"]*:([^\n]*?)['"](?:\s|$)`,
		`PRIVATE KEY-----((?:(?:\s|\\n)+`+logTime+`[\w+/=]+)+)`,
		`eyJ[\w-]{8,}\.(eyJ[\w-]+\.[\w-]*)`, // a JWT, whose header is public
	)
	mysqlAddress = regexp.MustCompile(`@(?:tcp|unix)\(`)
	mysqlUser    = regexp.MustCompile(`\w:(\S+)$`)
)

var (
	// noCredential matches settings, references to a value elsewhere, and hashes in audit records.
	noCredential = regexp.MustCompile(`^(?:(?i:true|false|yes|no|null|<?nil>?|none|n/a|eof|empty|missing|invalid|expired|denied|timeout)` +
		`|\d{1,3}|\$[A-Z_]+|\$[{(].*|@(?:-|[/~].*|[\w./-]+\.[a-z]+)|<[\w -]+>|(?:/[a-z\d._-]+){2,}|hmac-sha256:\w+|[-*.…|>{}\[\]]+)[),.;:` + "`" + `]*$`)
	alreadyRedacted = regexp.MustCompile(`^(?:\(token |[(\[])redacted`)
	// prose matches a word, a name or a path, with its punctuation.
	prose = regexp.MustCompile("^[(`]?" + `(?:[a-z]+|(?:[A-Z][a-z]+)+|[A-Z_]+|\d{1,4}[a-z]{0,2})(?:[-/._:']+(?:[a-z]+|v\d|\d{1,4}))*` + "[)`:,.;/]*$")
	// objectName matches what the label "secret" usually introduces: the name of a Secret or of a key in the key store.
	objectName = regexp.MustCompile(`^[a-z\d./-]*(?:vault|unseal-|-token|-tls|[a-z]/[a-z])[a-z\d./-]*[:,.;]?$`)
)

// unlessProse returns value, unless it is rather the next word of a sentence.
func unlessProse(text []byte, value span) span {
	if prose.Match(text[value.start:value.end]) {
		return span{}
	}
	return value
}

// labelKind is what a label, such as DB_PASSWORD or --client-secret, reveals about its value.
type labelKind int

const (
	otherLabel labelKind = iota
	secretLabel
	passwordLabel
	headerLabel
)

// labelHints has a part of each label of a credential.
var labelHints = strings.Fields("pass pwd secret token key jwt cred auth cookie role pin otp sig")

// These expressions match a label in snake case.
var (
	// metadataName matches the labels of facts about a credential, such as TOKEN_FILE.
	metadataName = regexp.MustCompile(`_(?:file|path|dir|name|namespace|ref|ttl|type|accessor|polic(?:y|ies)|length|count|uses|` +
		`version|time|period|stdin|prefix|project|url|endpoint|audience|mount|shares|threshold)s?$`)
	passwordName = regexp.MustCompile(`pass(?:word|wd|phrase)|_(?:pass|pw)$|(?:db|pg)pass$|[a-z]_?pwd$`)
	headerName   = regexp.MustCompile(`(?:authorization|cookie|^x_.*(?:token|key))$`)
	secretName   = regexp.MustCompile(`(?:secret|token|jwt|credentials?|creds|role_?id|basic_auth|(?:^|_)(?:pass|pwd|pin|otp|sig|signature)|` +
		`(?:api|access|secret|private|unseal|recovery|encryption|master|account|signing|license|client|auth)_?keys?)` +
		`(?:_?(?:id|value|data|string|plain|b64|base64|hex|\d+))*$`)

	camelCase = regexp.MustCompile(`([a-z\d])([A-Z])`)
)

func kindOf(label string) labelKind {
	name := strings.ToLower(camelCase.ReplaceAllString(strings.TrimLeft(label, "-"), "${1}_$2"))
	name = strings.NewReplacer("-", "_", ".", "_").Replace(name)
	variable := label == strings.ToUpper(label) && (strings.Contains(label, "SECRET") || strings.Contains(label, "TOKEN"))
	switch {
	case metadataName.MatchString(name), label == "PWD", label == "OLDPWD":
		return otherLabel
	case passwordName.MatchString(name):
		return passwordLabel
	case headerName.MatchString(name):
		return headerLabel
	case secretName.MatchString(name), variable:
		return secretLabel
	}
	return otherLabel
}

func inLabel(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_' || c == '-' || c == '.'
}

// labeledCredentials finds the values that follow the label of a credential.
func labeledCredentials(text []byte) (found []span) {
	lower := bytes.Clone(text) // bytes.ToLower may change the positions
	for i, c := range lower {
		if c >= 'A' && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	kinds := map[string]labelKind{}
	for _, hint := range labelHints {
		for end := 0; ; {
			next := bytes.Index(lower[end:], []byte(hint))
			if next < 0 {
				break
			}
			start := end + next
			for end = start; end < len(text) && inLabel(lower[end]); {
				end++
			}
			for start > 0 && inLabel(lower[start-1]) {
				start--
			}
			kind, known := kinds[string(text[start:end])]
			if !known {
				kind = kindOf(string(text[start:end]))
				kinds[string(text[start:end])] = kind
			}
			if kind == otherLabel || text[end-1] == '.' { // the end of a sentence
				continue
			}
			value := valueOf(text, span{start, end}, kind)
			if !bytes.Equal(bytes.TrimLeft(lower[start:end], "-"), []byte("secret")) || !objectName.Match(text[value.start:value.end]) {
				found = append(found, value)
			}
		}
	}
	return found
}

// These expressions match the text between a label and its value.
var (
	assignment = regexp.MustCompile(`^(?:\\*["']\]?)?(?:=>?| +(?:=|:=|=>) +)`)
	colon      = regexp.MustCompile(`^(?: (?i:id|key))?(?:\\*["'] *)?: *`)
	valueField = regexp.MustCompile(`^\\*"?,?\s*` + logTime + ` *\\*"?value\\*"?: *`) // of an environment variable or a header
	nextArg    = regexp.MustCompile(`^(?: +|\\*", ?|\n` + logTime + ` *- )`)
	spaces     = regexp.MustCompile(`^[ \t]+(?:is:? +)?`)

	lineStart = regexp.MustCompile(`^` + logTime + `[\s<>-]*$`)
	scheme    = regexp.MustCompile(`^(?i:bearer|basic|token|negotiate) `)
)

// valueOf returns the value that follows a label.
func valueOf(text []byte, label span, kind labelKind) span {
	name, before, rest := text[label.start:label.end], lineBefore(text, label.start), text[label.end:]
	after := func(separator *regexp.Regexp) int { return label.end + len(separator.Find(rest)) }
	switch {
	case valueField.Match(rest):
		return valueAt(text, after(valueField), lineEnd)
	case assignment.Match(rest) && bytes.HasSuffix(before, []byte("'")) && rest[0] == '=': // `set -x` quotes the whole word
		return span{label.end + 1, label.end + 1 + len(singleQuoted.Find(rest[1:]))}
	case assignment.Match(rest) && (bytes.HasSuffix(before, []byte("?")) || bytes.HasSuffix(before, []byte("&"))):
		return valueAt(text, after(assignment), parameterEnd)
	case assignment.Match(rest):
		return valueAt(text, after(assignment), wordEnd)
	case colon.Match(rest):
		start := after(colon)
		value := valueAt(text, start, wordEnd)
		endsLine := len(bytes.TrimSpace(text[value.end:value.end+lineEnd(text[value.end:])])) == 0
		switch {
		case value.start > start: // quoted
			return value
		case string(name) == "PASS": // the result of a test
			return span{}
		case lineStart.Match(before) && text[start-1] == ' ': // YAML, or an HTTP header
			return valueAt(text, start, lineEnd)
		case kind == headerLabel && (name[0] < 'a' || name[0] == 'x' || scheme.Match(text[start:])):
			return value
		case endsLine && (kind == passwordLabel || bytes.ContainsRune(name, '_')), kind == passwordLabel && text[start-1] == ':':
			return value
		}
		return unlessProse(text, value)
	case name[0] == '-' && nextArg.Match(rest):
		if start := after(nextArg); !bytes.HasPrefix(text[start:], []byte("-")) {
			return valueAt(text, start, wordEnd)
		}
	case spaces.Match(rest) && (kind == passwordLabel || bytes.ContainsRune(name, '_') || lineStart.Match(before)): // a table, or SQL
		value := valueAt(text, after(spaces), wordEnd)
		if value.start > after(spaces) && kind == passwordLabel {
			return value
		}
		if !bytes.ContainsRune(bytes.TrimRight(text[value.start:value.end], "="), '=') { // not the next field of a log line
			return unlessProse(text, value)
		}
	}
	return span{}
}

var (
	openingQuote = regexp.MustCompile(`^(?:\[ ?)?(\$?'|\\*")`)
	// singleQuoted matches up to the closing quote, including the two ways in which a shell escapes a quote.
	singleQuoted = regexp.MustCompile(`^(?:'\\''|'"'"'|''|[^'\n])*`)
	// endOfWord matches white space, an escaped line break, or a quote that closes the surrounding string.
	endOfWord = regexp.MustCompile(`\s|$|\\+[nr]|\\*["'](?:[\s,;:)\]}]|$)`)
)

// valueAt returns the value that starts at a position, without its quotes. length determines the end of an unquoted one.
func valueAt(text []byte, start int, length func([]byte) int) span {
	opening := openingQuote.FindSubmatch(text[start:])
	if opening == nil {
		if bytes.HasPrefix(text[start:], []byte(`{"`)) || bytes.HasPrefix(text[start:], []byte(`{\"`)) {
			return span{} // the fields of an object have their own labels
		}
		start += len(scheme.Find(text[start:]))
		return span{start, start + length(text[start:])}
	}
	start += len(opening[0])
	line, quote := text[start:start+lineEnd(text[start:])], opening[1]
	if bytes.HasSuffix(quote, []byte("'")) {
		return span{start, start + len(singleQuoted.Find(line))}
	}
	for i := range line {
		// In the value, a quote has more backslashes. A backslash at its end has twice as many as the closing quote.
		escapes := i - len(bytes.TrimRight(line[:i], `\`))
		if line[i] == '"' && escapes%(2*len(quote)) == len(quote)-1 {
			return span{start, start + i + 1 - len(quote)}
		}
	}
	return span{start, start + len(line)} // the line was truncated
}

func wordEnd(text []byte) int { return endOfWord.FindIndex(text)[0] }

func parameterEnd(text []byte) int {
	value, _, _ := bytes.Cut(text[:wordEnd(text)], []byte("&"))
	return len(value)
}

// maxValue limits the search for the ends of a line, so that the time for a long line is not quadratic.
const maxValue = 8 << 10

func lineEnd(text []byte) int {
	line, _, _ := bytes.Cut(text[:min(len(text), maxValue)], []byte("\n"))
	return len(line)
}

// lineBefore returns the part of a line in front of a position.
func lineBefore(text []byte, at int) []byte {
	before := text[max(0, at-maxValue):at]
	return before[bytes.LastIndexByte(before, '\n')+1:]
}
