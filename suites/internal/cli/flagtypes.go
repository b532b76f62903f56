package cli

import (
	"errors"
	"time"

	"github.com/spf13/pflag"
)

// parsedValue is a flag whose text a function validates and converts.
type parsedValue[T ~string] struct {
	field *T
	parse func(string) (T, error)
}

func parsed[T ~string](field *T, parse func(string) (T, error)) pflag.Value {
	return &parsedValue[T]{field, parse}
}

// optional is a flag that is empty or passes check.
func optional(field *string, check func(string) error) pflag.Value {
	return parsed(field, func(text string) (string, error) {
		if text == "" {
			return "", nil
		}
		return text, check(text)
	})
}

func (v *parsedValue[T]) Type() string { return "string" }

func (v *parsedValue[T]) String() string {
	if v.field == nil { // package flag calls this on a zero value
		return ""
	}
	return string(*v.field)
}

func (v *parsedValue[T]) Set(text string) error {
	value, err := v.parse(text)
	if err == nil {
		*v.field = value
	}
	return err
}

// durationValue is a flag for a positive duration.
type durationValue time.Duration

func durationVar(flags *pflag.FlagSet, field *time.Duration, name string, value time.Duration, usage string) {
	*field = value
	flags.Var((*durationValue)(field), name, usage)
}

func (d *durationValue) Type() string { return "duration" }

func (d *durationValue) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

func (d *durationValue) Set(text string) error {
	length, err := time.ParseDuration(text)
	if err != nil || length <= 0 {
		return errors.New("must be a positive duration such as 90s, 30m or 24h")
	}
	*d = durationValue(length)
	return nil
}
