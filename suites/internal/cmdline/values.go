package cmdline

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// value parses the argument of a flag into a field.
type value struct {
	// kind is the name of the type, and text the last argument or the default.
	kind, text string
	parse      func(text string) error
}

func str(field *string) value {
	return choice(field, func(text string) (string, error) { return text, nil })
}

// address ignores the white space around a URL, such as the line break that ends a Secret created from a file.
func address(field *string) value {
	return choice(field, func(text string) (string, error) { return strings.TrimSpace(text), nil })
}

// choice is a text that a function validates and converts.
func choice[T ~string](field *T, parse func(string) (T, error)) value {
	return value{"string", string(*field), func(text string) (err error) {
		*field, err = parse(text)
		return err
	}}
}

func toggle(field *bool) value {
	return value{"bool", strconv.FormatBool(*field), func(text string) error {
		*field = text == "true"
		return nil
	}}
}

func format(json *bool) value {
	return value{"string", "text", func(text string) error {
		*json = text == "json"
		if !*json && text != "text" {
			return errors.New("must be text or json")
		}
		return nil
	}}
}

// listItem matches the text between two commas. A comma in braces, as in a PromQL selector, separates nothing.
var listItem = regexp.MustCompile(`(?:\{(?:"(?:\\.|[^"\\])*"|[^}])*\}|[^,])+`)

// list is a comma-separated list.
func list(field *[]string) value {
	return value{"strings", strings.Join(*field, ","), func(text string) error {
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

// addresses is a comma-separated list of IP addresses, to which each use of the flag adds.
func addresses(field *[]netip.Addr) value {
	return value{"strings", "", func(text string) error {
		for _, item := range listItem.FindAllString(text, -1) {
			ip, err := netip.ParseAddr(strings.TrimSpace(item))
			if err != nil || !ip.IsGlobalUnicast() {
				return errors.New("must be a routable IP address without a port, such as 10.0.1.5")
			}
			*field = append(*field, ip)
		}
		return nil
	}}
}

// count is a non-negative integer.
func count[T int | int64](field *T) value {
	return value{"int", strconv.FormatInt(int64(*field), 10), func(text string) error {
		n, err := bounded.ParseCount(text)
		if err != nil { // its examples are too large for these flags
			return errors.New("must be a non-negative integer, such as 3")
		}
		*field = T(n)
		return nil
	}}
}

func duration(field *time.Duration, shortest, longest time.Duration) value {
	initial := "0" // the help omits this default, but not 0s
	if *field != 0 {
		initial = field.String()
	}
	return value{"duration", initial, func(text string) (err error) {
		*field, err = time.ParseDuration(text)
		if err != nil || *field < shortest || *field > longest {
			return fmt.Errorf("must be a duration such as 10m, from %s to %s", shortest, longest)
		}
		return nil
	}}
}

// age is a positive duration without a default.
func age(field *time.Duration) value {
	return value{"duration", "0", func(text string) (err error) {
		*field, err = ParsePositive(text)
		return err
	}}
}

// ParsePositive parses the argument of a flag for a duration that has no upper limit.
func ParsePositive(text string) (time.Duration, error) {
	length, err := time.ParseDuration(text)
	if err != nil || length <= 0 {
		return 0, errors.New("must be a positive duration such as 90s, 30m or 24h")
	}
	return length, nil
}

// date is the start of a day in UTC. It has no default.
func date(field *time.Time) value {
	return value{"string", "", func(text string) (err error) {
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
