package probe

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Each character is one second of requests: served (+), failed (x) or not recorded (space). The span begins after the
// first second.
func TestClientOutages(t *testing.T) {
	for seconds, want := range map[string]struct {
		measured, served bool
		outage           time.Duration
	}{
		"    ":    {},
		"xx++":    {},
		"+ ":      {},
		"++++":    {true, true, 0},
		"+++ ":    {true, true, 0},
		"+xx++":   {true, true, 2 * time.Second},
		"+x++x++": {true, true, 2 * time.Second},
		"+ +":     {true, true, time.Second},
		"+xxx":    {true, false, 3 * time.Second},
		"++  ":    {true, false, 2 * time.Second},
	} {
		start := time.Unix(1000, 0)
		end := start.Add(time.Duration(len(seconds)) * time.Second)
		var events []timeline.Event
		for at := start; at.Before(end); at = at.Add(wire.DefaultClientEvery) {
			if state := seconds[at.Sub(start)/time.Second]; state != ' ' {
				events = append(events, timeline.Event{At: at, Kind: timeline.Operation, OK: state == '+'})
			}
		}
		got := clientOutages(events, start.Add(time.Second), end, end)
		var outage time.Duration
		for _, w := range got.Windows {
			outage += w.Length()
		}
		if failed := int(want.outage / wire.DefaultClientEvery); !strings.Contains(seconds, " ") && got.Failed != failed {
			t.Errorf("%q: %d requests failed, want %d", seconds, got.Failed, failed)
		}
		if got.Measured != want.measured || got.Served != want.served || outage != want.outage {
			t.Errorf("%q: got %+v, want %+v", seconds, got, want)
		}
	}
}

func TestDefaultClientIsSeparateFromTheLoad(t *testing.T) {
	vault := fakevault.New("vault-0")
	defer vault.Close()
	log := timeline.New(nil)
	p, _ := local(t, Options{
		Address: vault.URL, CA: vault.CA(), Token: fakevault.Token, Rate: 5, Log: log,
		Ingress: &Ingress{Address: vault.URL, Via: vault.Listener.Addr().String(), CA: vault.CA()},
		Timeout: time.Minute, DialTimeout: time.Minute,
	}, 0)
	testutil.Eventually(t, "a default client", func() bool { return p.ResetDefaultClient(t.Context()) == nil })
	vault.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	served, _ := p.collector.defaultClientSince(time.Time{})
	from := served[0].At.Add(time.Millisecond)
	testutil.Eventually(t, "an outage", func() bool { return Longest(p.DefaultClient(from, time.Now()).Windows).Open })
	vault.Intercept(nil)
	testutil.Eventually(t, "its end", func() bool { return p.DefaultClient(from, time.Now()).Served })
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if m := Measure(log.Events(), time.Time{}, time.Now().Add(time.Hour)); m.OK != m.Total || m.Total != len(p.Operations()) {
		t.Errorf("the history has %d operations and the timeline %+v, want only the successes of the load", len(p.Operations()), m)
	}
}

func TestPingSettingIsTestedAndDocumented(t *testing.T) {
	for _, file := range []string{"internal/load/default_client_test.go", "../../suites/docs/clients.md"} {
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), HTTP2PingSetting) {
			t.Errorf("%s does not contain HTTP2PingSetting (%v)", file, err)
		}
	}
}
