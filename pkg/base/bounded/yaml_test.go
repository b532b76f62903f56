package bounded

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

type sample struct {
	Namespace string            `json:"namespace"`
	Owner     string            `json:"owner,omitempty"`
	Port      int               `json:"port"`
	Zones     int               `yaml:"zones"`
	Plain     *bool             `json:"plain"`
	Versions  []string          `json:"versions"`
	Labels    map[string]string `json:"labels"`
	Hosts     []sampleHost      `json:"hosts"`
}

type sampleHost struct {
	Name  string   `json:"name"`
	Names []string `json:"names"`
}

var sampleFormat = Format[sample]{
	Name: "sample file", Example: "namespace: vault",
	Check: func(s *Source, _ *sample) error { return s.CheckSelectors("namespace") },
}

const sampleToken = "hvs.CAESIJ0123456789abcdefghijklmnop"

func utf16LE(text string) string {
	encoded := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = append(encoded, byte(unit), byte(unit>>8))
	}
	return string(encoded)
}

func TestParseReadsEverythingOrWarns(t *testing.T) {
	yes := true
	for name, c := range map[string]struct {
		text    string
		want    sample
		warning string
	}{
		"empty":                   {"# nothing\n", sample{}, ""},
		"BOM and CRLF":            {"\ufeffowner: a\r\nport: 1\r\n", sample{Owner: "a", Port: 1}, ""},
		"UTF-16":                  {utf16LE("owner: Jörg\r\n"), sample{Owner: "Jörg"}, ""},
		"JSON":                    {`{"owner": "a", "port": 1}`, sample{Owner: "a", Port: 1}, ""},
		"empty documents":         {"---\n---\nnamespace: a\n---\n# end\n", sample{Namespace: "a"}, ""},
		"two documents":           {"namespace: a\n---\nowner: b\n", sample{Namespace: "a", Owner: "b"}, ""},
		"scalars as written":      {"versions: [1.30, 2.0, 010, no, 2027-03-31]", sample{Versions: []string{"1.30", "2.0", "010", "no", "2027-03-31"}}, ""},
		"numbers and booleans":    {"port: \"8200\"\nzones: 2.0\nplain: Yes\n", sample{Port: 8200, Zones: 2, Plain: &yes}, ""},
		"no value":                {"owner:\nnamespace: null\n", sample{}, ""},
		"any case":                {"NameSpace: a", sample{Namespace: "a"}, ""},
		"empty is not unset":      {"labels: {}\nversions: []\nhosts:\n", sample{Labels: map[string]string{}, Versions: []string{}}, ""},
		"merge key":               {"hosts:\n- &a {name: a, names: [x]}\n- {<<: *a, name: b}\n", sample{Hosts: []sampleHost{{"a", []string{"x"}}, {"b", []string{"x"}}}}, ""},
		"trailing no-break space": {"namespace: a\u00a0\n", sample{Namespace: "a"}, ""},
		"ticket number":           {"owner: see ticket #123\n", sample{Owner: "see ticket"}, "line 1: owner ends at the #"},
		"comment":                 {"owner: a # 3 people\n", sample{Owner: "a"}, ""},
		"typographic quotes":      {"owner: “a”\n", sample{Owner: "“a”"}, "line 1: owner is in typographic quotes"},
	} {
		got, warnings, err := sampleFormat.Parse("a.yaml", []byte(c.text))
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v (%v), want %+v", name, got, err, c.want)
		}
		if all := strings.Join(warnings, "\n"); (all == "") != (c.warning == "") || c.warning != "" && !strings.HasPrefix(all, "sample file a.yaml: "+c.warning) {
			t.Errorf("%s: warnings %q, want %q", name, warnings, c.warning)
		}
	}
}

func TestParseErrorsNameLineAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"owner: a\n---\nnamespace: b\n":       "line 3: namespace is in a second YAML document",
		"owner: a\n---\nnamespace: @b\n":      "line 3: invalid YAML: a value starts with @",
		"namespace: a\nNamespace: b\n":        "line 2: namespace is already set on line 1",
		"owner: a\nowner: a\n":                "line 2: owner is already set on line 1",
		"port: 1\nownr: a\n":                  `line 2: unknown field "ownr" in the file: valid fields are namespace, owner, port, zones,`,
		"hosts:\n- name: a\n- nam: b\n":       `line 3: unknown field "nam" in hosts[1]: valid fields are name, names`,
		"owner: a\n---\nowner: b\n":           "line 3: owner is already set on line 1",
		"owner: a\n---\nprot: 1\n":            `line 3: unknown field "prot"`,
		"owner: a\n---\nport\n":               "line 3: the file must be a mapping",
		"owner\n---\nport: 1\n":               "line 1: the file must be a mapping",
		"owner: a\nOwner: b\n":                "line 2: owner is already set on line 1",
		"owner:\nnamespace:\n":                "line 2: namespace has no value",
		"owner: !urgent team\n":               "line 1: owner starts with !urgent, which YAML reads as a tag",
		"versions:\n- ! a\n":                  "line 2: versions[0] starts with !",
		"port: 82.5":                          "line 1: port must be an integer",
		"port: 1e99":                          "line 1: port is out of range",
		"zones: .nan":                         "line 1: zones must be an integer",
		"plain: maybe":                        "line 1: plain must be true or false",
		"versions: a, b":                      "line 1: versions must be a list: put the values in brackets",
		"hosts:\n  name: a\n":                 `line 2: hosts must be a list: start each entry with "- "`,
		"owner: {{ team }}":                   "line 1: owner must be a string: remove the brackets",
		"- owner: a":                          "line 1: the file must be a mapping (name: value), not a list; for example, namespace: vault",
		"owner:a":                             "line 1: the file must be a mapping (name: value) (the colon must be followed by a space)",
		"owner:a\nport: 1\n":                  "line 1: invalid YAML: the colon must be followed by a space",
		"owner = a\nport: 1\n":                `line 1: invalid YAML: write "name: value"`,
		"owner: a\nlabels:\n\ta: b\n":         "line 3: invalid YAML: the line is indented with a tab",
		"```yaml\nowner: a\n```\n":            "line 1: invalid YAML: the line is a Markdown code fence",
		"port: 1\nowner:\u00a0a\nzones: 1\n":  "line 2: invalid YAML: the line contains a no-break space",
		"labels:\n\u00a0\u00a0owner: b\n":     "line 2: owner is not indented with regular spaces; the line contains a no-break space",
		"port: 1\nowner: @platform\n":         "line 2: invalid YAML: a value starts with @: put it in quotes",
		"port: 1\nversions: [*]\n":            "line 2: invalid YAML: a value starts with *: put it in quotes",
		"port: 1\nowner: team: platform\n":    "line 2: invalid YAML: the value contains a colon: put it in quotes",
		"port: 1\nowner: \"C:\\Users\"\n":     "line 2: invalid YAML: a backslash in double quotes",
		"versions:\n- a\n- !ACT-05\n":         `line 3: versions[1] starts with !, which YAML reads as a tag: put it in quotes, as in "!ACT-05"`,
		"port: 1\nversions: [a, !ACT-05]\n":   `line 2: versions[1] starts with !, which YAML reads as a tag: put it in quotes, as in "!ACT-05"`,
		"port: 1\nowner: J\xf6rg\n":           "line 2: the text is not UTF-8",
		"port: 1\nowner: a\x00\n":             "line 2: the text is not UTF-8, or contains a NUL character",
		"port: 1\nlabels: &a {<<: *a}\n":      "line 2: the merge key (<<) in labels must refer to another mapping",
		"port: 1\n" + sampleToken + ": a\n":   `line 2: unknown field "[redacted]"`,
		"port: 1\nplain: " + sampleToken + "": "line 2: plain must be true or false",
	} {
		_, _, err := sampleFormat.Parse("a.yaml", []byte(text))
		if err == nil || !strings.HasPrefix(err.Error(), "sample file a.yaml: "+want) || strings.Contains(err.Error(), sampleToken) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestLaterDocuments(t *testing.T) {
	list := Format[[]sampleHost]{Name: "list", Check: func(s *Source, hosts *[]sampleHost) error {
		for i, host := range *hosts {
			if host.Name == "" {
				return s.Errorf(fmt.Sprintf("[%d].name", i), "name is required")
			}
		}
		return nil
	}}
	for rest, want := range map[string]string{
		"- name: b":    "",
		"- names: [b]": "line 3: name is required",
		"- name: [b]":  "line 3: name of entry 2 must be a string",
		"name: b":      "line 3: the file must be a list",
		"- name: @b":   "line 3: invalid YAML",
	} {
		got, _, err := list.Parse("a.yaml", []byte("- name: a\n---\n"+rest))
		if want == "" && len(got) != 2 {
			t.Errorf("%q: got %v (%v), want both documents", rest, got, err)
		}
		if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v (%v), want the error %q", rest, got, err, want)
		}
	}
}

