package isolation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/storedkeys"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// baselineTimeout limits the search of one kind before the first disruption.
const baselineTimeout = 20 * time.Second

var keysStoredDuringFaults = conformance.Cause{
	ID:      "keys-stored-during-faults",
	Problem: "A restart or a fault writes Vault's keys or a root token to a Kubernetes object",
	Fix:     "Change the script or the unsealer that writes them. Then rekey Vault and revoke the root token.",
}

var _ = conformance.Monitor(iso11, monitorObjects)

// objectMonitor finds the secrets that appear in the objects of Vault's namespace during a run.
type objectMonitor struct {
	finder    *storedkeys.Finder
	namespace string
	// finish has a function for each kind, which ends its watch and searches it once more.
	finish []func(context.Context) error

	mu    sync.Mutex
	seen  map[string]bool
	added []*keyHolder
}

func monitorObjects(ctx context.Context, t *target.Target, secrets []leak.Needle) conformance.MonitorResult {
	finder, err := storedkeys.NewFinder(storedkeys.Searchable(secrets)...)
	if err != nil {
		return func(_ context.Context, r *conformance.Case) error { return r.ObservationError(err) }
	}
	finder.FreeText = true
	m := &objectMonitor{finder: finder, namespace: t.Namespace, seen: map[string]bool{}}
	core, apps := t.Client.CoreV1(), t.Client.AppsV1()
	monitorKind(ctx, m, "StatefulSet", apps.StatefulSets(t.Namespace).List, nil)
	monitorKind(ctx, m, "Deployment", apps.Deployments(t.Namespace).List, nil)
	monitorKind(ctx, m, "CronJob", t.Client.BatchV1().CronJobs(t.Namespace).List, nil)
	monitorKind(ctx, m, "Service", core.Services(t.Namespace).List, nil)
	monitorKind(ctx, m, eventKind, core.Events(t.Namespace).List, nil)
	monitorKind(ctx, m, secretKind, core.Secrets(t.Namespace).List, core.Secrets(t.Namespace).Watch)
	monitorKind(ctx, m, "ConfigMap", core.ConfigMaps(t.Namespace).List, core.ConfigMaps(t.Namespace).Watch)
	monitorKind(ctx, m, "Pod", core.Pods(t.Namespace).List, core.Pods(t.Namespace).Watch)
	return m.evaluate
}

// monitorKind records what the objects of a kind contain at rest. watch is nil for a kind whose changes outlast the run.
func monitorKind[L runtime.Object](ctx context.Context, m *objectMonitor, kind string, list func(context.Context, metav1.ListOptions) (L, error), watch walk.WatchFunc) {
	what, options := objectID{kind: kind}.resource(), metav1.ListOptions{}
	if kind == secretKind || kind == "ConfigMap" {
		options.Limit = largePage
	}
	search := func(ctx context.Context, atRest bool) error {
		_, err := walk.List(ctx, what, list, options, func(object runtime.Object) error {
			m.visit(kind, object, atRest)
			return nil
		})
		return err
	}
	limited, cancel := context.WithTimeout(ctx, baselineTimeout)
	defer cancel()
	if err := search(limited, true); err != nil { // without a baseline, everything would count as new
		m.finish = append(m.finish, func(context.Context) error { return err })
		return
	}
	stop := func() error { return nil }
	if watch != nil {
		stop = walk.Watch(ctx, what+" for temporary changes", watch, func(object runtime.Object, _ bool) { m.visit(kind, object, false) })
	}
	m.finish = append(m.finish, func(ctx context.Context) error { return errors.Join(stop(), search(ctx, false)) })
}

func (m *objectMonitor) visit(kind string, object runtime.Object, atRest bool) {
	metadata, err := meta.Accessor(object)
	if err != nil || metadata.GetLabels()[target.RunLabel] != "" {
		return
	}
	id := objectID{kind: kind, namespace: m.namespace, name: metadata.GetName()}
	place := id.String()
	if template, _ := storedkeys.PodTemplate(object); template != nil || kind == eventKind {
		place = "" // a replacement has another name, but is not a new leak
	}
	hits := m.finder.Find(object)
	m.mu.Lock()
	defer m.mu.Unlock()
	hits = slices.DeleteFunc(hits, func(hit storedkeys.Hit) bool {
		key := place + hit.Needle + hit.String()
		known := m.seen[key]
		m.seen[key] = true
		return known
	})
	if len(hits) > 0 && !atRest {
		m.added = append(m.added, &keyHolder{objectID: id, hits: hits})
	}
}

// evaluate has fewer doubts than the search at rest: a key that appears while this Vault restarts belongs to it.
func (m *objectMonitor) evaluate(ctx context.Context, r *conformance.Case) error {
	for _, finish := range m.finish {
		r.Unchecked("all objects for new keys and root tokens", finish(ctx))
	}
	owner := keyOwner{seal: r.Traits.Seal}
	if slices.ContainsFunc(m.added, (*keyHolder).hasAdminToken) {
		var err error
		owner.rootAdmin, err = adminIsRoot(ctx, r.Target)
		r.Unchecked("whether the admin token, which is stored in the cluster, is a root token", err)
	}
	var failures []error
	for _, holder := range m.added {
		finding := keyFinding{holder: holder, hits: owner.relevant(holder)}
		certain := slices.ContainsFunc(finding.hits, func(hit storedkeys.Hit) bool {
			// A controller may rotate an unrelated random value in a Secret at any time.
			vague := hit.Evidence == leak.Format && hit.Kind != leak.RootToken && holder.kind == secretKind
			return hit.Kind != "" && !hit.Partial && !vague
		})
		if certain {
			failures = append(failures, keysStoredDuringFaults.Errorf(holder.String(), "%s, which it did not at rest", finding))
		} else if len(finding.hits) > 0 {
			r.Warn("%s, which it did not at rest", finding)
		}
	}
	return errors.Join(failures...)
}
