package secretfile

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// ErrEmpty, like the other errors of ParseToken and ParseKeys, continues a sentence that starts with the file.
var ErrEmpty = errors.New("is empty")

var (
	// colorCodes are in output that was captured from a terminal, as with kubectl exec -t.
	colorCodes = regexp.MustCompile("\x1b\\[[0-9;]*m")
	// annotation matches a Markdown code fence or a comment on a line of its own. A key in base64 may start with //.
	annotation = regexp.MustCompile("(?m)^[ \t]*(?:```\\w* *|(?:#|//) .*)$")
	// kubectlNotice matches what kubectl exec adds to the output of a command.
	kubectlNotice = regexp.MustCompile(`(?m)^(?:Default(?:ed|ing) container |Use 'kubectl describe |Unable to use a TTY).*$`)
	// labeledToken matches the token in the table and YAML output of the Vault CLI, and in a shell assignment.
	labeledToken = regexp.MustCompile(
		`^(?:(?i:(?:initial )?root token|root_token|client_token|token):\s+|token\s+|(?:export\s+)?(?:VAULT|BAO)_TOKEN=)(\S+)$`)
	// anyToken matches what Vault may accept as a token. An operator can choose any ID.
	anyToken = regexp.MustCompile(`^[!#-z|~]+$`)
	// generatedToken matches the tokens that Vault generates.
	generatedToken = regexp.MustCompile(`^(hv)?[sbr]\.[\w.-]{20,}$`)
)

// secretText returns the text of a token or key file.
func secretText(content []byte) (string, error) {
	text, err := bounded.Text(content)
	if err != nil {
		return "", fmt.Errorf("cannot be read (%w)", err)
	}
	text = kubectlNotice.ReplaceAllString(colorCodes.ReplaceAllString(text, ""), "")
	if bounded.Trim(text) == "" {
		return "", ErrEmpty
	}
	return annotation.ReplaceAllString(text, ""), nil
}

// isJSON reports whether a text starts like a JSON object or array.
func isJSON(text string) bool { return strings.IndexAny(bounded.Trim(text), "{[") == 0 }

// decodeJSON is json.Unmarshal with errors that repeat nothing of the text.
func decodeJSON[T any](text string, into *T) error {
	err := json.Unmarshal([]byte(text), into)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("has invalid JSON on line %d", 1+strings.Count(text[:syntax.Offset], "\n"))
	}
	if err != nil {
		return errors.New("contains JSON that is not the output of the Vault CLI")
	}
	return nil
}

// unquoted removes the white space and quotes around a value.
func unquoted(text string) string { return strings.Trim(bounded.Trim(text), "\"'`“”‘’") }

// ParseToken extracts the token from the content of a token file. Its errors repeat nothing of the content.
func ParseToken(content []byte) ([]byte, error) {
	text, err := secretText(content)
	if err != nil {
		return nil, err
	}
	find := tokenInLines
	if isJSON(text) {
		find = tokenInJSON
	}
	token, err := find(text)
	switch {
	case err != nil:
		return nil, err
	case token == "":
		return nil, ErrEmpty
	case token == "null":
		return nil, errors.New(`contains "null", which jq prints for a missing field`)
	case !anyToken.MatchString(token):
		return nil, errors.New("contains a token with spaces, quotes or characters that are not ASCII")
	}
	// A token copied from a Kubernetes Secret is still encoded.
	if decoded, err := base64.StdEncoding.DecodeString(token); err == nil && generatedToken.MatchString(bounded.Trim(string(decoded))) {
		token = bounded.Trim(string(decoded))
	}
	return []byte(token), nil
}

func tokenInJSON(text string) (string, error) {
	var output struct {
		RootToken string `json:"root_token"`
		Auth      struct {
			ClientToken string `json:"client_token"`
		} `json:"auth"`
	}
	if err := decodeJSON(text, &output); err != nil {
		return "", err
	}
	if token := cmp.Or(output.RootToken, output.Auth.ClientToken); token != "" {
		return token, nil
	}
	return "", errors.New("contains JSON without root_token or auth.client_token")
}

// tokenInLines returns the token that has a label, or else the only word of the text.
func tokenInLines(text string) (string, error) {
	var labeled, bare []int
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		line, _, _ = strings.Cut(strings.Join(strings.Fields(bounded.Trim(line)), " "), " #")
		lines[i] = line
		if match := labeledToken.FindStringSubmatch(line); match != nil {
			labeled = append(labeled, i)
			lines[i] = match[1]
		} else if line != "" {
			bare = append(bare, i)
		}
	}
	candidates := labeled
	if len(labeled) == 0 {
		candidates = bare
	}
	if len(candidates) == 0 {
		return "", ErrEmpty
	}
	token := unquoted(lines[candidates[0]])
	if len(strings.Fields(token)) > 1 {
		return "", fmt.Errorf("has text other than a token on line %d", candidates[0]+1)
	}
	for _, i := range candidates[1:] {
		if unquoted(lines[i]) != token {
			return "", fmt.Errorf("must contain one token, but has different values on lines %d and %d", candidates[0]+1, i+1)
		}
	}
	return token, nil
}
