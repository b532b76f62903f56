package fault

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The package of release f58192fb wrote the journal. It has an open entry of each kind whose detail is JSON, with a
// placeholder in every field.
func TestReleasedJournalDetailsLoseNoField(t *testing.T) {
	decoders := map[string]func(string) error{
		kindAuditDevice: decodeEveryField[auditDeviceDetail], kindLoginRole: decodeEveryField[loginRoleDetail],
		kindUnseal: decodeEveryField[unsealDetail], kindFileLimit: decodeEveryField[nodeChange],
		kindStoppedProcess: decodeEveryField[nodeChange], kindThrottledDisk: decodeEveryField[nodeChange],
	}
	open, err := OpenIn("testdata/f58192fb/details.ndjson")
	testutil.Must(t, err)
	if len(open) != len(decoders) {
		t.Fatalf("the journal has %d open entries, want %d", len(open), len(decoders))
	}
	for _, entry := range open {
		if err := decoders[entry.Ref.Kind](entry.Ref.Detail); err != nil {
			t.Errorf("%s: %v", entry.Ref, err)
		}
	}
}

// The journal has the entries that release fa104aa0 added. Recovery passes their arguments to its scripts.
func TestReleasedNodeChangesCanBeUndone(t *testing.T) {
	want := map[string]string{
		kindDropRule: "! -i lo -p tcp --dport 8200 -m comment --comment vaultproof-blocked-port-20270105t141811-adfd -j DROP",
		kindCPUQuota: "-1 1000", kindThrottledDisk: "254:0 1",
	}
	open, err := OpenIn("testdata/fa104aa0/node-changes.ndjson")
	testutil.Must(t, err)
	if len(open) != len(want) {
		t.Fatalf("the journal has %d open entries, want %d", len(open), len(want))
	}
	for _, entry := range open {
		testutil.Must(t, decodeEveryField[nodeChange](entry.Ref.Detail))
		var change nodeChange
		testutil.Must(t, json.Unmarshal([]byte(entry.Ref.Detail), &change))
		if got := strings.Join(change.Args, " "); got != want[entry.Ref.Kind] {
			t.Errorf("%s has the arguments %q, want %q", entry.Ref, got, want[entry.Ref.Kind])
		}
		if undoers[entry.Ref.Kind] == nil {
			t.Errorf("%s cannot be undone", entry.Ref)
		}
	}
}

func decodeEveryField[T auditDeviceDetail | loginRoleDetail | unsealDetail | nodeChange](detail string) error {
	decoder := json.NewDecoder(strings.NewReader(detail))
	decoder.DisallowUnknownFields()
	return decoder.Decode(new(T))
}
