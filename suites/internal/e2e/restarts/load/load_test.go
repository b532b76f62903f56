package load

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// testClient returns a client of a server that responds with the status and the version that the test stores.
func testClient(t *testing.T, external bool) (c *client, status, version, requests *atomic.Int32) {
	t.Helper()
	status, version, requests = new(atomic.Int32), new(atomic.Int32), new(atomic.Int32)
	status.Store(http.StatusOK)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		body := fmt.Sprintf(`{"version":%d}`, version.Load())
		if r.Method == http.MethodGet {
			body = `{"data":{},"metadata":` + body + `}`
		}
		w.Header().Set("Location", "https://"+r.Host+r.URL.Path)
		w.WriteHeader(int(status.Load()))
		if status.Load() == http.StatusOK {
			fmt.Fprintf(w, `{"data":%s}`, body)
		}
	}))
	t.Cleanup(server.Close)
	t.Setenv("VAULT_AGENT_ADDR", "") // it would override the address
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	route := Route{Name: "test", Address: server.URL, External: external}
	c, err := newClient(Config{CA: ca, Mount: "kv"}, route, &recorder{})
	if err != nil {
		t.Fatal(err)
	}
	return c, status, version, requests
}

func TestLostWritesAreDetected(t *testing.T) {
	for _, row := range []struct {
		name    string
		write   bool
		version int32
		lost    int
	}{
		{"a read of the acknowledged version", false, 2, 0},
		{"a read of an older version", false, 1, 1},
		{"a write with a new version", true, 3, 0},
		{"a write that reuses the version", true, 2, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			c, _, version, _ := testClient(t, false)
			version.Store(2)
			if err := c.write(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			version.Store(row.version)
			request := c.read
			if row.write {
				request = c.write
			}
			if err := request(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			if lost := c.results.take().Lost; len(lost) != row.lost {
				t.Errorf("got the lost writes %q, want %d", lost, row.lost)
			}
		})
	}
}

func TestFailuresAreRecordedAndNotRetried(t *testing.T) {
	for code, want := range map[int32]string{500: "Code: 500", 503: "Code: 503", 307: "redirected to"} {
		for number := range 2 { // a write and a read
			c, status, _, requests := testClient(t, true)
			status.Store(code)
			c.request(t.Context(), number)
			if got := c.results.take().Requests; len(got) != 1 || !strings.Contains(got[0].Error, want) {
				t.Errorf("status %d: got %+v, want one failure with %q", code, got, want)
			}
			if requests.Load() != 1 {
				t.Errorf("status %d: the server received %d requests, want 1", code, requests.Load())
			}
		}
	}
}
