package conformance

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// runFlag is the definition of a flag of a run, bound to a field of Options.
type runFlag struct {
	name, usage string
	// kind is the name of the type, and initial the default value as text.
	kind, initial string
	parse         func(text string) error
	// ownOnly ignores a flag of the same name that the importing program defines.
	ownOnly bool
}

// unshared marks a flag whose name test programs may have used for their own purposes before it was added.
func (f runFlag) unshared() runFlag {
	f.ownOnly = true
	return f
}

func stringFlag(field *string, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "string", initial: *field, parse: func(text string) error {
		*field = text
		return nil
	}}
}

func boolFlag(field *bool, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "bool", initial: strconv.FormatBool(*field), parse: func(text string) error {
		*field = text == "true"
		return nil
	}}
}

// listFlag is a comma-separated list.
func listFlag(field *[]string, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "strings", initial: strings.Join(*field, ","), parse: func(text string) error {
		*field = nil
		for item := range strings.SplitSeq(text, ",") {
			item = strings.TrimSpace(item)
			if item != "" {
				*field = append(*field, item)
			}
		}
		return nil
	}}
}

// countFlag is a non-negative integer.
func countFlag[T int | int64](field *T, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "int", initial: strconv.FormatInt(int64(*field), 10), parse: func(text string) error {
		n, err := bounded.ParseCount(text)
		if err != nil { // its examples are too large for these flags
			return errors.New("must be a non-negative integer, such as 3")
		}
		*field = T(n)
		return nil
	}}
}

func durationFlag(field *time.Duration, shortest, longest time.Duration, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "duration", initial: field.String(), parse: func(text string) (err error) {
		*field, err = time.ParseDuration(text)
		if err != nil || *field < shortest || *field > longest {
			return fmt.Errorf("must be a duration such as 10m, from %s to %s", shortest, longest)
		}
		return nil
	}}
}

// dateFlag is the start of a day in UTC. It has no default.
func dateFlag(field *time.Time, name, usage string) runFlag {
	return runFlag{name: name, usage: usage, kind: "string", parse: func(text string) (err error) {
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

// value returns a new flag.Value with the default of the flag.
func (f runFlag) value() flag.Value {
	if f.kind == "bool" {
		return &boolValue{textValue{f.kind, f.initial}}
	}
	return &textValue{f.kind, f.initial}
}

// textValue holds the argument of a flag until OptionsFrom parses it. An error in Set would make package testing exit
// with 2, which is the exit code of the verdict inconclusive.
type textValue struct{ kind, text string }

func (v *textValue) String() string { return v.text }

func (v *textValue) Get() any { return v.text }

// Type is the name that pflag shows in the help.
func (v *textValue) Type() string { return v.kind }

func (v *textValue) Set(text string) error {
	v.text = text
	return nil
}

type boolValue struct{ textValue }

func (*boolValue) IsBoolFlag() bool { return true }

func (v *boolValue) String() string { return strconv.FormatBool(v.text == "true") }

func (v *boolValue) Get() any { return v.text == "true" }

func (v *boolValue) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("must be true or false")
	}
	v.text = strconv.FormatBool(on)
	return nil
}

// definedHere reports whether this package defined a flag, rather than the importing program.
func definedHere(f *flag.Flag) bool {
	switch f.Value.(type) {
	case *textValue, *boolValue:
		return true
	}
	return false
}
