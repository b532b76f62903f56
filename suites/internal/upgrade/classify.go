package upgrade

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

// classifyAll compares the facts with the changes between the versions.
func (r *Result) classifyAll(changes []Change, found *facts, from, to *version.Version) {
	r.Findings = append(r.Findings, invalidConfigFindings(found, from)...)
	unread := map[gap]*Unread{}
	hide := func(c Change, gaps map[gap][]string) {
		for g, namespaces := range gaps {
			if unread[g] == nil {
				unread[g] = &Unread{Why: g.why, denied: slices.Contains(found.denied, g.part)}
			}
			u := unread[g]
			u.Changes, u.Blocks, u.hidden = append(u.Changes, c.ID), u.Blocks || c.Effect.Blocks(), append(u.hidden, c)
			u.in = append(u.in, namespaces...)
		}
	}
	hide(configurationCheck, found.gaps(partConfig))
	if r.TestPod != nil && !to.EqualTo(from) {
		hide(newVersionCheck, found.gaps(partPolicies, partAudit, partNamespaces))
	}
	if why := r.blindSpot(from, to); why != "" {
		hide(unlistedCheck, map[gap][]string{{partChanges, why}: nil})
	}
	for _, c := range changes {
		if c.Concerns(from, to) && (c.custom || !r.involvesOpenBao()) {
			hide(c, r.classify(c, found))
		}
	}
	for g, u := range unread {
		u.Part = g.named(u.in)
		r.Unread = append(r.Unread, *u)
	}
	slices.SortFunc(r.Unread, func(a, b Unread) int { return cmp.Or(cmp.Compare(a.Part, b.Part), cmp.Compare(a.Why, b.Why)) })
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Compare(slices.Index(effects, a.Effect), slices.Index(effects, b.Effect))
	})
}

// classify searches for a change and adds it to the result. It returns the gaps that leave the change undecided.
func (r *Result) classify(c Change, found *facts) map[gap][]string {
	look := searches[c.Look]
	switch {
	case look == nil:
		r.ByHand = append(r.ByHand, ManualCheck{Change: c})
		return nil
	case c.Variable != "" && found.sets(c.Variable):
		r.Passed = append(r.Passed, c)
		return nil
	}
	hits, gaps := look.everywhere(found)
	disproved := look.disprovedBy(r.tested)
	switch {
	case len(hits) > 0 && disproved:
		r.Overruled = append(r.Overruled, Finding{c, hits})
	case len(hits) > 0:
		r.Findings = append(r.Findings, Finding{c, hits})
		return gaps
	case disproved:
		r.Passed = append(r.Passed, c)
	case len(gaps) > 0 && (look.manual != "" || slices.Contains(look.in, partRecords)):
		// The missing part could not have ruled the change out: audit records are only a sample of the requests.
		r.ByHand = append(r.ByHand, ManualCheck{c, gapsText(gaps)})
	case len(gaps) > 0:
		return gaps
	case look.manual != "" && !look.rulesOut(found):
		r.ByHand = append(r.ByHand, ManualCheck{c, look.manual})
	default:
		r.Passed = append(r.Passed, c)
	}
	return nil
}

func gapsText(gaps map[gap][]string) string {
	var texts []string
	for g, namespaces := range gaps {
		texts = append(texts, g.named(namespaces)+" could not be searched: "+g.why)
	}
	slices.Sort(texts)
	return strings.Join(texts, "; ")
}

// disprovedBy reports whether the new version worked although the search finds its condition in the test pod. Searching
// the test pod itself ensures that a setting that was replaced or removed for isolation disproves nothing.
func (s *search) disprovedBy(tested *facts) bool {
	if tested == nil || !s.testable {
		return false
	}
	hits, _ := s.everywhere(tested)
	return len(hits) > 0
}

// testedFacts describes what the new version worked with in the test pod. It returns nil if that did not start.
func testedFacts(t *target.Target, found *facts, r *Result) *facts {
	if r.TestPod == nil || r.TestPod.Version == "" {
		return nil
	}
	pod, err := standalone.Build(found.nextStart(), found.config, t.Scheme(), r.Image)
	if err != nil {
		return nil // unreachable after a start; the findings would stand
	}
	tested := &facts{container: found.container, restricted: found.restricted, pod: pod.Spec, config: pod.Files}
	if r.TestPod.Untried != "" || len(r.TestPod.Refused) > 0 {
		return tested
	}
	tested.audit, tested.policies = found.audit, map[string]string{}
	for _, in := range found.all() {
		for name, text := range in.policies {
			tested.policies[in.at(name)] = text
		}
	}
	return tested
}
