package vaulttest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// The observation outlasts a token or lease by expiryMargin, unless its TTL exceeds both longestTTL and Scenario.Observe.
const expiryMargin, longestTTL = 3 * time.Second, 90 * time.Second

// subject is what belongs to an application.
type subject struct {
	tenants    []Tenant
	namespaces []string // in addition to those of the tenants
	workload   string   // if set, other pods are ignored
	direct     bool     // each pod with the tenant's service account is a client, even if another pod could be its proxy
}

// accounts returns the service account that logs in to Vault, if it is known, for each namespace.
func (s subject) accounts() map[string]string {
	accounts := map[string]string{}
	for _, namespace := range s.namespaces {
		accounts[namespace] = ""
	}
	for _, t := range s.tenants {
		accounts[t.Namespace] = t.ServiceAccount
	}
	return accounts
}

// observer records what Kubernetes and Vault know about the applications. Its maps are keyed by namespace.
type observer struct {
	pods          map[string]*podHistory
	stopPods      func()
	inspect       func() map[string]inventory
	before, after map[string]inventory
	err           error // of any inspection
}

func (v *Vault) startObserver(ctx context.Context, subjects map[string]subject) *observer {
	o := &observer{pods: map[string]*podHistory{}}
	tenants := map[string]Tenant{}
	for _, s := range subjects {
		for namespace := range s.accounts() {
			o.pods[namespace] = newPodHistory()
		}
		for _, t := range s.tenants {
			tenants[t.Namespace] = t
		}
	}
	o.inspect = func() (found map[string]inventory) {
		if len(tenants) > 0 && o.err == nil {
			denied := func(err error) bool { return vaultclient.Forbidden(err) }
			retry := kube.Retry{Interval: time.Second, Timeout: time.Minute, Permanent: denied} // outlasts another election
			o.err = retry.Do(ctx, func(ctx context.Context) (err error) {
				found, err = inspect(ctx, v.Target.WithProvisioner, tenants)
				return err
			})
		}
		return found
	}
	var polling wait.Group
	running, stop := context.WithCancel(ctx)
	for namespace, history := range o.pods {
		update := func() { history.update(ctx, v.Target.Client, namespace) }
		update()
		polling.Start(func() { wait.Until(update, time.Second, running.Done()) })
	}
	o.stopPods = func() { stop(); polling.Wait() }
	o.before = o.inspect()
	return o
}

// end returns when every token and lease has been renewed since Vault resumed, or has expired.
func (o *observer) end(resumed time.Time, atLeast time.Duration) time.Time {
	end := resumed.Add(atLeast)
	for _, held := range o.inspect() {
		for _, l := range slices.Concat(held.tokens, held.leases) {
			if l.ttl <= max(longestTTL, atLeast) {
				end = latest(end, latest(resumed, l.issued).Add(l.ttl+expiryMargin))
			}
		}
	}
	return end
}

// finish takes the last inventory. It retries briefly, because a client may replace a token only once it has expired,
// and until timeout after Vault's last outage, during which no client could log in.
func (o *observer) finish(ctx context.Context, outages []Outage, timeout time.Duration) error {
	defer o.stopPods()
	return poll(ctx, extend(time.Now().Add(expiryMargin), outages, timeout), func() bool {
		o.after = o.inspect()
		return o.err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(o.before)), func(namespace string) bool {
			return o.lost(namespace) != ""
		})
	})
}

// lost names what a tenant maintained before the fault, but lacks at the end. What serves one request may end.
func (o *observer) lost(namespace string) string {
	switch before, after := o.before[namespace], o.after[namespace]; {
	case len(after.tokens) == 0 && slices.ContainsFunc(before.tokens, func(l lease) bool { return l.renewed }):
		return "token"
	case len(after.leases) == 0 && slices.ContainsFunc(before.leases, func(l lease) bool { return l.age > expiryMargin }):
		return "database lease"
	}
	return ""
}

// addPods adds the history of the subject's pods to a result. With partitioned, the fault must have blocked them.
func (o *observer) addPods(r *Result, s subject, partitioned bool) {
	blocked := func(p corev1.Pod) bool { return isClient(p.ObjectMeta, p.Spec) }
	for namespace, account := range s.accounts() {
		h := o.pods[namespace]
		if h.gap != nil {
			r.Untested = append(r.Untested, "the pods were not observed: "+h.gap.Error())
		}
		own := map[string]bool{}
		for _, pod := range h.first {
			if !slices.Contains([]string{"", pod.Name, workloadOf(&pod)}, s.workload) {
				continue
			}
			own[workloadOf(&pod)] = true
			if isServing(&pod) && h.leftService(pod.Name) && len(h.unready[workloadOf(&pod)]) == 0 {
				r.stillUnready = append(r.stillUnready, "pod "+pod.Name+" was still not ready at the end")
			}
			mayLogIn := account == "" || pod.Spec.ServiceAccountName == account
			logsIn := mayLogIn && (s.direct || !slices.ContainsFunc(h.first, blocked))
			if partitioned && logsIn && pod.Status.Phase == corev1.PodRunning && !blocked(pod) && !r.App.CutShort {
				r.missed = "pod " + pod.Name + " needs the label " + clientLabel + ": vault, and must not use the host's network"
			}
		}
		for workload, restarts := range h.restarts {
			if s.workload == "" || own[workload] {
				r.Restarts = append(r.Restarts, restarts...)
			}
		}
		for workload := range own {
			r.Unready = append(r.Unready, h.unready[workload]...)
		}
	}
	slices.SortFunc(r.Unready, func(a, b Outage) int { return a.Start.Compare(b.Start) })
}

// addTenants adds the changes in the subject's tenants to a result. With needsLogin, it must have used Vault.
func (o *observer) addTenants(r *Result, s subject, needsLogin bool) {
	if o.err != nil {
		r.Untested = append(r.Untested, "tokens, leases and secrets were not observed: "+o.err.Error())
		return
	}
	var longest time.Duration
	reached := r.affected() || len(r.Restarts) > 0
	for _, t := range s.tenants {
		before, after := o.before[t.Namespace], o.after[t.Namespace]
		r.ChangedSecrets = append(r.ChangedSecrets, changedSecrets(before.secrets, after.secrets)...)
		if lost := o.lost(t.Namespace); lost != "" {
			r.lost = append(r.lost, t.Namespace+" no longer had a valid "+lost)
		}
		for _, l := range slices.Concat(before.tokens, after.tokens, after.leases) {
			longest = max(longest, l.ttl)
		}
		reached = reached || len(after.tokens) > 0 || len(r.lost) > 0
		r.usesDatabase = r.usesDatabase || len(before.leases) > 0
	}
	if longest > max(longestTTL, r.Observed) {
		r.Untested = append(r.Untested, fmt.Sprintf("renewal was not tested, because a token or lease lasts %s: "+
			"shorten its TTL before the application starts, and request no longer increment", longest.Round(time.Second)))
	} else if needsLogin && !reached && r.missed == "" {
		r.missed, r.idle = "it maintained no token of the tenant, and none of its calls failed", true
	}
}

// changedSecrets returns the paths whose version is no longer the same.
func changedSecrets(before, after map[string]int) []string {
	unchanged := func(path string) bool { return after[path] == before[path] }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(before)), unchanged)
}
