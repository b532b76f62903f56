package run

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// runFlag is a flag of a run, bound to a field of Options.
type runFlag struct {
	name, usage string
	// kind is the name of the type, and text the argument or the default value.
	kind, text string
	err        error // of the argument
	parse      func(text string) error
	// ownOnly ignores a flag of the same name that the importing program defines.
	ownOnly bool
}

// unshared marks a flag whose name test programs may have used for their own purposes before it was added.
func (f *runFlag) unshared() *runFlag {
	f.ownOnly = true
	return f
}

func stringFlag(field *string, name, usage string) *runFlag {
	return &runFlag{name: name, usage: usage, kind: "string", text: *field, parse: func(text string) error {
		*field = text
		return nil
	}}
}

func boolFlag(field *bool, name, usage string) *runFlag {
	return &runFlag{name: name, usage: usage, kind: "bool", text: strconv.FormatBool(*field), parse: func(text string) error {
		*field = text == "true"
		return nil
	}}
}

// listItem matches the text between two commas. A comma in braces, as in a PromQL selector, separates nothing.
var listItem = regexp.MustCompile(`(?:\{(?:"(?:\\.|[^"\\])*"|[^}])*\}|[^,])+`)

// listFlag is a comma-separated list.
func listFlag(field *[]string, name, usage string) *runFlag {
	return &runFlag{name: name, usage: usage, kind: "strings", text: strings.Join(*field, ","), parse: func(text string) error {
		*field = nil
		for _, item := range listItem.FindAllString(text, -1) {
			item = strings.TrimSpace(item)
			if item != "" {
				*field = append(*field, item)
			}
		}
		return nil
	}}
}

// countFlag is a non-negative integer.
func countFlag[T int | int64](field *T, name, usage string) *runFlag {
	return &runFlag{name: name, usage: usage, kind: "int", text: strconv.FormatInt(int64(*field), 10), parse: func(text string) error {
		n, err := bounded.ParseCount(text)
		if err != nil { // its examples are too large for these flags
			return errors.New("must be a non-negative integer, such as 3")
		}
		*field = T(n)
		return nil
	}}
}

func durationFlag(field *time.Duration, shortest, longest time.Duration, name, usage string) *runFlag {
	initial := "0" // the help omits this default, but not 0s
	if *field != 0 {
		initial = field.String()
	}
	return &runFlag{name: name, usage: usage, kind: "duration", text: initial, parse: func(text string) (err error) {
		*field, err = time.ParseDuration(text)
		if err != nil || *field < shortest || *field > longest {
			return fmt.Errorf("must be a duration such as 10m, from %s to %s", shortest, longest)
		}
		return nil
	}}
}

// dateFlag is the start of a day in UTC. It has no default.
func dateFlag(field *time.Time, name, usage string) *runFlag {
	return &runFlag{name: name, usage: usage, kind: "string", parse: func(text string) (err error) {
		if text == "" {
			return nil
		}
		*field, err = time.Parse(time.DateOnly, text)
		if err != nil {
			return errors.New("must be a date such as 2026-11-23")
		}
		return nil
	}}
}

// read parses an argument into the field. It keeps an error for later, because package testing would exit with 2, which
// is the exit code of the verdict inconclusive.
func (f *runFlag) read(text string) {
	f.text, f.err = text, nil
	if err := f.parse(text); err != nil {
		f.err = fmt.Errorf("invalid --%s %q: %w", f.name, text, err)
	}
}

func (f *runFlag) Set(text string) error {
	if f.IsBoolFlag() {
		on, err := strconv.ParseBool(text)
		if err != nil {
			return errors.New("must be true or false")
		}
		text = strconv.FormatBool(on)
	}
	f.read(text)
	return nil
}

func (f *runFlag) String() string { return f.text }

func (f *runFlag) Get() any {
	if f.IsBoolFlag() {
		return f.text == "true"
	}
	return f.text
}

// Type is the name that pflag shows in the help.
func (f *runFlag) Type() string { return f.kind }

func (f *runFlag) IsBoolFlag() bool { return f.kind == "bool" }

// definedHere reports whether this package defined a flag, rather than the importing program.
func definedHere(f *flag.Flag) bool {
	_, own := f.Value.(*runFlag)
	return own
}
