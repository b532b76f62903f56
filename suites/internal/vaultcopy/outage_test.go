package vaultcopy

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// election is the result of one step-down. The zero value ignores the request.
type election struct {
	winner string
	takes  time.Duration
}

// scriptedCluster implements servers in memory, with the pods a and b.
type scriptedCluster struct {
	servers
	// latency is that of a write. It must not be zero: in a synctest bubble, the race detector crashes if two goroutines
	// select on expired timers at the same time.
	latency time.Duration
	logs    map[string]string

	mu        sync.Mutex
	elections []election
	active    string
	since     time.Time
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (s *scriptedCluster) client(pod string) (*api.Client, func(), error) {
	client, err := api.NewClient(&api.Config{Address: "http://" + pod, HttpClient: &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path == "/v1/cubbyhole/vaultproof" {
			if err := pause(r.Context(), s.latency); err != nil {
				return nil, err
			}
		}
		recorder := httptest.NewRecorder()
		err := s.respond(recorder, pod, r.URL.Path)
		response := recorder.Result()
		response.Request = r
		return response, err
	})}})
	return client, func() {}, err
}

func (s *scriptedCluster) respond(w http.ResponseWriter, pod, path string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	serving := !time.Now().Before(s.since)
	switch {
	case path == "/v1/sys/leader":
		return json.NewEncoder(w).Encode(api.LeaderResponse{IsSelf: serving && pod == s.active, ActiveTime: s.since})
	case !serving:
		w.WriteHeader(http.StatusServiceUnavailable)
	case path == "/v1/sys/storage/raft/autopilot/state":
		return json.NewEncoder(w).Encode(api.Secret{Data: map[string]any{"healthy": true, "voters": []string{"a", "b"}}})
	case path == "/v1/sys/step-down" && len(s.elections) > 0:
		if next := s.elections[0]; next.winner != "" {
			s.active, s.since = next.winner, time.Now().Add(next.takes)
		}
		s.elections = s.elections[1:]
	}
	return nil
}

func (s *scriptedCluster) logTail(_ context.Context, pod string) string { return s.logs[pod] }

func (s *scriptedCluster) lastWords(context.Context, string) string { return "" }
func (s *scriptedCluster) reachable(context.Context) error          { return nil }

func TestTheAnswerAfterAStepDown(t *testing.T) {
	again, other := election{"a", 10 * time.Second}, election{"b", 3 * time.Second}
	for name, c := range map[string]struct {
		elections []election
		latency   time.Duration
		want      report.Answer
	}{
		"another pod becomes active":   {[]election{other}, 0, report.Go},
		"the same pod is elected once": {[]election{again, other}, 0, report.Go},
		"the first request is lost":    {[]election{{}, other}, 0, report.Go},
		"writes are slow":              {[]election{other}, 3 * time.Second, report.Go},
		"the same pod always wins":     {[]election{again, again, again, again, again}, 0, report.CannotTell},
		"no pod becomes active":        {[]election{{"b", time.Hour}}, 0, report.No},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := &scriptedCluster{elections: c.elections, latency: max(c.latency, 200*time.Millisecond), active: "a", since: time.Now()}
				r := &session{past: &past{has: &inventory{}}, result: &Result{}}
				err := r.measureOutage(t.Context(), &raftCopy{servers: cluster, names: []string{"a", "b"}})
				if refused := (*refusal)(nil); errors.As(err, &refused) {
					r.result.New.Refused = []Hit{{Where: refused.Where, What: refused.What}}
				} else {
					must(t, err)
				}
				if got := r.result.Report().Answer(); got != c.want {
					t.Errorf("got %s (%v, %v), want %s", got, err, r.result.Unread, c.want)
				}
				if got := r.result.Outage; c.want == report.Go && (got < other.takes.Seconds() || got >= again.takes.Seconds()) {
					t.Errorf("got an outage of %.1fs, want that of the last election, about %s", got, other.takes)
				}
			})
		})
	}
}
