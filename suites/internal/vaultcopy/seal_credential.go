package vaultcopy

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
)

const (
	// loginTimeout is how long the first login for a copy is retried.
	loginTimeout = 45 * time.Second
	// Google's metadata server caches a token until a few minutes before it expires, so a copy can outlast its first
	// one. A new token is requested every renewalInterval during the last renewalWindow.
	renewalWindow, renewalInterval = 5 * time.Minute, 20 * time.Second
)

// rejectedCredential matches how AWS, Google and Azure reject an expired credential. The rehearsal does not know the
// lifetime of one that the user supplied, and its clock can be wrong.
var rejectedCredential = regexp.MustCompile(`ExpiredToken|code = Unauthenticated|AADSTS700024`)

// withCredential runs the trial of one copy with a new short-lived credential, if the seal needs one. A credential
// that is missing or expires makes the trial inconclusive, because its failures are then no evidence about Vault.
func (a *sealAccess) withCredential(ctx context.Context, image string, try func() (Trial, error)) (Trial, error) {
	c := &copyCredential{access: a, password: rand.Text()}
	stop, err := c.start(ctx)
	if err != nil {
		why := "cannot obtain a short-lived credential for the seal through Vault's pod: " + err.Error()
		return Trial{Image: image, Untried: why}, ctx.Err()
	}
	trial, err := try()
	stop()

	rejected := trial.Stopped && slices.ContainsFunc(trial.Refused, func(h Hit) bool { return rejectedCredential.MatchString(h.What) })
	switch {
	case c.lapse != nil:
		trial.discard(c.lapse.Error())
	case rejected:
		trial.discard("the key service rejected the seal's credential as expired or invalid: repeat the run with a valid one")
	}
	trial.Untried = a.issued.redact(trial.Untried)
	for i, hit := range trial.Refused {
		trial.Refused[i].What = a.issued.redact(hit.What)
	}
	return trial, err
}

// discard makes a trial inconclusive, and keeps its last failure as a detail.
func (t *Trial) discard(why string) {
	if n := len(t.Refused); n > 0 {
		why += " (" + t.Refused[n-1].Where + ": " + t.Refused[n-1].What + ")"
	}
	if t.Untried != "" {
		why = t.Untried + "; also, " + why
	}
	t.Untried, t.Refused, t.Stopped = why, nil, false
}

// copyCredential is the short-lived credential of one copy.
type copyCredential struct {
	access *sealAccess
	// password lets the copy read a Google token from the proxy.
	password string
	expires  time.Time
	// renewalErr is the error of the last renewal, and lapse is set if the copy was ever without a valid credential.
	renewalErr, lapse error
}

// start provides the credential, and keeps it valid if possible. Read lapse only after stop has returned.
func (c *copyCredential) start(ctx context.Context) (stop func(), err error) {
	a := c.access
	if a.login == nil {
		return func() {}, nil
	}
	err = kube.Retry{Interval: 5 * time.Second, Timeout: loginTimeout}.Do(ctx, c.obtain)
	if err != nil {
		return nil, err
	}
	if a.kind == awsSeal { // Vault reads the variables only at startup
		return c.noteLapse, nil
	}
	a.variables[cloudlogin.MetadataHost] = egress.MetadataHost(strings.TrimPrefix(a.proxy, "http://"), c.password)
	ctx, cancel := context.WithCancel(ctx)
	var renewals sync.WaitGroup
	renewals.Go(func() { wait.UntilWithContext(ctx, c.renew, renewalInterval) })
	return func() {
		cancel()
		renewals.Wait()
		c.noteLapse()
	}, nil
}

func (c *copyCredential) renew(ctx context.Context) {
	if time.Until(c.expires) < renewalWindow {
		c.renewalErr = c.obtain(ctx)
	}
}

// obtain logs in through Vault's pod, and puts the credential where the copy reads it.
func (c *copyCredential) obtain(ctx context.Context) error {
	a := c.access
	credential, err := a.login(ctx)
	if err != nil {
		return err
	}
	ttl := time.Until(credential.Expiration)
	if ttl <= 0 {
		return fmt.Errorf("the credential expired at %s: check the token server and this machine's clock",
			credential.Expiration.UTC().Format(time.RFC3339))
	}
	a.issued.add(credential.Token, credential.AccessKeyID, credential.SecretAccessKey, c.password)
	if a.kind == awsSeal {
		a.variables["AWS_ACCESS_KEY_ID"] = credential.AccessKeyID
		a.variables["AWS_SECRET_ACCESS_KEY"] = credential.SecretAccessKey
		a.variables["AWS_SESSION_TOKEN"] = credential.Token
	} else {
		err = a.publish(ctx, egress.Token{Value: credential.Token, TTL: ttl, Password: c.password})
	}
	if err != nil {
		return fmt.Errorf("passing the token to the proxy, whose --prober-image must be of this release: %w", err)
	}
	c.noteLapse()
	c.expires = credential.Expiration
	return nil
}

func (c *copyCredential) noteLapse() {
	if c.expires.IsZero() || time.Now().Before(c.expires) {
		return
	}
	c.lapse = fmt.Errorf("the seal's short-lived credential expired at %s, while the copy was running: "+
		"repeat the run, or pass credentials that last longer to --seal-secret", c.expires.UTC().Format(time.RFC3339))
	if c.renewalErr != nil {
		c.lapse = fmt.Errorf("%w; its renewal failed: %w", c.lapse, c.renewalErr)
	}
}

// issuedSecrets are the credentials that copies have received. A key service can quote them in an error, which Vault
// then logs.
type issuedSecrets struct {
	mu     sync.Mutex
	values []string
}

func (s *issuedSecrets) add(values ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, value := range values {
		if value != "" && !slices.Contains(s.values, value) {
			s.values = append(s.values, value)
		}
	}
}

// secretFragment matches what remains of a credential in a truncated log.
var secretFragment = regexp.MustCompile(`[\w+/=-]{12,}`)

func (s *issuedSecrets) redact(text string) string {
	const replacement = "(credential redacted)"
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, value := range s.values {
		text = secretFragment.ReplaceAllStringFunc(strings.ReplaceAll(text, value, replacement), func(word string) string {
			if strings.Contains(value, word) {
				return replacement
			}
			return word
		})
	}
	return text
}
