package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var boot09 = conformance.Check{
	ID: "BOOT-09", Area: area, Level: conformance.Must,
	Title:     "generate-root and rekey require a token",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "sys/generate-root and sys/rekey reject requests without a token, and enable_unauthenticated_access is empty",
	Source:    `Vault 2.0, important changes, "sys-endpoint-auth"`,
	Observe:   "sends PUT sys/generate-root/attempt and sys/rekey/init without a token to every unsealed pod, and cancels any attempt that is accepted; reads enable_unauthenticated_access in sys/config/state/sanitized and in Vault's configuration files",
	Since:     "2.0",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "A root token can be generated from unseal keys without authentication",
		Impact:  "Anyone who collects enough unseal keys gains full control of Vault, regardless of policies.",
		Fix: "Without this setting, the unseal keys no longer help an administrator who is locked out. Keep a token " +
			"that can update sys/generate-root/*, and then remove enable_unauthenticated_access from the " +
			"configuration.",
	},
}

var openEndpoint = conformance.Cause{ID: "unauthenticated-endpoint", Legacy: true}

var _ = conformance.Assert(boot09, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("sending requests without a token to every unsealed pod")
	var responses []answer
	for _, s := range conformance.Observe(r.Target.State(ctx)) {
		r.Unchecked("pod "+s.Pod.Name, s.Err)
		if s.Unsealed() {
			responses = append(responses, conformance.Observe(requestWithoutToken(ctx, r, s.Pod.Name))...)
		} else if s.Err == nil {
			r.Omit("pod %s, which is sealed", s.Pod.Name)
		}
	}
	r.Measure("requests_total", float64(len(responses)))
	g.Expect(responses).To(allBeRejected())

	r.By("reading enable_unauthenticated_access")
	open, err := unauthenticated(ctx, r.Target)
	if errors.Is(err, target.ErrNoPrivilege) && !r.Target.HasToken() {
		return r.Skip("cannot read Vault's configuration: %v", err)
	}
	g.Expect(open, err).To(conformance.Matcher(nothingOpen))
	return nil
})

// The part of BOOT-09 that vaultproof lint runs.
var _ = conformance.Lint(boot09, conformance.Static{
	Remaining: "the responses to requests without a token", Settings: []string{"enable_unauthenticated_access"},
	Body: nextstart.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
		open, err := openIn(start.ConfigTexts())
		if err != nil {
			return r.ObservationError(err)
		}
		return nothingOpen(open)
	}),
})

// endpoint is a request that must require a token. The body is valid, because a validation error would only show
// that Vault processed the request.
type endpoint struct {
	path, body string
	// cancel aborts a started attempt. Canceling a rekey requires the attempt's nonce.
	cancel func(sys *api.Sys, ctx context.Context, nonce string) error
	// command is the operator's command for such attempts.
	command string
}

var endpoints = []endpoint{
	{"sys/generate-root/attempt", `{}`, func(sys *api.Sys, ctx context.Context, _ string) error {
		return sys.GenerateRootCancelWithContext(ctx)
	}, "vault operator generate-root"},
	{
		"sys/rekey/init", `{"secret_shares":1,"secret_threshold":1}`, (*api.Sys).RekeyCancelWithContextWithNonce,
		"vault operator rekey",
	},
}

// attemptTimeout limits the requests that start and cancel one attempt.
const attemptTimeout = 20 * time.Second

// answer is a pod's response to a request without a token.
type answer struct {
	pod, path string
	status    int
	errors    []string
	nonce     string // set if an attempt was started
	open      bool   // that attempt could not be canceled
}

// requestWithoutToken calls every endpoint of a pod.
func requestWithoutToken(ctx context.Context, r *conformance.Case, pod string) ([]answer, error) {
	client, done, err := r.Target.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer done()
	var answers []answer
	for _, d := range endpoints {
		got, err := putAndCancel(ctx, client, d)
		if err != nil {
			return nil, fmt.Errorf("querying pod %s: %w", pod, err)
		}
		got.pod = pod
		answers = append(answers, got)
		if got.open {
			r.DeferCleanup(func(ctx context.Context) error { return cancelAgain(ctx, r.Target, d, got) })
		}
	}
	return answers, nil
}

