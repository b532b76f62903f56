package clients

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// requestTimeout limits one login or probe.
const requestTimeout = 10 * time.Second

// Vault is the Vault whose clients are tested.
type Vault struct {
	*target.Target
	objects dynamic.Interface
	// active returns a client without a token for the active pod. It does not wait for an election.
	active    func(context.Context) (*api.Client, func(), error)
	addresses addresses
}

// Of returns the Vault of a target. It sends no request.
func Of(t *target.Target) (*Vault, error) {
	objects, err := dynamic.NewForConfig(t.Config)
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	return &Vault{Target: t, objects: objects, active: func(ctx context.Context) (*api.Client, func(), error) {
		states, err := t.State(ctx)
		if err != nil {
			return nil, nil, err
		}
		active, err := target.OnlyActive(states)
		if err != nil {
			return nil, nil, err
		}
		client, done, err := t.Pod(ctx, active.Pod.Name)
		if err != nil {
			return nil, nil, err
		}
		client, err = walk.Limit(client)
		return client, done, err
	}}, nil
}

// State is the result of a client test.
type State int

const (
	// Unknown means that the test could not be performed, which is not evidence against the client.
	Unknown State = iota
	// Pending means that the client has not finished what the test waits for.
	Pending
	// Broken means that the client does not work.
	Broken
	// Working means that the client works.
	Working
)

// Status is the result of testing one client.
type Status struct {
	// Client names the client, such as "login at auth/kubernetes/".
	Client string
	State  State
	// Detail explains any state other than Working.
	Detail string
}

// String returns the client with its detail.
func (s Status) String() string { return s.Client + ": " + s.Detail }

// vaultStatus classifies the result of a request to Vault. A lost connection, a rate limit and an election are not
// evidence against a client. A timeout counts only if it persists while Vault and the API server respond.
func vaultStatus(client string, err error) Status {
	var response *api.ResponseError
	if err == nil {
		return Status{Client: client, State: Working}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return Status{client, Pending, fmt.Sprintf("Vault did not respond within %s", requestTimeout)}
	}
	if !errors.As(err, &response) {
		return Status{client, Unknown, oneLine(err.Error())}
	}
	status := Status{client, Broken, oneLine(fmt.Sprintf("Vault returned HTTP %d (%s)", response.StatusCode, strings.Join(response.Errors, "; ")))}
	if code := response.StatusCode; code == http.StatusTooManyRequests || code == http.StatusPreconditionFailed || code > http.StatusInternalServerError {
		status.State = Unknown
	}
	return status
}

// accountToken requests a token with the shortest lifetime that Kubernetes allows. An empty audience means the API server.
func (v *Vault) accountToken(ctx context.Context, namespace, account, audience string) (string, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(600))}}
	if audience != "" {
		request.Spec.Audiences = []string{audience}
	}
	token, err := v.Client.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, account, request, metav1.CreateOptions{})
	if err != nil {
		return "", fmt.Errorf("requesting a token for ServiceAccount %s/%s: %w", namespace, account, err)
	}
	return token.Status.Token, nil
}

// oneLine makes the text of another program safe for a report.
func oneLine(text string) string { return bounded.Sentence(errors.New(bounded.Redact(text))) }

// maxListed limits the entries of a list in a message.
const maxListed = 8

// List joins the first entries, and counts the rest.
func List(entries []string, separator string) string {
	return english.JoinFirst(entries, separator, maxListed)
}
