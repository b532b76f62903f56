package bounded

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
)

// numberWithUnit matches a number and its unit. A separator must precede three digits, so that a decimal comma, as in
// 1,5, is refused instead of read as 15.
var numberWithUnit = regexp.MustCompile(
	`^\+?((?:[1-9]\d{0,2}(?:[,_ ]\d{3})+|\d{0,30})(?:\.\d{1,30})?(?:[eE]\d{1,2})?) *([A-Za-z]*)$`)

// multipliers are the suffixes of Kubernetes quantities, in lowercase.
var multipliers = map[string]int64{
	"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
}

// SplitUnit returns the number in a count or a size without its separators, and the unit as it was written. ok is false
// for any other text.
func SplitUnit(text string) (number, unit string, ok bool) {
	m := numberWithUnit.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil || m[1] == "" {
		return "", "", false
	}
	return strings.NewReplacer(",", "", "_", "", " ", "").Replace(m[1]), m[2], true
}

// ParseCount reads a non-negative integer, such as 20000, 20,000, 20k or 1.5M.
func ParseCount(text string) (int64, error) {
	number, unit, _ := SplitUnit(text)
	n, exact := scale(number, strings.ToLower(unit))
	// In many countries, 20.000 is twenty thousand. In Kubernetes, m is a thousandth.
	ambiguous := unit == "" && strings.Contains(number, ".") || unit == "m"
	if n < 0 || !exact || ambiguous {
		return 0, errors.New("must be a non-negative integer, such as 3, 20,000 or 20k")
	}
	return n, nil
}

// ParseSize reads a number of bytes. It accepts the units of Kubernetes in any case and with an optional B, such as
// 300M, 1.5Gi or 300 mb.
func ParseSize(text string) (int64, error) {
	number, unit, _ := SplitUnit(text)
	n, _ := scale(number, strings.TrimSuffix(strings.ToLower(unit), "b"))
	switch {
	case n < 0:
		return 0, errors.New("must be a size, such as 300MB or 1.5Gi")
	case unit == "m":
		return 0, errors.New("has the unit m, which is a thousandth of a byte in Kubernetes: use M or Mi")
	case unit == "" && n > 0 && n < 1e6:
		return 0, errors.New("has no unit, so it would be in bytes: add one, such as MB or Gi")
	}
	return n, nil
}

// scale multiplies a number by its suffix, and rounds down. It returns -1 if either is invalid, or on overflow.
func scale(number, suffix string) (n int64, exact bool) {
	value, valid := new(big.Rat).SetString(number)
	if !valid || multipliers[suffix] == 0 {
		return -1, false
	}
	value.Mul(value, big.NewRat(multipliers[suffix], 1))
	whole := new(big.Int).Quo(value.Num(), value.Denom())
	if !whole.IsInt64() {
		return -1, false
	}
	return whole.Int64(), value.IsInt()
}