// putAndCancel immediately cancels an attempt that its request starts, because that attempt blocks the operators, and
// nothing cancels it after a killed run.
func putAndCancel(ctx context.Context, client *api.Client, d endpoint) (answer, error) {
	if err := ctx.Err(); err != nil {
		return answer{}, err
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout) // an interrupt must not lose the nonce
	defer stop()
	got, err := put(ctx, client, d)
	if err == nil && got.accepted() {
		got.open = cancelAttempt(ctx, client, d, got.nonce) != nil // cancelAgain reports the error
	}
	return got, err
}

// put sends one request without a token.
func put(ctx context.Context, client *api.Client, d endpoint) (answer, error) {
	client.ClearToken()
	response, err := client.Logical().WriteRawWithContext(ctx, d.path, []byte(d.body))
	if response != nil {
		defer response.Body.Close()
	}
	var refusal *api.ResponseError
	var elsewhere *target.RedirectError
	switch {
	case errors.As(err, &elsewhere):
		return answer{path: d.path, status: elsewhere.Code}, nil
	case errors.As(err, &refusal):
		return answer{path: d.path, status: refusal.StatusCode, errors: refusal.Errors}, nil
	case response == nil:
		return answer{}, fmt.Errorf("PUT %s without a token: %w", d.path, err)
	}
	var begun struct{ Nonce string } // decode only the nonce: the response also contains a one-time password
	if err := response.DecodeJSON(&begun); err != nil && !errors.Is(err, io.EOF) {
		return answer{}, fmt.Errorf("reading the response to PUT %s: %w", d.path, err)
	}
	return answer{path: d.path, status: response.StatusCode, nonce: begun.Nonce}, nil
}

// cancelAttempt cancels the attempt with this nonce. It reads the nonce first, because Vault cancels any attempt.
func cancelAttempt(ctx context.Context, client *api.Client, d endpoint, nonce string) error {
	response, err := client.Logical().ReadRawWithContext(ctx, d.path)
	if response != nil {
		defer response.Body.Close()
	}
	if err != nil {
		return err
	}
	var current struct{ Nonce string }
	if err := response.DecodeJSON(&current); err != nil {
		return err
	}
	if nonce == "" || current.Nonce != nonce {
		return nil
	}
	return d.cancel(client.Sys(), ctx, nonce)
}

func cancelAgain(ctx context.Context, t *target.Target, d endpoint, begun answer) error {
	client, done, err := t.Pod(ctx, begun.pod)
	if err == nil {
		defer done()
		err = cancelAttempt(ctx, client, d, begun.nonce)
	}
	if err != nil {
		return fmt.Errorf("cannot cancel the attempt that pod %s started at %s without a token; "+
			"if `%s -status` shows the nonce %s, run `%[3]s -cancel -nonce=%[4]s`: %w",
			begun.pod, d.path, d.command, begun.nonce, err)
	}
	return nil
}

func (a answer) accepted() bool { return a.status >= 200 && a.status < 300 }

// refused reports whether the response means that a token is required or that the endpoint is unavailable. Status 400
// counts only with "missing client token"; any other 400 means that Vault processed the request.
func (a answer) refused() bool {
	switch a.status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed:
		return true
	case http.StatusBadRequest:
		return slices.ContainsFunc(a.errors, func(s string) bool { return strings.Contains(s, "missing client token") })
	}
	return false
}

