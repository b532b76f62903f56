package report

import (
	"os"
	"strings"
	"testing"
)

func TestPainter(t *testing.T) {
	on, failed := Painter{enabled: true}, Check{ID: "TLS-01", Status: Failed, Reason: "TLS is off"}
	for verdict, color := range map[Verdict]string{Certified: green, VerdictPassed: green, NotCertified: red, Infrastructure: yellow} {
		if got := on.Verdict(verdict, "x"); got != "\x1b["+color+"mx\x1b[0m" {
			t.Errorf("%s: %q", verdict, got)
		}
	}
	if got := on.Line(failed); !strings.Contains(got, "\x1b[31m") || strings.NewReplacer("\x1b[31m", "", "\x1b[0m", "").Replace(got) != Line(failed) {
		t.Errorf("a failed check: %q", got)
	}
	if got := PainterFor(new(strings.Builder)).Line(failed); got != Line(failed) {
		t.Errorf("without a terminal: %q", got)
	}
}

func TestColorRequiresATerminalThatAllowsIt(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	for _, c := range []struct {
		noColor, term string
		want          bool
	}{{"", "xterm", true}, {"1", "xterm", false}, {"", "dumb", false}} {
		t.Setenv("NO_COLOR", c.noColor)
		t.Setenv("TERM", c.term)
		if got := PainterFor(terminal).enabled; got != c.want {
			t.Errorf("%+v: colored: %t", c, got)
		}
	}
}
