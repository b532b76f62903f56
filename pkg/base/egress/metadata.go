package egress

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

// ControlPort is the loopback port on which the prober accepts [Token.Publish], through a port-forward.
const ControlPort = 3129

const (
	// TokenPath is where Google's metadata server serves an access token.
	TokenPath = "/computeMetadata/v1/instance/service-accounts/default/token"

	maxTokenBytes  = 64 << 10
	publishTimeout = 30 * time.Second
)

// Token is a Google access token for the clients of a proxy.
type Token struct {
	Value string `json:"value"`
	// TTL is relative, because the clocks of the sender and the proxy can differ.
	TTL time.Duration `json:"ttl"`
	// Password protects the token in a cluster that does not enforce NetworkPolicies. See [MetadataHost].
	Password string `json:"password"`
}

// MetadataHost returns GCE_METADATA_HOST for a client of the proxy at a HOST:PORT. Google's library inserts the value
// into a URL, so it sends the password with basic authentication.
func MetadataHost(address, password string) string { return "vault:" + password + "@" + address }

// Publish replaces the token of a proxy. dial connects to its ControlPort.
func (t Token) Publish(ctx context.Context, dial func(context.Context) (net.Conn, error)) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	body, err := json.Marshal(t)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://localhost/", bytes.NewReader(body))
	if err != nil {
		return err
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return dial(ctx) },
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the proxy responded with %s", response.Status)
	}
	return nil
}

// Metadata replaces Google's metadata server for the clients of a proxy. It serves only the token that was published
// last, which it keeps in memory, and forwards no request.
type Metadata struct {
	// Source, if set, is called for each request instead.
	Source func() (Token, error)

	mu      sync.Mutex
	token   Token
	expires time.Time
}

// Receive handles the request of [Token.Publish].
func (m *Metadata) Receive(w http.ResponseWriter, r *http.Request) {
	var token Token
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxTokenBytes)).Decode(&token)
	if err != nil || token.Value == "" || token.Password == "" {
		http.Error(w, "a token with a password is required", http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.token, m.expires = token, time.Now().Add(token.TTL)
	w.WriteHeader(http.StatusNoContent)
}

// current returns the token with its remaining TTL.
func (m *Metadata) current() (Token, error) {
	if m.Source != nil {
		return m.Source()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	token := m.token
	token.TTL = time.Until(m.expires)
	return token, nil
}

func (m *Metadata) serve(w http.ResponseWriter, r *http.Request) {
	token, err := m.current()
	seconds := int64(token.TTL.Seconds())
	_, password, _ := r.BasicAuth()
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case r.URL.Path != TokenPath || token.Value == "":
		http.NotFound(w, r) // Google's library then uses its defaults
	case subtle.ConstantTimeCompare([]byte(password), []byte(token.Password)) != 1:
		http.Error(w, "the password in GCE_METADATA_HOST is missing or wrong", http.StatusForbidden)
	case seconds <= 0:
		http.Error(w, "the access token has expired", http.StatusForbidden)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(struct {
			Value   string `json:"access_token"`
			Type    string `json:"token_type"`
			Seconds int64  `json:"expires_in"`
		}{token.Value, "Bearer", seconds})
	}
}