// allBeRejected verifies that every request was rejected. It reports errNoEvidence if an endpoint returned only
// redirects from standbys.
func allBeRejected() OmegaMatcher {
	return conformance.Matcher(func(answers []answer) error {
		refusals := map[string]int{}
		for _, a := range answers {
			switch {
			case a.refused():
				refusals[a.path]++
			case a.status >= 300 && a.status < 400:
			case a.accepted():
				return openEndpoint.Of(strings.Split(a.path, "/")[1]).Errorf("", "pod %s returns %d for PUT %s without a token, want 403: anyone who can reach Vault can start an attempt and block the operators (Vault 2.0, \"sys-endpoint-auth\")", a.pod, a.status, a.path)
			case a.status >= 500:
				return fmt.Errorf("%w: pod %s returns %d for PUT %s (%s)", errNoEvidence, a.pod, a.status, a.path, strings.Join(a.errors, "; "))
			default:
				return openEndpoint.Of(strings.Split(a.path, "/")[1]).Errorf("", "pod %s returns %d (%s) for PUT %s without a token, want 403: it processed the request before authenticating the caller (Vault 2.0, \"sys-endpoint-auth\")",
					a.pod, a.status, strings.Join(a.errors, "; "), a.path)
			}
		}
		for _, d := range endpoints {
			if refusals[d.path] == 0 {
				return fmt.Errorf("%w: no pod handled PUT %s without redirecting", errNoEvidence, d.path)
			}
		}
		return nil
	})
}

// unauthenticated returns the values of enable_unauthenticated_access, keyed by their source.
func unauthenticated(ctx context.Context, t *target.Target) (map[string][]string, error) {
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	open, err := openIn(files)
	if err != nil {
		return nil, err
	}
	state, err := readPrivileged(ctx, t, "sys/config/state/sanitized")
	if err != nil {
		return nil, err
	}
	open["sys/config/state/sanitized"] = walk.Strings(state["enable_unauthenticated_access"])
	return open, nil
}

// openIn reads enable_unauthenticated_access from Vault's configuration files.
func openIn(files map[string]string) (map[string][]string, error) {
	const setting = "enable_unauthenticated_access"
	open := map[string][]string{}
	for name, text := range files {
		_, err := vaulthcl.Parse(vaulthcl.File{}, text)
		if err != nil && vaulthcl.Declares(text, setting) { // other files may not be Vault's
			return nil, fmt.Errorf("reading %s in %s: %w", setting, target.SourceOf(name), err)
		}
		open[target.SourceOf(name)] = vaulthcl.TopSettings(text, setting)
	}
	return open, nil
}

// nothingOpen verifies that no source enables unauthenticated access.
func nothingOpen(open map[string][]string) error {
	var errs []error
	for _, place := range slices.Sorted(maps.Keys(open)) {
		for _, name := range open[place] {
			errs = append(errs, openEndpoint.Of(name).Errorf("",
				"enable_unauthenticated_access in %s is %q, want it empty: set %s only for the duration of a key ceremony (Vault 2.0, \"sys-endpoint-auth\")", place, open[place], name))
		}
	}
	return errors.Join(errs...)
}

// errNothing means that the path is readable but has no data.
var errNothing = errors.New("Vault has no data at this path")

// readPrivileged reads a path with the provisioner token. If that is denied, it uses a temporary root token generated
// from the unseal keys.
func readPrivileged(ctx context.Context, t *target.Target, path string) (map[string]any, error) {
	secret, err := readAsProvisioner(ctx, t, path)
	if errors.Is(err, target.ErrNoPrivilege) {
		err = t.WithRoot(ctx, func(ctx context.Context, root *api.Client) (err error) {
			secret, err = root.Logical().ReadWithContext(ctx, path)
			return err
		})
	}
	if err == nil && secret == nil {
		err = errNothing
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return secret.Data, nil
}

func readAsProvisioner(ctx context.Context, t *target.Target, path string) (*api.Secret, error) {
	client, done, err := t.ActiveClient(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	token, err := t.Secret(ctx, target.ProvisionerTokenSecret)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", target.ErrNoPrivilege, err)
	}
	defer clear(token)
	client.SetToken(strings.TrimSpace(string(token)))
	secret, err := client.Logical().ReadWithContext(ctx, path)
	if vaultclient.Forbidden(err) {
		return nil, fmt.Errorf("%w: the provisioner token is rejected", target.ErrNoPrivilege)
	}
	return secret, err
}
