package upgrade

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
)

func TestAnAcceptanceCoversOnlyItsHit(t *testing.T) {
	change := Change{ID: "list-parameters", Title: "lists in denied_parameters", Effect: EffectStart}
	known := Hit{"policy app", "line 3, list values", causeOf("policy", "app").With("a")}
	reworded := Hit{"ACL policy app", "has a list in line 9", known.cause}
	added := Hit{known.Where, known.What, causeOf("policy", "ci").With("a")}
	worse := Hit{known.Where, known.What, known.cause.With("b")}
	nested := Hit{known.Where, known.What, (&facts{namespace: "team"}).scoped(known.cause)}
	result := func(hits ...Hit) *Result {
		return &Result{Findings: []Finding{{change, hits}}, Ended: time.Now(), workload: "StatefulSet vault"}
	}
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	if _, err := report.WriteAccepted(path, result(known).Report(), time.Now()); err != nil {
		t.Fatal(err)
	}
	written, err := report.LoadAccepted(testaccepted.Review(t, path), []string{change.ID}, "")
	if err != nil {
		t.Fatal(err)
	}
	unread := []Unread{{Part: "policies", Why: "no permission", hidden: []Change{change}}}
	partlyUnread := result(known)
	partlyUnread.Unread = unread
	const covered, uncovered = "GO with 1 accepted finding", "What breaks:"
	for name, c := range map[string]struct {
		result *Result
		want   report.Answer
		text   string
	}{
		"the same hit":            {result(known), report.Go, covered},
		"another message":         {result(reworded), report.Go, covered},
		"another detail":          {result(worse), report.No, uncovered},
		"another namespace":       {result(nested), report.No, uncovered},
		"another policy":          {result(known, added), report.No, uncovered},
		"some policies unread":    {partlyUnread, report.No, uncovered},
		"all the policies unread": {&Result{Unread: unread, workload: "StatefulSet vault"}, report.CannotTell, "policies could not be checked"},
	} {
		c.result.accepted = written
		if got, text := c.result.Report().Answer(), printed(t, c.result); got != c.want || !strings.Contains(text, c.text) {
			t.Errorf("%s: got %s and %q, want %s and %q", name, got, text, c.want, c.text)
		}
		c.result.accepted = []report.Acceptance{{Check: change.ID, Until: "2999-01-01"}}
		if got := c.result.Report().Answer(); got != report.Go {
			t.Errorf("%s: got %s with an entry without a cause, want %s", name, got, report.Go)
		}
	}
}

// Release 56bb42a wrote this cause.
func TestAReleasedAcceptanceCoversOnlyItsHit(t *testing.T) {
	for key, want := range map[string]report.Answer{"vault.hcl": report.Go, "other.hcl": report.No} {
		hits := raftMlock(with(&facts{container: "vault", config: map[string]string{"ConfigMap vault/vault-config, key " + key: `storage "raft" {}`}}))
		r := &Result{
			Findings: []Finding{{Change{ID: "raft-mlock", Effect: EffectStart}, hits}}, Ended: time.Now(),
			accepted: []report.Acceptance{{Check: "raft-mlock", Cause: "raft-mlock/4db22f7f", Until: "2999-01-01"}},
		}
		if got := r.Report().Answer(); len(hits) != 1 || got != want {
			t.Errorf("%s: got %s for %v, want %s", key, got, hits, want)
		}
	}
}
