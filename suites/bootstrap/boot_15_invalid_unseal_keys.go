package bootstrap

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// bogusEvery is the interval between invalid unseal keys.
	bogusEvery = 200 * time.Millisecond
	// bogusRetry is the interval while Vault is not listening, so that the first key arrives soon after it starts.
	bogusRetry = 20 * time.Millisecond
	// disturbedBudget is how long unsealing may take while invalid keys are submitted.
	disturbedBudget = 5 * time.Second
	// shareBytes is the size of a Shamir share of a 256-bit key.
	shareBytes = 33
)

var boot15 = conformance.Check{
	ID: "BOOT-15", Area: area, Level: conformance.Must, Needs: conformance.NeedBootstrap,
	Title:     "invalid unseal keys cannot block unsealing",
	Assertion: "invalid unseal keys that a third party submits to sys/unseal cannot block unsealing",
	Source:    `Vault API, system/unseal, parameter "reset"`,
	Observe:   "submits an invalid unseal key every 200 ms to a standby whose Vault process is killed or, if that unseals before a key arrives, to a pod sealed with a hold that is then removed; polls the pod's sys/seal-status and counts the keys that reached a sealed Vault",
	Timeout:   (2+heldAttempts)*(responseTimeout+trial.HealthyTimeout) + trial.HealthyTimeout,
	Untimed:   conformance.HeldPod,
	Breaks:    "kills a standby, and submits invalid unseal keys to it",
	Duration:  20 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Invalid unseal keys from a third party keep Vault sealed",
		Impact:  "Anyone who can reach port 8200 can keep a restarted pod out of service.",
		Fix:     "Make the unsealer reset the unseal attempt and retry, and allow only peers and clients to reach the port.",
	},
	Injections: conformance.Injections{Fixed: heldAttempts, PerStandby: 1},
}

var _ = conformance.Assert(boot15, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	// Vault may unseal before an invalid key arrives. Use a different standby for each attempt, because a second
	// restart of the same container would incur the kubelet's backoff.
	standbys := healthyStandbys(ctx, g, r)
	var d disturbance
	for i := 0; i < len(standbys) && d.bogus() == 0; i++ {
		pod := standbys[i].Pod.Name
		r.By("killing Vault in pod %s while submitting invalid unseal keys", pod)
		d = conformance.Observe(disturb(ctx, r, i+1, pod))
		if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
			return fmt.Errorf("%s after invalid unseal keys were submitted to pod %s: %w", trial.HealthyTimeout, pod, err)
		}
	}
	if d.bogus() == 0 {
		// The sidecar unsealed Vault before any key arrived. A hold makes it wait.
		r.By("removing the hold of a sealed pod while submitting invalid unseal keys")
		var err error
		d, err = repeatIfStopped(r, len(standbys)+1, func(n int) (disturbance, error) { return disturbHeld(ctx, r, n) })
		if err != nil {
			return err
		}
	}

	r.By("measuring how long unsealing took")
	r.Measure("bogus_shares_total", float64(d.bogus()))
	g.Expect(d).To(unsealDespiteInvalidKeys(disturbedBudget + d.reopening))
	sealedAt, _, unsealedAt := d.sealTimes()
	r.Measure("unseal_ms", float64(unsealedAt.Sub(sealedAt).Milliseconds()))
	return nil
})

// disturbance records the observations while invalid unseal keys were submitted to one pod.
type disturbance struct {
	pod string
	// from is the earliest time that unsealing could start. If zero, the first sealed response is used.
	from         time.Time
	reopening    time.Duration // see sidecar.Seal
	observations []target.SealObservation
	posts        []post
}

// post is the response to one invalid unseal key.
type post struct {
	at time.Time
	// sealed is true if the key reached a sealed Vault, which either accepted it or rejected the set it completed.
	sealed bool
}

