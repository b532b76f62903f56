package bounded

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"Größe: 日本語 → [::]:8200 # a[0]": "Größe: 日本語 → [::]:8200 # a[0]",
		"👩\u200d💻":                 "👩\u200d💻",
		"a\n::error::b":            `a\n::error::b`,
		"a\rb\tc":                  `a\u000db c`,
		"\x1b[2J\u009b2J":          `\u001b[2J\u009b2J`,
		"a\u202eb\u2066c\u2028":    `a\u202eb\u2066c\u2028`,
		"\U000e0041":               `\udb40\udc41`,
		"\u00a0 ::add-mask::a":     "\u00a0 :\\u003aadd-mask::a",
		"a ##[error] ###vso[task]": `a ##\u005berror] ###vso\u005btask]`,
		"\x9b2J":                   "\ufffd2J",
	} {
		if got := Printable(text); got != want || Printable(got) != got {
			t.Errorf("%q: got %q, want %q, also when it is escaped again", text, got, want)
		}
	}
}

func TestFprintfEscapesOnlyTheArguments(t *testing.T) {
	var out strings.Builder
	_, err := Fprintf(&out, "%-3s\t%v %02d %q\n", "a", errors.New("b\nc"), 7, "d")
	if want := "a  \tb\\nc 07 \"d\"\n"; err != nil || out.String() != want {
		t.Errorf("got %q (%v), want %q", out.String(), err, want)
	}
}

func TestOutputDoesNotDependOnHowTextIsSplit(t *testing.T) {
	const text, want = "é\t::\n  ::error::\u202e ##vso[a]\x1b[31m\n", "é\t::\n  :\\u003aerror::\\u202e ##vso\\u005ba]\\u001b[31m\n"
	for at := range len(text) {
		var got strings.Builder
		out := NewOutput(&got)
		for _, part := range []string{text[:at], text[at:]} {
			if n, err := io.WriteString(out, part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if got.String() != want {
			t.Errorf("split at %d: got %q, want %q", at, got.String(), want)
		}
	}
}

func TestOutputKeepsAllowedSequences(t *testing.T) {
	var got strings.Builder
	_, err := io.WriteString(NewOutput(&got, "\x1b[31m"), "\x1b[31ma\x1b[8m")
	if want := "\x1b[31ma\\u001b[8m"; err != nil || got.String() != want {
		t.Errorf("got %q (%v), want %q", got.String(), err, want)
	}
}

func TestOutputKeepsTheMeaningOfJSON(t *testing.T) {
	const name = "\\##[error]\u202e\u0085\U000e0041\n::a"
	var text strings.Builder
	var got []string
	err := errors.Join(json.NewEncoder(NewOutput(&text)).Encode([]string{name}), json.Unmarshal([]byte(text.String()), &got))
	if err != nil || got[0] != name || strings.ContainsAny(text.String(), "\u202e\u0085") || strings.Contains(text.String(), "##[") {
		t.Errorf("%s decodes to %q (%v)", text.String(), got, err)
	}
}
