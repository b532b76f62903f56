// Package behavior finds the requests to which two versions of Vault respond differently, without a list of
// known changes.
//
// [Record] derives probes from the contents of a copy on the current version, and stores the responses.
// [Baseline.Compare] sends the same probes to a copy of the same snapshot on the new version.
//
// Both write to Vault, so their clients must belong to disposable copies. They add objects, and point auth methods and
// database roles at stand-ins. They send no request for which Vault needs any other system.
//
// A result contains paths and names, but no secret, token or accessor.
package behavior

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Area is a category of requests.
type Area string

// The areas.
const (
	Capabilities   Area = "capability requests"
	Renewals       Area = "token renewals"
	Logins         Area = "login requests"
	KV             Area = "kv requests"
	Transit        Area = "transit requests"
	PKI            Area = "pki requests"
	SSH            Area = "ssh requests"
	TOTP           Area = "totp requests"
	Database       Area = "database requests"
	IdentityTokens Area = "identity tokens"
	PathForms      Area = "unusual paths"
	RequestForms   Area = "request variants"
)

// Areas is the order in which areas are reported.
var Areas = []Area{Capabilities, Renewals, Logins, KV, Transit, PKI, SSH, TOTP, Database, IdentityTokens, PathForms, RequestForms}

// ownName is the name of the objects that the requests create, and replaces the wildcards in policy paths.
const ownName = "vaultproof-rehearsal"

// Result is the result of a comparison.
type Result struct {
	// Compared counts the requests that worked on at least one version.
	Compared map[Area]int
	// Broken lists the requests that worked, and now fail, return other data or grant less.
	Broken []Difference
	// Changed lists the other differences. Only the user knows whether a client depends on them.
	Changed []Difference
	// Omitted lists what was not compared.
	Omitted  []Omission
	Coverage report.UpgradeCoverage
}

// Difference is a request to which the versions respond differently.
type Difference struct {
	// Request is the method and the path, and the token or entity if there is one.
	Request string
	// Change describes both responses.
	Change string
	// Known is the ID of the change in Vault that such a difference indicates. It may be empty.
	Known string
}

// Omission is something that was not compared.
type Omission struct {
	What, Why string
	// Blocks is true if the new version prevented the comparison, which can hide a difference.
	Blocks bool
}

// Baseline holds the selected requests and the responses of the current version.
type Baseline struct {
	policies  []string // of the token that sent the requests
	probes    []recordedProbe
	omitted   []Omission
	checklist checklist
}

// probe is a sequence of requests that is sent to both versions.
type probe struct {
	area Area
	// subject names the token or the entity, if the requests have one.
	subject string
	run     func(*session)
	// hypothetical means that nothing in Vault indicates that a client sends these requests.
	hypothetical bool
	// expired, which may be nil, reports whether the subject has expired since the first run.
	expired func(*session) bool
	// standIn is the server that the requests need; empty if they need none.
	standIn StandIn
	// private has values that Vault may quote, and that must not be reported.
	private []string
	// wildcards means that a template in the policies of the subject expands to + or *.
	wildcards bool
}

type recordedProbe struct {
	probe
	scope    scope
	observed []*observation
}

