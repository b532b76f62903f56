package conformance

import (
	"context"
	"fmt"
)

// ManifestsID is the ID of findings about the input of vaultproof lint. A run ignores its acceptances, so that both can
// read the same file.
const ManifestsID = "manifests"

// Static declares the part of a check that manifests can decide. vaultproof lint runs it, and so does an audit.
type Static struct {
	// Body evaluates that part. Its target serves the objects of the manifests, with pods made from the template, and
	// returns target.ErrNotRunning for anything else. If Body is nil, the check's own body runs until it gets that
	// error.
	Body func(ctx context.Context, r *Case) error
	// BeforeRestart is the part of Body that can find a cause with Blocks. If it is set, the restart preconditions
	// evaluate it instead. A denied request refuses the restart, so it must read only what the roles of a run permit.
	BeforeRestart func(ctx context.Context, r *Case) error
	// Remaining names what only a cluster can show, such as "whether the CNI enforces the policies".
	Remaining string
	// Decisive means that the check has passed in full if the body returns nil. Otherwise it is partly checked.
	Decisive bool
	// Superseded means that the check's own body decides the same question with more evidence, such as the nodes or the
	// running pods. An audit then runs Body only if the own body has no result. Otherwise it reports the findings of both.
	Superseded bool
	// Settings names the fields, environment variables and Vault settings that a finding is about. The finding gets
	// the line of the first one that it mentions, or else of the first one that the manifests contain.
	Settings []string
}

// Lint registers the static part of a check. Call it from a package-level variable: var _ = Lint(…). It panics if the
// check already has one, or if a part that is not Decisive lacks Remaining.
func Lint(check Check, static Static) bool {
	if _, twice := registry.Statics[check.ID]; twice || !static.Decisive && static.Remaining == "" {
		panic(fmt.Errorf("check %s must have at most one static part, and that must set Remaining or Decisive", check.ID))
	}
	registry.Statics[check.ID] = static
	return true
}
