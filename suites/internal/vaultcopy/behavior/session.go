package behavior

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// requestTimeout allows for the generation of an RSA key on a busy node.
	requestTimeout = 30 * time.Second
	// maxAttempts is how often a request is sent if a leader election or a rate limit may have made it fail.
	maxAttempts = 3
	// readyTimeout is the time allowed for a copy to serve requests again.
	readyTimeout = time.Minute
	// maxMessageBytes limits how much of Vault's error message is reported.
	maxMessageBytes = 200
	methodList      = "LIST"
)

// body is the JSON body of a request.
type body map[string]any

type request struct {
	method, path string
	body         body
	// note distinguishes the requests of a probe that have the same path.
	note string
	// token replaces the session's token, and header replaces the headers with the same names. Both are optional.
	token  string
	header http.Header
	// rejectedBy is the ID of a known change that rejects such a request. It is optional.
	rejectedBy string
}

func get(path string) request            { return request{method: http.MethodGet, path: path} }
func put(path string, b body) request    { return request{method: http.MethodPut, path: path, body: b} }
func remove(path string) request         { return request{method: http.MethodDelete, path: path} }
func (r request) from(c caller) request  { r.token = c.token; return r }
func (r request) about(n string) request { r.note = n; return r }

func (r request) showing(change string) request { r.rejectedBy = change; return r }

func (r request) String() string {
	if r.note != "" {
		return fmt.Sprintf("%s /v1/%s (%s)", r.method, r.path, r.note)
	}
	return r.method + " /v1/" + r.path
}

// status is the outcome of a request.
type status struct {
	code    int // zero without a response
	message string
}

func (s status) worked() bool { return s.code >= http.StatusOK && s.code < http.StatusMultipleChoices }

// definitive reports whether the status is Vault's decision about the request, as opposed to a sign of its load.
func (s status) definitive() bool {
	return !slices.Contains([]int{
		0, http.StatusTemporaryRedirect, http.StatusPreconditionFailed, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}, s.code)
}

// outcome completes a sentence whose subject is a version of Vault.
func (s status) outcome() string {
	if s.code == 0 {
		return "does not respond"
	}
	return fmt.Sprintf("responds with %d (%s)", s.code, cmp.Or(s.message, http.StatusText(s.code)))
}

type response struct {
	status
	Data   json.RawMessage `json:"data"`
	Auth   api.SecretAuth  `json:"auth"`
	Errors []string        `json:"errors"`

	LeaseID       string `json:"lease_id"`
	LeaseDuration int    `json:"lease_duration"`
	Renewable     bool   `json:"renewable"`
}

// dataOf decodes the data of a response. A field that is missing or has another type keeps its zero value, which the
// comparison then reports.
func dataOf[T any](r response) (data T) {
	_ = json.Unmarshal(r.Data, &data)
	return data
}

// observation is the part of a response that is compared.
type observation struct {
	request string
	status
	// setup means that the request only prepares another one, so its failure says nothing about clients.
	setup bool
	// expiring means that Vault may delete the data between the two runs.
	expiring bool
	// digest identifies the data that must not change.
	digest [sha256.Size]byte
	// grants are capabilities and policies, which must not be lost.
	grants map[string][]string
	// rejectedBy is the known change that rejects the request, and changedBy has the one that alters each of grants.
	rejectedBy string
	changedBy  map[string]string
	// details and fields are properties that a client may depend on. They are not secret.
	details map[string]string
	fields  []string
}

// requireSame makes a change of the value a failure.
func (o *observation) requireSame(value any) {
	text, _ := json.Marshal(value) // it was decoded from JSON; the encoder sorts the keys
	o.digest = sha256.Sum256(text)
}

// session sends requests to one copy.
type session struct {
	ctx            context.Context
	http           http.Client
	address, token string
	// recording is true on the current version.
	recording bool
	observed  []*observation
	// private has the values that the results of the current probe must not contain.
	private       []string
	standIns      StandIns
	standInStates map[StandIn]standInState
	// err is set when the copy becomes unavailable. No request is sent afterward.
	err error
}

// newSession uses only the connection of the client, whose own methods would normalize paths.
func newSession(ctx context.Context, client *api.Client, standIns StandIns) *session {
	s := &session{ctx: ctx, http: *client.CloneConfig().HttpClient, address: client.Address(), token: client.Token()}
	s.standIns, s.standInStates = standIns, map[StandIn]standInState{}
	s.http.Timeout = requestTimeout
	s.http.CheckRedirect = func(next *http.Request, earlier []*http.Request) error {
		if next.URL.Host != earlier[0].URL.Host || len(earlier) > 2 { // no request may leave the copy
			return http.ErrUseLastResponse
		}
		return nil
	}
	return s
}