// disturb runs attempt n: it kills the pod's Vault and submits invalid keys until Vault is unsealed again.
func disturb(ctx context.Context, r *conformance.Case, n int, pod string) (disturbance, error) {
	d := disturbance{pod: pod}
	watched, stop := context.WithTimeout(ctx, responseTimeout)
	defer stop()
	endPosts, err := startPosting(watched, r.Target, pod, func() {})
	if err != nil {
		return d, r.ObservationError(err)
	}
	defer endPosts()

	kill, err := trial.Inject(ctx, r, n, &fault.ProcessKill{Env: r.Faults, Pod: pod})
	if err != nil {
		return d, err
	}
	defer kill.Report(ctx)
	var hit atomic.Bool
	witnessed := make(chan error, 1)
	go func() {
		err := kill.Witness(watched)
		hit.Store(true) // also if the witness failed
		witnessed <- err
	}()
	observations, watchErr := r.Target.WatchSeal(watched, pod, fastPollInterval, func(l target.SealObservation) bool { return hit.Load() && l.Open() })
	d.observations, d.posts = observations, endPosts()
	if err := <-witnessed; err != nil {
		return d, err
	}
	if err := kill.Undo(ctx); err != nil {
		return d, err
	}
	if ctx.Err() != nil {
		return d, r.ObservationError(watchErr)
	}
	return d, nil
}

// startPosting runs postBogus against a pod in the background. end stops it, and returns the responses.
func startPosting(ctx context.Context, t *target.Target, pod string, reached func()) (end func() []post, _ error) {
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	posts := make(chan []post, 1)
	go func() { posts <- postBogus(ctx, client, reached) }()
	return sync.OnceValue(func() []post {
		defer closeClient()
		cancel()
		return <-posts
	}), nil
}

// postBogus submits invalid unseal keys until ctx is done. It calls reached for each key that reaches a sealed Vault.
func postBogus(ctx context.Context, client *api.Client, reached func()) []post {
	var posts []post
	for ctx.Err() == nil {
		var share [shareBytes]byte
		_, _ = rand.Read(share[:]) // never fails
		status, err := client.Sys().UnsealWithContext(ctx, base64.StdEncoding.EncodeToString(share[:]))
		pause := bogusEvery
		if p, answered := answerTo(status, err); answered {
			posts = append(posts, p)
			if p.sealed {
				reached()
			}
		} else {
			pause = bogusRetry
		}
		_ = timeline.Sleep(ctx, pause) // the loop ends with ctx
	}
	return posts
}

// answerTo interprets Vault's response to an invalid unseal key.
func answerTo(status *api.SealStatusResponse, err error) (p post, answered bool) {
	var refused *api.ResponseError
	switch {
	case err == nil && status != nil:
		return post{at: time.Now(), sealed: status.Sealed}, true
	case errors.As(err, &refused):
		return post{at: time.Now(), sealed: refused.StatusCode == http.StatusBadRequest}, true
	}
	return post{}, false
}

// bogus counts the invalid keys that reached a sealed Vault.
func (d disturbance) bogus() (n int) {
	for _, p := range d.posts {
		if p.sealed {
			n++
		}
	}
	return n
}

// sealTimes returns when unsealing could start, the pod's last sealed response, and its next unsealed response, which
// is zero if it stayed sealed. At least one key must have reached the sealed pod.
func (d disturbance) sealTimes() (first, last, unsealed time.Time) {
	var sealed []time.Time
	for _, l := range d.observations {
		if l.Sealed() {
			sealed = append(sealed, l.At)
		}
	}
	for _, p := range d.posts {
		if p.sealed {
			sealed = append(sealed, p.at)
		}
	}
	slices.SortFunc(sealed, time.Time.Compare)
	first, last = sealed[0], sealed[len(sealed)-1]
	if !d.from.IsZero() {
		first = d.from
	}
	if i := slices.IndexFunc(d.observations, func(l target.SealObservation) bool { return l.Open() && l.At.After(last) }); i >= 0 {
		unsealed = d.observations[i].At
	}
	return first, last, unsealed
}

// unsealDespiteInvalidKeys succeeds if invalid keys reached the sealed pod, and it was unsealed within the budget.
func unsealDespiteInvalidKeys(budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(d disturbance) error {
		if d.bogus() == 0 {
			return fmt.Errorf("%w: none of %d invalid unseal keys reached pod %s while it was sealed", errNoEvidence, len(d.posts), d.pod)
		}
		first, last, unsealed := d.sealTimes()
		if unsealed.IsZero() {
			return fmt.Errorf("pod %s was not unsealed while an invalid unseal key was submitted every %s: it was sealed from %s until at least %s (%d invalid keys reached it), want it unsealed within %s",
				d.pod, bogusEvery, trial.Clock(first), trial.Clock(last), d.bogus(), budget)
		}
		if took := unsealed.Sub(first); took > budget {
			return fmt.Errorf("pod %s took %s to unseal while an invalid unseal key was submitted every %s (%d reached it), budget %s", d.pod, trial.Round(took), bogusEvery, d.bogus(), budget)
		}
		return nil
	})
}
