package probe

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The load has fixed timeouts, so the test runs on a fake clock.
func TestLoadFromOutside(t *testing.T) {
	synctest.Test(t, testLoadFromOutside)
}

func testLoadFromOutside(t *testing.T) {
	vault := fakevault.NewInMemory("vault-0")
	defer vault.Close()
	opts := OutsideOptions{
		Route: "ingress", Address: "https://vault.example.com:443", ServerName: fakevault.ServerName, CA: vault.CA(),
		Token: fakevault.Token, Mount: "secret", Prefix: "outside", Rate: 100,
		Dial: func(ctx context.Context) (net.Conn, error) { return vault.Dial(ctx, "", "") },
	}
	o, err := StartOutside(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "operations", func() bool { return len(o.Operations()) > 50 })
	final, err := o.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o.Stop()             // Stop is idempotent
	due := []time.Time{} // operations are listed in completion order
	for _, op := range o.Operations() {
		due = append(due, op.Due)
	}
	slices.SortFunc(due, time.Time.Compare)
	if n := len(o.Between(due[10], due[20])); n != 10 {
		t.Errorf("%d operations were due between the 11th and the 21st, want 10", n)
	}
	var all []history.Op
	for _, op := range o.Operations() {
		if op.Route != "ingress" || !strings.HasPrefix(op.Key, "ingress/") || op.Client < outsideClients || op.Outcome != history.OK {
			t.Fatalf("operation %+v", op)
		}
		if op.clocked() {
			t.Fatal("an outage would be computed from the external load")
		}
		all = append(all, op.Op)
	}
	if got := o.AppendHistory(all[:1:1]); len(got) != len(all)+1 || !slices.Equal(got[1:], all) {
		t.Errorf("the history has %d operations after the first, want %d", len(got)-1, len(all))
	}
	if losses := history.Lost(all, final); len(losses) > 0 || len(final.Registers) == 0 {
		t.Errorf("lost %v of %d keys", losses, len(final.Registers))
	}
	for name, change := range map[string]func(*OutsideOptions){
		"needs a name other than": func(o *OutsideOptions) { o.Route = RouteService },
		"or https URL":            func(o *OutsideOptions) { o.Address = "tcp://vault" },
		"out of range":            func(o *OutsideOptions) { o.Rate = 0 },
		"requires a token":        func(o *OutsideOptions) { o.Token = "" },
	} {
		broken := opts
		change(&broken)
		if _, err := StartOutside(t.Context(), broken); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