func (s *session) run(p probe) []*observation {
	s.observed, s.private = nil, slices.Clone(p.private)
	if p.standIn != "" { // its address changes with each rehearsal, which would invalidate an accepted finding
		s.private = append(s.private, s.standIn(p.standIn).Host, s.standIn(p.standIn).Password)
	}
	p.run(s)
	s.private = nil
	return s.observed
}

// observe sends a request whose response is compared.
func (s *session) observe(r request) (response, *observation) {
	got := s.send(r)
	o := &observation{request: r.String(), status: got.status, rejectedBy: r.rejectedBy}
	s.observed = append(s.observed, o)
	return got, o
}

// observeFields is observe for a response whose field names are defined by Vault, and not by the user.
func (s *session) observeFields(r request) (response, *observation) {
	got, o := s.observe(r)
	o.fields = slices.Sorted(maps.Keys(dataOf[map[string]json.RawMessage](got)))
	return got, o
}

// prepare sends a request that a later one depends on.
func (s *session) prepare(r request) response {
	got, o := s.observe(r)
	o.setup = true
	return got
}

// send repeats a request whose failure may be temporary. Vault responds with 500 during a leader election, but also to
// some invalid requests.
func (s *session) send(r request) (got response) {
	for attempt := 1; s.err == nil; attempt++ {
		got = s.sendOnce(r)
		if got.definitive() && got.code < http.StatusInternalServerError {
			break
		}
		s.waitUntilReady()
		if attempt == maxAttempts {
			break
		}
		if got.code == http.StatusTooManyRequests {
			s.pause()
		}
	}
	return got
}

func (s *session) waitUntilReady() {
	for deadline := time.Now().Add(readyTimeout); s.err == nil; s.pause() {
		got := s.sendOnce(get("auth/token/lookup-self"))
		if got.worked() {
			return
		}
		if time.Now().After(deadline) {
			s.err = errors.New("the copy stopped serving requests: it " + got.outcome())
		}
	}
}

func (s *session) pause() {
	if timeline.Sleep(s.ctx, time.Second) != nil {
		s.err = fmt.Errorf("sending requests to the copy: %w", s.ctx.Err())
	}
}

func (s *session) sendOnce(r request) response {
	var content []byte
	if r.body != nil {
		content, _ = json.Marshal(r.body) // it has only strings, numbers and lists
	}
	location := s.address + (&url.URL{Path: "/v1/" + r.path}).EscapedPath()
	sent, err := http.NewRequestWithContext(s.ctx, r.method, location, bytes.NewReader(content))
	if err != nil {
		return response{}
	}
	sent.Header.Set(api.AuthHeaderName, cmp.Or(r.token, s.token))
	sent.Header.Set(api.RequestHeaderName, "true")
	maps.Copy(sent.Header, r.header)
	received, err := s.http.Do(sent)
	if err != nil {
		return response{}
	}
	defer received.Body.Close()
	text, err := io.ReadAll(received.Body)
	if err != nil {
		return response{}
	}
	var got response
	_ = json.Unmarshal(text, &got) // some responses have no body
	got.status = status{received.StatusCode, s.redact(strings.Join(got.Errors, "; "), r.body)}
	return got
}

// credentials are the parameters whose values must not be reported if Vault quotes them.
var credentials = []string{
	"token", "accessor", "role_id", "secret_id", "password", "ciphertext", "signature", "jwt", "token_reviewer_jwt",
}

// conceal removes values from a text. It starts with the longest, which may contain another.
func conceal(text string, values []string) string {
	values = without(values, []string{""})
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, value := range values {
		pairs = append(pairs, value, leak.Redacted)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// redact formats an error message of Vault on one line.
func (s *session) redact(message string, sent body) string {
	if message == "" {
		return ""
	}
	secrets := append([]string{s.token}, s.private...)
	for _, name := range credentials {
		value, _ := sent[name].(string)
		secrets = append(secrets, value)
	}
	message = conceal(message, secrets)
	message = strings.TrimPrefix(strings.Join(strings.Fields(leak.RedactText(message)), " "), "1 error occurred: * ")
	if len(message) > maxMessageBytes {
		return strings.ToValidUTF8(message[:maxMessageBytes], "") + "…"
	}
	return message
}

// ownPolicies returns the policies of the session's token.
func (s *session) ownPolicies() []string {
	got := s.send(get("auth/token/lookup-self"))
	if s.err == nil && !got.worked() {
		s.err = errors.New("cannot look up the token for the copy: Vault " + got.outcome())
	}
	return dataOf[token](got).Policies
}
