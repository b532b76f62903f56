package target

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// FileDuration is a duration in a target file, such as 90s, 26h or 7d.
type FileDuration string

// Or returns the duration, or fallback if it is not set.
func (d FileDuration) Or(fallback time.Duration) time.Duration {
	if value, ok := bounded.ParseDuration(string(d)); ok {
		return value
	}
	return fallback
}

func (d FileDuration) check(s *bounded.Source, field, example string) error {
	if _, ok := bounded.ParseDuration(string(d)); d != "" && !ok {
		return s.Errorf(field, "invalid %s %.40q: use a positive duration with a unit, such as %s", field, d, example)
	}
	return nil
}