// Record selects requests and sends them to the copy on the current version. It spends about limit on each of tokens,
// entities, policies, secrets engines and auth methods. What the client's token may not do is omitted.
func Record(ctx context.Context, client *api.Client, standIns StandIns, limit time.Duration) (*Baseline, error) {
	r := &recorder{session: newSession(ctx, client, standIns), coverage: map[string]coverage{}}
	r.recording, r.checklist = true, checklist{map[string]string{}, map[string]string{}}
	policies := r.ownPolicies()
	access, err := newAccessRecorder(r)
	if err != nil {
		return nil, err
	}
	// Logins come last, because they create tokens and entities that the other copy does not have.
	for _, section := range []struct {
		name   string
		record func()
	}{
		{"tokens", access.tokens}, {"entities", access.entities}, {"policies", access.policies},
		{"secrets engines", access.engines}, {"the secrets and keys of entities", access.objectsAsEntities},
		{"auth methods", access.logins}, {"unusual paths", r.pathForms}, {"request variants", r.requestForms},
	} {
		r.started, r.limit, r.interrupted = time.Now(), limit, false
		section.record()
		for _, step := range r.postponed {
			step()
		}
		r.postponed = nil
		if r.interrupted {
			r.omit("some probes for "+section.name, r.timeLimitReached())
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return &Baseline{policies: policies, probes: r.probes, omitted: r.omissions(), checklist: r.checklist}, nil
}

// Compare sends the recorded requests to the copy on the new version.
func (b *Baseline) Compare(ctx context.Context, client *api.Client, standIns StandIns) (*Result, error) {
	s := newSession(ctx, client, standIns)
	policies := s.ownPolicies()
	if s.err == nil && !slices.Equal(policies, b.policies) {
		return nil, errors.New("the tokens for the two copies have different policies")
	}
	c := comparison{result: &Result{Compared: map[Area]int{}, Omitted: slices.Clone(b.omitted)}}
	c.checked = b.checklist.clone()
	for _, p := range b.probes {
		now, invalid := s.repeat(p.probe)
		if invalid != "" {
			c.omit(p.scope, groupKey{area: p.area, text: invalid}, cmp.Or(p.scope.role, p.subject))
			continue
		}
		compared := c.add(p, now)
		if compared {
			c.checked.explain(p.scope, "")
		}
	}
	if s.err != nil {
		return nil, s.err
	}
	return c.finish(), nil
}

// Result evaluates the recorded responses by themselves, for a restored backup. Compared counts the requests that
// worked. Only a secret that Vault fails to read is Broken: other requests may have failed in the original too.
func (b *Baseline) Result() *Result {
	c := comparison{result: &Result{Compared: map[Area]int{}, Omitted: slices.Clone(b.omitted)}, checked: b.checklist.clone()}
	for _, p := range b.probes {
		worked := false
		for _, o := range p.observed {
			readsSecret := p.area == KV && !o.setup && !strings.HasPrefix(o.request, http.MethodPut)
			switch {
			case readsSecret && o.code == http.StatusInternalServerError:
				c.result.Broken = append(c.result.Broken, Difference{Request: o.request, Change: "the copy " + o.outcome()})
			case readsSecret && !o.definitive():
				c.omit(p.scope, groupKey{area: p.area, text: "the copy " + o.outcome(), blocks: true}, o.request)
			default:
				worked = c.addRequest(p, o.request, o, o)
			}
		}
		if worked {
			c.checked.explain(p.scope, "")
		}
	}
	return c.finish()
}

// repeat runs a probe on the new version. If invalid is not empty, it explains why the result proves nothing.
func (s *session) repeat(p probe) (now []*observation, invalid string) {
	invalid = s.unavailable(p.standIn)
	if invalid != "" {
		return nil, invalid
	}
	now = s.run(p)
	if !slices.ContainsFunc(now, func(o *observation) bool { return !o.worked() }) {
		return now, ""
	}
	if p.expired != nil && p.expired(s) {
		return nil, "the token expired during the rehearsal"
	}
	delete(s.standInStates, p.standIn) // it may have stopped since it was verified
	return now, s.unavailable(p.standIn)
}

// comparison collects the differences. It groups all but the broken requests, which are reported individually.
type comparison struct {
	result  *Result
	changed groups
	omitted []omittedRequest
	checked checklist
}

type omittedRequest struct {
	groupKey
	request string
	scope   scope
}

func (c *comparison) omit(s scope, key groupKey, request string) {
	c.omitted = append(c.omitted, omittedRequest{key, request, s})
	c.checked.explain(s, key.text)
}

// add compares the two runs of a probe. If only one run has a request, an earlier request of the probe differs.
// It reports whether the last request of both runs, to which the others lead, was compared.
func (c *comparison) add(p recordedProbe, now []*observation) (compared bool) {
	for _, before := range p.observed {
		at := slices.IndexFunc(now, func(o *observation) bool { return o.request == before.request })
		if at < 0 {
			continue
		}
		request := before.request
		if p.subject != "" {
			request += " for " + p.subject
		}
		compared = c.addRequest(p, request, before, now[at])
	}
	return compared
}

func (c *comparison) addRequest(p recordedProbe, request string, before, after *observation) (compared bool) {
	omit := func(why string, blocks bool) {
		c.omit(p.scope, groupKey{area: p.area, text: why, blocks: blocks}, request)
	}
	// A server can reject an oversized request by closing the connection.
	rejected := after.definitive() || p.hypothetical && after.code == 0
	switch {
	case p.hypothetical && before.definitive() && !before.worked() && !after.worked(): // no client can depend on it
	case !before.worked() && (before.setup || !before.definitive() || !after.worked()):
		omit("the current version "+before.outcome(), false)
	case !after.worked() && after.setup && rejected:
		// Clients do not send this request, so its failure is a warning. What it prepares has no result.
		c.changed.add(groupKey{area: p.area, text: "it worked, and the new version " + after.outcome()}, request)
		request = "the requests that follow " + request
		omit("the preparation of the probe fails, as a warning shows", !p.hypothetical)
	case !after.worked() && !rejected:
		omit("the new version "+after.outcome(), !p.hypothetical)
	case before.expiring:
		omit("the secret is scheduled for deletion", false)
	case !before.setup:
		c.result.Compared[p.area]++
		broken, changed := differences(before, after)
		for i := range changed {
			changed[i] = conceal(changed[i], p.private)
		}
		if p.hypothetical {
			broken, changed = nil, append(broken, changed...)
		}
		failure := Difference{request, english.JoinFirst(broken, "; ", maxListed), p.knownChange(before, after)}
		// Two tokens can have the same description, and a failure for the administrator does not depend on an entity.
		known := slices.Contains(c.result.Broken, failure) ||
			slices.Contains(c.result.Broken, Difference{Request: before.request, Change: failure.Change})
		if len(broken) > 0 && !known {
			c.result.Broken = append(c.result.Broken, failure)
		}
		if len(changed) > 0 {
			text := english.JoinFirst(changed, "; ", maxListed)
			c.changed.add(groupKey{area: p.area, text: text, known: failure.Known}, request)
		}
		return true
	}
	return false
}

func (c *comparison) finish() *Result {
	for _, g := range c.changed {
		c.result.Changed = append(c.result.Changed, Difference{g.String(), g.text, g.known})
	}
	c.result.Coverage = c.checked.coverage()
	c.result.Omitted = append(omissionsOf(c.result.Coverage), c.result.Omitted...)
	var omitted groups
	for _, o := range c.omitted {
		listed := o.text == cmp.Or(c.checked.roles[o.scope.role], c.checked.mounts[o.scope.mount])
		if o.blocks || !listed {
			omitted.add(o.groupKey, o.request)
		}
	}
	for _, g := range omitted {
		c.result.Omitted = append(c.result.Omitted, Omission{g.String(), g.text, g.blocks})
	}
	return c.result
}

// maxListed limits the entries of a list in a message.
const maxListed = 5

// differences describes how two responses differ. At least one of them is a success.
func differences(before, after *observation) (broken, changed []string) {
	switch {
	case !after.worked():
		return []string{"it worked, and the new version " + after.outcome()}, nil
	case !before.worked():
		return nil, []string{"it works, and the current version " + before.outcome()}
	}
	if before.digest != after.digest {
		broken = append(broken, "the new version returns other data")
	}
	for _, name := range slices.Sorted(maps.Keys(before.grants)) {
		had, has := before.grants[name], after.grants[name]
		change := fmt.Sprintf("%s changed from [%s] to [%s]", name, strings.Join(had, " "), strings.Join(has, " "))
		switch {
		case len(without(had, append(slices.Clone(has), "deny"))) > 0:
			broken = append(broken, change)
		case len(without(has, had)) > 0:
			changed = append(changed, change)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before.details)) {
		if had, has := before.details[name], after.details[name]; had != has {
			changed = append(changed, fmt.Sprintf("%s changed from %s to %s", name, had, has))
		}
	}
	if lost := without(before.fields, after.fields); len(lost) > 0 {
		changed = append(changed, "the response no longer has "+english.ListFirst(lost, maxListed))
	}
	return broken, changed
}

// without returns the entries of all that are not in others.
func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(entry string) bool { return slices.Contains(others, entry) })
}

type groupKey struct {
	area   Area
	text   string
	blocks bool
	known  string
}

// group is a number of requests with the same outcome.
type group struct {
	groupKey
	first  string
	others int
}

func (g group) String() string {
	if g.others == 0 {
		return g.first
	}
	return fmt.Sprintf("%s, and %d more", g.first, g.others)
}

type groups []group

func (all *groups) add(key groupKey, request string) {
	if at := slices.IndexFunc(*all, func(g group) bool { return g.groupKey == key }); at >= 0 {
		(*all)[at].others++
		return
	}
	*all = append(*all, group{groupKey: key, first: request})
}