func TestAliasesAreLimited(t *testing.T) {
	text := "hosts:\n- &a {names: [" + strings.Repeat("x,", 2000) + "]}\n" + strings.Repeat("- *a\n", 2000)
	if _, _, err := sampleFormat.Parse("a.yaml", []byte(text)); err == nil || !strings.Contains(err.Error(), "aliases expand to more than") {
		t.Errorf("got %v, want the limit", err)
	}
}

func TestLoadLogsEachWarningOnce(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	path := filepath.Join(t.TempDir(), "a.yaml")
	if _, err := sampleFormat.Load(path); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "cannot read the sample file") {
		t.Errorf("missing file: %v", err)
	}
	if err := os.WriteFile(path, []byte("owner: a #1"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, err := sampleFormat.Load(path); err != nil || got.Owner != "a" {
			t.Fatalf("got %+v (%v)", got, err)
		}
	}
	if strings.Count(log.String(), path+": line 1: owner") != 1 {
		t.Errorf("log %q, want one warning", &log)
	}
}

func TestRedact(t *testing.T) {
	for _, secret := range []string{sampleToken, strings.ToUpper(sampleToken), "s." + strings.Repeat("a1", 12), strings.Repeat("0f", 33), strings.Repeat("4jY+", 11)} {
		if got := Redact(fmt.Sprintf("unknown check %q: fix it", secret)); got != `unknown check "[redacted]": fix it` {
			t.Errorf("got %q", got)
		}
	}
	key := strings.Repeat("4jY+", 11)
	if got := Redact(fmt.Sprintf("keys=%s %[1]s,%[1]s [%[1]s]", key)); got != "keys=[redacted] [redacted],[redacted] [[redacted]]" {
		t.Errorf("got %q", got)
	}
	const harmless = `host "vaults.example.org" in /home/jane/projects/vault/production/certificates/ca.pem`
	if got := Redact(harmless); got != harmless {
		t.Errorf("got %q", got)
	}
}

func TestCheckJSON(t *testing.T) {
	for _, item := range []string{"{},", "0,", "["} {
		if err := CheckJSON([]byte(`{"checks":[` + strings.Repeat(item, mostEntries))); !errors.Is(err, ErrTooLarge) {
			t.Errorf("a long list of %q: %v", item, err)
		}
		if err := CheckJSON([]byte(`{"log":["\"` + strings.Repeat(item, mostEntries) + `"]}`)); err != nil {
			t.Errorf("a long string of %q: %v", item, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"owner: a\n---\nport: 1\n", "hosts:\n- &a {name: ! a}\n- {<<: [*a]}\n", "? {}\n: - !!binary x\n", "owner: “", "\ta", strings.Repeat("[", 100)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, messages, err := sampleFormat.Parse("a.yaml", []byte(text))
		if err != nil {
			messages = append(messages, err.Error())
		}
		for _, message := range messages {
			if !strings.HasPrefix(message, "sample file a.yaml: line ") || strings.Contains(message, "\n") {
				t.Errorf("%q, want one line that names the file and the line", message)
			}
		}
	})
}
