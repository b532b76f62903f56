package report

import (
	"bytes"
	"strings"
	"testing"
)

func TestSubstitutionsStayText(t *testing.T) {
	r := &Report{Substitutions: []Substitution{{Object: "Secret <b>x\x1b[2J\n", Change: "generated", NotProven: "its content"}}}
	Judge(r, nil)
	var page bytes.Buffer
	if err := writeHTML(&page, r, nil); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(page.String(), "Secret &lt;b&gt;x") || !strings.Contains(page.String(), "its content") {
		t.Error("the page does not show the substitution as text")
	}
	if got, want := r.Substitutions[0].String(), "Secret <b>x\\u001b[2J : generated. Not proven: its content"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
