package clients

import (
	"context"
	"errors"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// NewWatch finds the clients of a Vault. With logIn, it creates a role at each Kubernetes auth mount of this cluster.
// What it creates is recorded in the journal of faults, and removed with it.
//
// The permissions to find clients are optional, so a denied request is only a warning. After any other failed request,
// NewWatch returns an error together with a watch of the clients that it did find.
func NewWatch(ctx context.Context, t *target.Target, faults *fault.Env, logIn bool) (*Watch, error) {
	v, err := Of(t)
	if err != nil {
		return nil, err
	}
	mounts, err := v.provisionerMounts(ctx, logIn)
	var logins func() (*Logins, error)
	if logIn {
		logins = func() (*Logins, error) { return v.createLogins(ctx, faults, mounts.All) }
	}
	w, failed := v.newWatch(ctx, faults, mounts.All, err, logins)
	return w, failed.exceptDenials()
}

// searchErrors has the error of each search for clients, which is nil if that search was complete.
type searchErrors []error

func (e searchErrors) exceptDenials() error {
	return errors.Join(slices.DeleteFunc(slices.Clone(e), target.Denied)...)
}

// newWatch creates a group for each kind of client that exists. logins is nil if the run may not log in.
func (v *Vault) newWatch(ctx context.Context, faults *fault.Env, mounts []Mount, mountsErr error, logins func() (*Logins, error)) (*Watch, searchErrors) {
	w := &Watch{budget: v.ClientBudget(), warned: map[string]bool{}, reach: v.Reach, serving: func(ctx context.Context) error {
		_, done, err := v.active(ctx)
		if err == nil {
			done()
		}
		return err
	}}
	w.storedReviewer = mountsErr != nil || slices.ContainsFunc(mounts, func(m Mount) bool { return m.MayStoreReviewer() || m.Denied != nil })
	if mountsErr != nil {
		w.warn("logins are not verified after disruptions, because the auth mounts cannot be read: %s", oneLine(mountsErr.Error()))
	}
	failed := append(w.addLogins(mounts, logins), mountsErr)
	if probes := v.Probes(); len(probes) > 0 {
		w.groups = append(w.groups, &group{what: "the probes", logsIn: true, source: stateless(func(ctx context.Context) ([]Status, error) {
			return v.testProbes(ctx, probes), nil
		})})
	}
	consumers, err := v.Consumers(ctx)
	failed = append(failed, err)
	if err != nil {
		w.warn("synced secrets are not verified after disruptions: %s", oneLine(err.Error()))
	} else if slices.ContainsFunc(consumers.Stores, func(s Store) bool { return s.Ownership == Ours }) {
		w.groups = append(w.groups, &group{what: "the synced secrets", logsIn: true, source: &syncSource{vault: v, faults: faults, warn: w.warn}})
	}
	injectors, err := v.Injectors(ctx)
	failed = append(failed, err)
	if err != nil {
		w.warn("the agent injector is not verified after disruptions: %s", oneLine(err.Error()))
	} else if slices.ContainsFunc(injectors, func(i Injector) bool { return i.Ownership == Ours }) {
		w.groups = append(w.groups, &group{what: "the agent injector", source: &injectorSource{vault: v}})
	}
	return w, failed
}

func (w *Watch) addLogins(mounts []Mount, create func() (*Logins, error)) (failed searchErrors) {
	var local, unreadable, selfReviewed []string
	for _, m := range mounts {
		switch path := "auth/" + m.Path; {
		case m.Denied != nil:
			unreadable, failed = append(unreadable, path), append(failed, m.Denied)
		case m.Location == Elsewhere:
		case m.ReviewsWithClientToken():
			selfReviewed = append(selfReviewed, path)
		default:
			local = append(local, path)
		}
	}
	const prefix = "logins at %s are not verified after disruptions"
	if len(unreadable) > 0 {
		w.warn(prefix+": the Vault token may not read their configuration", List(unreadable, ", "))
	}
	if len(selfReviewed) > 0 {
		w.warn(prefix+", because clients review their own tokens there: declare a login probe in the target file", List(selfReviewed, ", "))
	}
	if len(local) == 0 {
		return failed
	}
	if create == nil {
		w.warn(prefix+": pass --test-logins", List(local, ", "))
		return failed
	}
	logins, err := create()
	if err != nil {
		w.warn(prefix+": %s", List(local, ", "), oneLine(err.Error()))
		return append(failed, err)
	}
	w.groups = append(w.groups, &group{what: "logins", logsIn: true, source: stateless(logins.Test)})
	return failed
}

// stateless is a source whose every test is new evidence.
type stateless func(context.Context) ([]Status, error)

func (stateless) begin(bool) {}

func (s stateless) test(ctx context.Context) ([]Status, error) { return s(ctx) }

// injectorSource tests the injectors, and that no pod was created without its agent.
type injectorSource struct {
	vault     *Vault
	disrupted bool
	// known has the pods that had no agent before the disruption.
	known map[string]bool
}

func (s *injectorSource) begin(disrupted bool) {
	s.disrupted = disrupted
	if !disrupted {
		s.known = map[string]bool{}
	}
}

func (s *injectorSource) test(ctx context.Context) ([]Status, error) {
	injectors, err := s.vault.Injectors(ctx)
	if err != nil {
		return nil, err
	}
	pods, _, err := s.vault.AgentPods(ctx, injectors)
	if err != nil {
		return nil, err
	}
	var created []string
	for _, pod := range pods {
		if !s.disrupted {
			s.known[pod.Name] = true
		}
		// A pod that no webhook selects gets no agent whatever happens to Vault.
		if pod.Ownership == Ours && pod.Webhook != "" && !pod.Stuck && !s.known[pod.Name] {
			created = append(created, pod.Name)
		}
	}
	statuses := []Status{{Client: "agent injection", State: Working}}
	if len(created) > 0 {
		statuses[0].State, statuses[0].Detail = Broken, "these pods were created without the agent that they requested: "+List(created, ", ")
	}
	for _, injector := range injectors {
		if injector.Ownership == Ours {
			statuses = append(statuses, injector.Status)
		}
	}
	// An injector that was down before explains the pods.
	if !s.disrupted && slices.ContainsFunc(statuses, func(s Status) bool { return s.State == Broken }) {
		return statuses[1:], nil
	}
	return statuses, nil
}
