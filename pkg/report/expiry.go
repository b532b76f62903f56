package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Expiry is something with an end date or a capacity that Vault or its clients depend on.
type Expiry struct {
	// Kind is the type of the item, such as "certificate", "token" or "volume".
	Kind string `json:"kind"`
	// Name identifies the item, such as "Secret vault/vault-tls". It never contains a secret.
	Name string `json:"name"`
	// At is when the item expires or is projected to be full. It is zero if no date is known, as for a token
	// that is being renewed.
	At time.Time `json:"at,omitzero"`
	// Used is the used fraction of a capacity, from 0 to 1. It is nil for an item that only has an end date.
	Used *float64 `json:"used,omitempty"`
	// Detail adds what an operator needs to act, such as "not renewable" or "1.2 GiB free".
	Detail string `json:"detail,omitempty"`
	// OfRun marks the run's own token. Vault does not depend on it, so it is listed last and never highlighted.
	OfRun bool `json:"ofRun,omitempty"`
}

const (
	// nearlyFull is the used fraction from which a capacity without a date is listed before every date.
	nearlyFull = 0.8
	// soon is the time left from which the page highlights a date.
	soon = 30 * 24 * time.Hour
)

func (e Expiry) used() float64 {
	if e.Used == nil {
		return 0
	}
	return finite(*e.Used)
}

// rank is 0 for a nearly full capacity without a date, 1 for a date, 2 for any other capacity and 3 for the run's token.
func (e Expiry) rank() int {
	switch {
	case e.OfRun:
		return 3
	case !e.At.IsZero():
		return 1
	case e.used() >= nearlyFull:
		return 0
	}
	return 2
}

// expiryRow is a row of the page's table of what runs out next.
type expiryRow struct {
	Expiry
	Check string
	// Date, Left and Usage are empty if they are not known.
	Date, Left, Usage string
	Urgent            bool
}

// expiryRows returns the expiries of all checks, soonest first.
func expiryRows(r *Report) []expiryRow {
	var rows []expiryRow
	for _, c := range inOrder(r.Checks) {
		for _, e := range c.Expiries {
			row := expiryRow{Expiry: e, Check: c.ID, Urgent: e.used() >= nearlyFull}
			if !e.At.IsZero() {
				left := e.At.Sub(r.Ended)
				row.Date, row.Left, row.Urgent = e.At.UTC().Format("2006-01-02 15:04"), timeLeft(left), row.Urgent || left < soon && !e.OfRun
			}
			if e.Used != nil {
				row.Usage = fmt.Sprintf("%.0f %%", 100*e.used())
			}
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b expiryRow) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), a.At.Compare(b.At), cmp.Compare(b.used(), a.used()))
	})
	return rows
}

// UrgentExpiry reports whether the table of expiries highlights a row. If not, the page collapses the table.
func (p page) UrgentExpiry() bool {
	return slices.ContainsFunc(p.Expiries, func(row expiryRow) bool { return row.Urgent })
}

func timeLeft(d time.Duration) string {
	switch {
	case d <= 0:
		return "expired"
	case d < 2*time.Hour:
		return english.Count(int(d/time.Minute), "minute")
	case d < 2*day:
		return english.Count(int(d/time.Hour), "hour")
	}
	return english.Count(int(d/day), "day")
}

// finiteExpiries returns a copy without numbers that JSON cannot hold.
func finiteExpiries(all []Expiry) []Expiry {
	all = slices.Clone(all)
	for i, e := range all {
		if e.Used != nil {
			all[i].Used = new(e.used())
		}
	}
	return all
}
