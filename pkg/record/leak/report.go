package leak

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Report is the result of searching several places.
type Report struct {
	Started, Ended time.Time
	// Needles is how many secrets were searched for.
	Needles int
	// Places lists all places that were to be searched, in search order.
	Places []Place
	// Findings holds the findings of all places.
	Findings []Match
}

// Place is one input, or one kind of input that was not accessible.
type Place struct {
	Name string
	// Bytes is how much was searched.
	Bytes int64
	// Unseen is the reason why the place, or a part of it, was not searched.
	Unseen string
	// Control reports whether the positive control planted there was found.
	Control bool
}

// Err returns nil if nothing was found. A place that was not searched is not an error: the caller decides which places
// are required.
func (r Report) Err() error {
	errs := make([]error, len(r.Findings))
	for i, f := range r.Findings {
		errs[i] = errors.New(f.String())
	}
	return errors.Join(errs...)
}

// Bytes returns the total number of bytes searched.
func (r Report) Bytes() int64 {
	var sum int64
	for _, p := range r.Places {
		sum += p.Bytes
	}
	return sum
}

// String formats the report for display: the findings, the places that were not searched, and a summary.
func (r Report) String() string {
	var text strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintf(&text, "FOUND %s\n", f)
	}
	searched := 0
	for _, p := range r.Places {
		if p.Unseen != "" {
			fmt.Fprintf(&text, "not searched: %s: %s\n", p.Name, p.Unseen)
		} else {
			searched++
		}
	}
	fmt.Fprintf(&text, "%d findings for %d secrets in %d locations, %.1f MB, %s\n",
		len(r.Findings), r.Needles, searched, float64(r.Bytes())/1e6, r.Ended.Sub(r.Started).Round(time.Millisecond))
	return text.String()
}
