package conformance

import (
	"context"
	"slices"

	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Registry holds what [It], [Assert], [Lint] and the other functions have registered. Only the runner needs it.
type Registry struct {
	Checks []Entry
	// Statics, Monitors and Causes are indexed by check ID.
	Statics      map[string]Static
	Monitors     map[string]RecorderFunc
	Causes       map[string][]Cause
	ClientGuards []ClientGuard
	ReadSize     func(context.Context, *Case) report.Size
}

// Entry is a check with the arguments that were passed to [It]. Only the runner needs it.
type Entry struct {
	Check    Check
	Kind     string
	Body     Body
	Location types.CodeLocation
	// Custom is true for a check that a user's program registered.
	Custom bool
}

var registry = Registry{Statics: map[string]Static{}, Monitors: map[string]RecorderFunc{}, Causes: map[string][]Cause{}}

// Registered returns the registry of this program.
func Registered() *Registry { return &registry }

// Gate returns a MUST check that only reads, without registering it. The library evaluates it as a restart
// precondition, even if the program has not imported the check with that ID.
func (body Assertions) Gate(id string, gate Gate, needs Need) Entry {
	check := Check{ID: id, Level: Must, Concurrency: ReadOnly, Gate: gate, Needs: needs}
	return Entry{Check: check, Kind: Conformance, Body: withEvidence(body.evaluate)}
}

// RegisterSizeReader sets the function that reads Vault's size before the first check. Not intended for use outside
// vaultproof.
func RegisterSizeReader(read func(context.Context, *Case) report.Size) bool {
	registry.ReadSize = read
	return true
}

// Lookup returns the registered check with this ID, or the zero value.
func (all *Registry) Lookup(id string) Entry {
	if i := slices.IndexFunc(all.Checks, func(c Entry) bool { return c.Check.ID == id }); i >= 0 {
		return all.Checks[i]
	}
	return Entry{}
}
