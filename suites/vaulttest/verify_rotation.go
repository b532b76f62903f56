package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

const rotateStep = "Rotate"

// followLimit is how long Verify waits to see whether the application follows a rotation at all.
func (a *App) followLimit() time.Duration { return a.RefreshWithin + expiryMargin }

// refreshLimit is how long an application that follows rotations may take. It is twice followLimit, because that is the
// longest refresh interval with which an application can follow two rotations in a row.
func (a *App) refreshLimit() time.Duration { return 2*a.followLimit() + a.ResumeWithin }

func (a *App) follows() bool {
	return slices.ContainsFunc(a.served, func(s *servedValue) bool { return s.follows })
}

func filter(apps []*App, keep func(*App) bool) []*App {
	return slices.DeleteFunc(slices.Clone(apps), func(a *App) bool { return !keep(a) })
}

// learnValues finds the values that the applications serve, and rotates them to see which ones they follow.
//
// The values stay rotated during the faults, which reveals an application that falls back to its first value. They are
// restored at once if an application of the tenant may depend on the original.
func learnValues(ctx context.Context, take sampler, apps []*App, warmUp time.Duration) error {
	err := baseline(ctx, take, filter(apps, func(a *App) bool { return len(a.Paths) > 0 }), warmUp)
	if err != nil {
		return err
	}
	apps = filter(apps, (*App).hasStarted)
	err = probeRotation(ctx, take, apps, filter(apps, func(a *App) bool { return len(a.served) > 0 }))
	if err != nil {
		return err
	}
	// A cache with a long interval may have expired by chance. The interval is known to be short enough only if the
	// application started recently, or if it also follows a second rotation.
	uncertain := filter(apps, func(a *App) bool { return a.follows() && time.Since(a.deployed) > 2*a.followLimit() })
	err = probeRotation(ctx, take, apps, uncertain)
	if err != nil {
		return err
	}
	var restored []*App
	for _, a := range apps {
		a.noteValues()
		mayDependOnOriginal := func(other *App) bool {
			static := slices.ContainsFunc(other.served, func(s *servedValue) bool { return !s.follows })
			return other.secrets == a.secrets && (other.Call != nil || static || !other.follows())
		}
		if !slices.ContainsFunc(apps, mayDependOnOriginal) {
			continue
		}
		restored = append(restored, a)
		if a.follows() {
			a.note("a fallback to its first value was not checked, because an application of its tenant has a Call " +
				"or a value that does not follow rotations, so Verify restored the secrets before the faults")
		}
	}
	err = restoreSecrets(ctx, restored)
	if err != nil {
		return err
	}
	began := time.Now()
	return take.watch(ctx, filter(restored, func(a *App) bool { return len(a.Paths) > 0 }), func(a *App, s sample) bool {
		return a.notServing(s) == "" || s.at.Sub(began) > a.refreshLimit() // the first fault reports what remains
	})
}

// baseline waits until each application serves, and detects the values in its responses.
func baseline(ctx context.Context, take sampler, apps []*App, warmUp time.Duration) error {
	const loadTime = 5 * time.Second // an application may respond before it has read its secrets
	began, good := time.Now(), map[*App][]sample{}
	var failed error
	err := take.watch(ctx, apps, func(a *App, s sample) bool {
		problem := a.unavailable(s)
		if problem != "" {
			good[a] = nil
			if s.at.Sub(began) < warmUp {
				return false
			}
			a.startFailure, a.served = fmt.Sprintf("it failed for %s without any fault: %s", warmUp, problem), nil
			return true
		}
		good[a] = append(good[a], s)
		servedFor := s.at.Sub(good[a][0].at)
		var responses []replica
		for _, earlier := range slices.Backward(good[a]) {
			responses = append(responses, earlier.serving()...)
			if s.at.Sub(earlier.at) >= probe.ServedFor {
				break
			}
		}
		a.served, a.responses = a.detectValues(responses), s.serving()
		done := servedFor >= loadTime || servedFor >= probe.ServedFor && len(a.served) > 0
		if !done {
			return false
		}
		a.replicas = len(s.serving())
		a.findWorkload(s.pods) // they may not have existed or been ready when Verify began
		if a.Encode != nil && len(a.served) == 0 {
			failed = errors.Join(failed, fmt.Errorf("App %q: no response contains a result of Encode: "+
				"write the secret before Verify, and add the path that reflects it to Paths", a.Name))
		}
		return true
	})
	return errors.Join(err, failed)
}

