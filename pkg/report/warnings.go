package report

import (
	"fmt"
	"time"
)

// Coverage states how much of a large collection a check examined.
type Coverage struct {
	// What names the collection in the plural, such as "tokens".
	What    string `json:"what"`
	Checked int    `json:"checked"`
	Total   int    `json:"total"`
}

// String returns a phrase such as "1000 of 50000 tokens".
func (c Coverage) String() string { return fmt.Sprintf("%d of %d %s", c.Checked, c.Total, c.What) }

// Expiry is something with an end date or a capacity that Vault or its clients depend on.
type Expiry struct {
	// Kind is the type of the item, such as "certificate", "token" or "volume".
	Kind string `json:"kind"`
	// Name identifies the item, such as "Secret vault/vault-tls". It never contains a secret.
	Name string `json:"name"`
	// At is when the item expires or is projected to be full. It is zero if no date is known.
	At time.Time `json:"at,omitzero"`
	// Used is the used fraction of a capacity, from 0 to 1. It is nil for an item that only has an end date.
	Used *float64 `json:"used,omitempty"`
	// Detail adds what an operator needs to act, such as "not renewable" or "1.2 GiB free".
	Detail string `json:"detail,omitempty"`
}
