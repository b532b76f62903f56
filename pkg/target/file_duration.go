package target

import (
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// FileDuration is a duration in a target file, such as 90s, 26h or 7d.
type FileDuration string

// Or returns the duration, or fallback if it is not set.
func (d FileDuration) Or(fallback time.Duration) time.Duration {
	if value, ok := d.parse(); ok {
		return value
	}
	return fallback
}

func (d FileDuration) parse() (time.Duration, bool) {
	if number, inDays := strings.CutSuffix(string(d), "d"); inDays {
		days, err := strconv.ParseUint(number, 10, 16)
		return time.Duration(days) * 24 * time.Hour, err == nil && days > 0
	}
	value, err := time.ParseDuration(string(d))
	return value, err == nil && value > 0
}

func (d FileDuration) check(s *bounded.Source, field, example string) error {
	if _, ok := d.parse(); d != "" && !ok {
		return s.Errorf(field, "invalid %s %.40q: use a positive duration with a unit, such as %s", field, d, example)
	}
	return nil
}
