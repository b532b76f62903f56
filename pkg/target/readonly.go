package target

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// ErrReadOnly means that a read-only run refused to send a request that could change something.
var ErrReadOnly = errors.New("this run is read-only")

// ReadsOnly reports whether the target's clients refuse requests that could change Kubernetes or Vault, as they do
// in the profile audit.
func (t *Target) ReadsOnly() bool { return t.readsOnly }

// HasAdminToken reports whether the user supplied a Vault token, or a [Login] returned one.
func (t *Target) HasAdminToken() bool { return len(t.admin) > 0 }

// HasToken reports whether the run has a source of Vault tokens: an admin token or the key store. Without one, it
// sends no request that needs a token.
func (t *Target) HasToken() bool { return t.HasAdminToken() || t.Custody != nil }

// readOnlyTransport sends only the requests that reads accepts.
type readOnlyTransport struct {
	next  http.RoundTripper
	reads func(*http.Request) bool
}

func (t readOnlyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.reads(request) {
		return t.next.RoundTrip(request)
	}
	if request.Body != nil {
		_ = request.Body.Close() // a RoundTripper must close it
	}
	return nil, fmt.Errorf("%w, so the request was not sent", ErrReadOnly)
}

// WrappedRoundTripper lets client-go reach the underlying transport.
func (t readOnlyTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// refusingWrites returns a copy of config whose clients, including those for exec and port-forward, only read.
func refusingWrites(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return readOnlyTransport{next, readsKubernetes} })
	return config
}

// reviews are the resources that evaluate a request and store nothing.
var reviews = []string{
	"selfsubjectaccessreviews", "selfsubjectrulesreviews", "subjectaccessreviews",
	"localsubjectaccessreviews", "selfsubjectreviews", "tokenreviews",
}

// readsKubernetes accepts reads, reviews, dry runs and port-forwards. The API server's URL may have a path prefix, as
// behind Rancher, so only the end of the path is examined.
func readsKubernetes(request *http.Request) bool {
	parts := strings.Split(request.URL.Path, "/")
	last, subresource := parts[len(parts)-1], ""
	if n := len(parts); n >= 5 && parts[n-5] == "namespaces" && parts[n-3] == "pods" {
		subresource = last
	}
	switch {
	case subresource == "exec", subresource == "attach": // over WebSocket, these are GET requests
		return false
	case subresource == "portforward", request.Method == http.MethodGet, request.Method == http.MethodHead:
		return true
	case request.Method == http.MethodPost && slices.Contains(reviews, last):
		return slices.Contains(parts, "authorization.k8s.io") || slices.Contains(parts, "authentication.k8s.io")
	}
	return request.Method != http.MethodDelete && request.URL.Query().Get("dryRun") == metav1.DryRunAll
}

// vaultLookups are the reads that Vault implements as POST requests.
var vaultLookups = regexp.MustCompile(
	`^/v1/(auth/token/lookup-accessor|sys/leases/lookup|sys/capabilities-self|auth/.+/role/[^/]+/secret-id-accessor/lookup)$`)

func readsVault(request *http.Request) bool {
	switch request.Method {
	case http.MethodGet, http.MethodHead, "LIST":
		return true
	case http.MethodPost, http.MethodPut:
		return vaultLookups.MatchString(request.URL.Path)
	}
	return false
}
