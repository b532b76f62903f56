package vaultcopy

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// having returns an inventory with the given parts.
func having(parts map[part]map[string]string) *inventory {
	return &inventory{has: parts, unread: map[part]error{}}
}

func TestCompareFindsLosses(t *testing.T) {
	original := func() *inventory {
		return having(map[part]map[string]string{
			partEngines:  {"kv/": `{"options":{"version":"2"},"type":"kv"}`},
			partPolicies: {"ci-deploy": `{"text":"SHA-256 aa"}`, "default": `{"text":"SHA-256 bb"}`},
			partTokens:   {"accessor-1": "null", "accessor-2": "null"},
			partLeases:   {"database/creds/app/x": ""},
		})
	}
	forbidden := &api.ResponseError{StatusCode: http.StatusForbidden}
	for name, c := range map[string]struct {
		change func(copied *inventory)
		want   []string // where and what, each
	}{
		"the same": {func(*inventory) {}, nil},
		"more than the original": {func(i *inventory) {
			i.has[partPolicies]["of the new version"] = "{}"
		}, nil},
		"a policy is lost": {func(i *inventory) {
			delete(i.has[partPolicies], "ci-deploy")
		}, []string{`policies: "ci-deploy": missing from the copy`}},
		"a policy has another text": {func(i *inventory) {
			i.has[partPolicies]["ci-deploy"] = `{"text":"SHA-256 cc"}`
		}, []string{`policies: "ci-deploy": text changed from "SHA-256 aa" to "SHA-256 cc"`}},
		"an engine has other options": {func(i *inventory) {
			i.has[partEngines]["kv/"] = `{"type":"kv"}`
		}, []string{`secrets engines: "kv/": options changed from {"version":"2"} to null`}},
		"tokens and leases are lost, and their names are not reported": {func(i *inventory) {
			i.has[partTokens], i.has[partLeases] = nil, nil
		}, []string{"tokens: 2 that are still valid are missing from the copy", "leases: 1 that are still valid are missing from the copy"}},
		"the copy denies access": {func(i *inventory) {
			delete(i.has, partPolicies)
			i.unread[partPolicies] = forbidden
		}, []string{"policies: cannot read them from the copy: the token lacks permission to read it"}},
	} {
		t.Run(name, func(t *testing.T) {
			copied := original()
			c.change(copied)
			var got []string
			for _, hit := range describeDifferences(compare(original(), copied)) {
				got = append(got, hit.Where+": "+hit.What)
			}
			if strings.Join(got, "\n") != strings.Join(c.want, "\n") {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}

// A copy has the original's policies and leases, so it fails on the same parts.
func TestPartsUnreadInTheOriginalAreSkipped(t *testing.T) {
	for _, why := range []error{errTooMany, &api.ResponseError{StatusCode: http.StatusForbidden}} {
		original, copied := having(map[part]map[string]string{partPolicies: {"ci": "a"}}), having(nil)
		original.unread[partLeases], copied.unread[partLeases] = why, why
		found := compare(original, copied)
		if len(found) != 1 || found[0].part != partPolicies {
			t.Errorf("leases are unread in both (%v): got %+v, want only the lost policy", why, found)
		}
	}
}

func TestChangesDuringTheSnapshotAreIgnored(t *testing.T) {
	before := having(map[part]map[string]string{partPolicies: {"stays": "a", "changes": "a", "goes": "a"}, partLeases: {"x": ""}, partGroups: {"x": "a"}})
	after := having(map[part]map[string]string{partPolicies: {"stays": "a", "changes": "b", "comes": "a"}, partLeases: {"x": ""}})
	after.unread[partGroups] = errors.New("it was slow")
	both := stableEntries(before, after)
	if len(both.has[partPolicies]) != 1 || both.has[partPolicies]["stays"] != "a" || len(both.has[partLeases]) != 1 {
		t.Errorf("got %v, want only the unchanged entries", both.has)
	}
	if _, there := both.has[partGroups]; there || both.unread[partGroups] == nil {
		t.Errorf("groups were read only once: got %v with error %v", both.has[partGroups], both.unread[partGroups])
	}
}

func TestExpiredTokensAreNotLosses(t *testing.T) {
	snapshot := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	readAt := snapshot.Add(time.Minute)
	for name, c := range map[string]struct {
		validity
		missed bool
	}{
		"it never ends":             {validity{}, true},
		"it ends later":             {validity{expires: readAt.Add(time.Second)}, true},
		"it ended before the look":  {validity{expires: readAt.Add(-time.Second)}, false},
		"it is gone":                {validity{gone: true}, false},
		"it was renewed since":      {validity{expires: readAt.Add(time.Hour), renewed: snapshot.Add(time.Second)}, false},
		"it was renewed before":     {validity{expires: readAt.Add(time.Hour), renewed: snapshot.Add(-time.Second)}, true},
		"in the words of a lease":   {validity{expires: moment("2026-12-01T12:30:00.5Z")}, true},
		"in the words of no expiry": {validity{expires: moment(nil)}, true},
	} {
		if got := c.validity.missed(snapshot, readAt); got != c.missed {
			t.Errorf("%s: missed %t, want %t", name, got, c.missed)
		}
	}
}

// If the current version also fails, the cause is the test environment and not the upgrade.
func TestAFailureIsComparedWithTheCurrentVersion(t *testing.T) {
	refused := []Hit{{Where: "pod new-1", What: "it is sealed"}}
	for name, c := range map[string]struct {
		new, back Trial
		want      string
	}{
		"neither starts":                     {Trial{Refused: refused}, Trial{Refused: refused}, "cannot tell"},
		"neither becomes active":             {Trial{Version: "2", Refused: refused}, Trial{Version: "1", Refused: refused}, "cannot tell"},
		"the new one comes further":          {Trial{Version: "2", Open: 1, Refused: refused}, Trial{Version: "1", Refused: refused}, "cannot tell"},
		"the present one starts":             {Trial{Refused: refused}, Trial{Version: "1", Refused: refused}, "no"},
		"the present one becomes active":     {Trial{Version: "2", Refused: refused}, Trial{Version: "1", Open: 1, Refused: refused}, "no"},
		"the current version succeeds":       {Trial{Version: "2", Refused: refused}, Trial{Version: "1", Open: 1, Whole: 2}, "no"},
		"both lack something":                {Trial{Version: "2", Open: 1, Whole: 2, Refused: refused}, Trial{Version: "1", Open: 1, Whole: 2, Refused: refused}, "no"},
		"the rollback is to another version": {Trial{Version: "2", Refused: refused}, Trial{Version: "1.1", Refused: refused}, "no"},
	} {
		r := &Result{From: "1", New: c.new, Back: c.back}
		r.applyControl()
		if got := r.Report().Answer(); string(got) != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if c.want == "cannot tell" && (!strings.Contains(r.New.Untried, "it is sealed") || r.Back.Untried == "") {
			t.Errorf("%s: got reasons %q and %q, want the original failure", name, r.New.Untried, r.Back.Untried)
		}
	}
}

func TestAnswer(t *testing.T) {
	for want, r := range map[string]Result{
		"go":          {Unread: []Unread{{Part: "leases"}}},
		"no":          {Back: Trial{Refused: []Hit{{}}}, New: Trial{Untried: "it was dark"}},
		"cannot tell": {Unread: []Unread{{Part: "policies", Blocks: true}}},
	} {
		if got := r.Report().Answer(); string(got) != want {
			t.Errorf("%+v: %s, want %s", r, got, want)
		}
		// CI gates read the report.
		if certified := r.Report().Verdict == report.Certified; certified != (want == "go") {
			t.Errorf("the answer is %s, and certified is %t", want, certified)
		}
	}
	if got := (&Result{New: Trial{Untried: "a door is open"}}).Report().Answer(); got != "cannot tell" {
		t.Errorf("untried: %s", got)
	}
}

func TestSettingsThatANewVersionAddsAreNotLosses(t *testing.T) {
	const before = `{"config":{"max_lease_ttl":0,"passthrough_request_headers":["Authorization"]},"options":null}`
	for after, want := range map[string]string{
		`{"config":{"allowed_response_headers":["Location"],"max_lease_ttl":0,"passthrough_request_headers":["Authorization"]}}`: "",
		`{"config":{"max_lease_ttl":0,"passthrough_request_headers":["Accept","Authorization"]},"options":{"a":"b"}}`:            "",
		`{"config":{"max_lease_ttl":60,"passthrough_request_headers":["Authorization"]}}`:                                        "config.max_lease_ttl changed from 0 to 60",
		`{"config":{"max_lease_ttl":0,"passthrough_request_headers":["Accept"]}}`:                                                `config.passthrough_request_headers changed from ["Authorization"] to ["Accept"]`,
		`{"config":{"max_lease_ttl":0}}`: `config.passthrough_request_headers changed from ["Authorization"] to null`,
	} {
		mount := func(value string) *inventory {
			return having(map[part]map[string]string{partEngines: {"identity/": value}})
		}
		found := compare(mount(before), mount(after))
		if (len(found) == 0) != (want == "") || len(found) > 0 && found[0].what != want {
			t.Errorf("%s: got %+v, want %q", after, found, want)
		}
	}
}