// probeRotation rotates the values that some of the applications serve, and records which ones they follow.
func probeRotation(ctx context.Context, take sampler, all, apps []*App) error {
	err := rotate(ctx, all, apps)
	if err != nil {
		return err
	}
	began := time.Now()
	currentSince, vanished := map[*servedValue]time.Time{}, map[*servedValue]bool{}
	return take.watch(ctx, apps, func(a *App, s sample) bool {
		followsAll, undecided := true, false
		for _, value := range a.served {
			lacks := func(r replica) bool { return a.versionIn(r.bodies[value.urlPath], value.secretValue) < 0 }
			vanished[value] = vanished[value] || slices.ContainsFunc(s.serving(), lacks)
			switch current := len(value.versions) > 1 && a.isCurrent(s, value); {
			case current && currentSince[value].IsZero():
				currentSince[value] = s.at
			case !current && !s.inconclusive():
				delete(currentSince, value)
			}
			since, current := currentSince[value]
			value.follows = current && s.at.Sub(since) >= probe.ServedFor
			followsAll = followsAll && value.follows
			undecided = undecided || current && !value.follows && since.Sub(began) <= a.followLimit()
		}
		if undecided || !followsAll && s.at.Sub(began) <= a.followLimit() {
			return false
		}
		a.responses = append(a.responses, s.serving()...)
		a.served = slices.DeleteFunc(a.served, func(value *servedValue) bool {
			return !value.follows && (vanished[value] || !value.evident) // probably a coincidence
		})
		return true
	})
}

// rotate writes a new version of each value that some of the applications serve.
func rotate(ctx context.Context, all, apps []*App) error {
	rotated := map[*secretValue]bool{}
	for _, a := range apps {
		for _, value := range a.served {
			if rotated[value.secretValue] {
				continue
			}
			rotated[value.secretValue] = true
			text := similarValue(value.original(), func(text string) bool {
				used := slices.ContainsFunc(value.versions, func(v valueVersion) bool { return v.text == text })
				return !used && !slices.ContainsFunc(all, func(other *App) bool { return other.alreadyShows(text) })
			})
			if text == "" {
				return fmt.Errorf("App %q: Encode must return another text for another value of %s", a.Name, value.secretValue)
			}
			value.set(text)
		}
	}
	return eachTenant(ctx, all, (*tenantSecrets).save)
}

// alreadyShows reports whether a new value could be mistaken for a part of the application's earlier responses.
func (a *App) alreadyShows(text string) bool {
	return slices.ContainsFunc(a.served, func(value *servedValue) bool {
		return slices.ContainsFunc(a.responses, func(r replica) bool { return a.shows(r.bodies[value.urlPath], text) })
	})
}

func restoreSecrets(ctx context.Context, apps []*App) error {
	return eachTenant(ctx, apps, (*tenantSecrets).restore)
}

// eachTenant writes the secrets of the applications' tenants. A secret that another client has changed stays as it is.
func eachTenant(ctx context.Context, apps []*App, write func(*tenantSecrets, context.Context) error) (failed error) {
	results := map[*tenantSecrets]error{}
	for _, a := range apps {
		err, written := results[a.secrets]
		if !written {
			err = write(a.secrets, ctx)
			results[a.secrets] = err
			failed = errors.Join(failed, owned.Warn(err))
		}
		if owned.IsKept(err) {
			a.stopCheckingValues()
		}
	}
	return failed
}

// noteValues explains which of the application's values Verify cannot check.
func (a *App) noteValues() {
	switch {
	case len(a.notes) > 0: // another client changed a secret
	case len(a.Paths) == 0:
		a.note("values were not checked, because Call returns no response; add Paths")
	case len(a.secrets.values) == 0:
		a.note("values were not checked, because its tenant had no KV secret")
	case len(a.served) == 0:
		a.note("values were not checked, because no response contains a value of the tenant's KV secrets; " +
			"add a path that does, or set App.Encode")
	}
	for _, value := range a.served {
		if !value.follows {
			a.note(fmt.Sprintf("rotation was not checked for %s, which did not follow one within %s; "+
				"if its cache lasts longer, set App.RefreshWithin", value, a.RefreshWithin))
		}
	}
}

// checkRotation rotates the values after the faults, and requires that the applications still follow.
func checkRotation(ctx context.Context, take sampler, all, apps []*App) (map[*App]outcome, error) {
	err := rotate(ctx, all, apps)
	if err != nil {
		return nil, err
	}
	began, currentSince := time.Now(), map[*App]time.Time{}
	outcomes := map[*App]outcome{}
	err = take.watch(ctx, apps, func(a *App, s sample) bool {
		if !a.follows() {
			outcomes[a] = outcome{instead: notChecked}
			return true
		}
		problem := a.notServing(s)
		switch {
		case problem == "" && currentSince[a].IsZero():
			currentSince[a] = s.at
		case problem != "" && !s.inconclusive():
			delete(currentSince, a)
		}
		since, current := currentSince[a]
		if current && s.at.Sub(since) >= probe.ServedFor {
			outcomes[a] = outcome{lag: since.Sub(began)}
			return true
		}
		if current || s.at.Sub(began) <= a.refreshLimit() {
			return false
		}
		detail := fmt.Sprintf("it followed a rotation before the faults, but not within %s after them; %s",
			a.refreshLimit(), problem)
		finding := a.finding(rotateStep, Stale, stopsRefreshing, detail)
		if s.listErr != nil {
			finding = a.finding(rotateStep, NotTested, unobserved, problem)
		}
		outcomes[a] = outcome{findings: []Finding{finding}, broken: true}
		return true
	})
	return outcomes, err
}
