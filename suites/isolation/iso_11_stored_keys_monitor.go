package isolation

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// baselineTimeout limits the search of one kind before the first disruption.
const baselineTimeout = 20 * time.Second

var _ = conformance.Recorder(iso11, recordObjects)

// objectMonitor finds the secrets that appear during a run in the namespaces of Vault and its unsealer.
type objectMonitor struct {
	finder *storedkeys.Finder
	// finish has a function for each kind, which ends its watch and searches it once more.
	finish []func(context.Context) error

	mu      sync.Mutex
	seen    map[string]bool
	holders []*keyHolder // written is zero for those at rest
}

// recordObjects searches the cluster before and after the disruptions, and watches it in between.
func recordObjects(ctx context.Context, r *conformance.Case, secrets []leak.Needle) conformance.MonitorResult {
	finder, err := storedkeys.NewFinder(storedkeys.Searchable(secrets)...)
	if err != nil {
		r.Log.Append(timeline.Search{Missing: []string{"the objects: " + bounded.Sentence(err)}}.Event(timeline.Objects))
		return func(context.Context, *conformance.Case) error { return nil }
	}
	r.Log.Append(timeline.Search{Missing: []string{"the objects at its end"}}.Event(timeline.Objects)) // if the run is interrupted
	recordStoredKeys(ctx, r, finder, false)
	freeText := *finder
	freeText.FreeText = true
	m := &objectMonitor{finder: &freeText, seen: map[string]bool{}}
	core, apps := r.Target.Client.CoreV1(), r.Target.Client.AppsV1()
	for _, namespace := range r.Traits.KeyNamespaces(r.Target.Namespace) {
		monitorKind(ctx, m, "StatefulSet", apps.StatefulSets(namespace).List, nil)
		monitorKind(ctx, m, "Deployment", apps.Deployments(namespace).List, nil)
		monitorKind(ctx, m, "CronJob", r.Target.Client.BatchV1().CronJobs(namespace).List, nil)
		monitorKind(ctx, m, "Service", core.Services(namespace).List, nil)
		monitorKind(ctx, m, eventKind, core.Events(namespace).List, nil)
		monitorKind(ctx, m, secretKind, core.Secrets(namespace).List, core.Secrets(namespace).Watch)
		monitorKind(ctx, m, "ConfigMap", core.ConfigMaps(namespace).List, core.ConfigMaps(namespace).Watch)
		monitorKind(ctx, m, "Pod", core.Pods(namespace).List, core.Pods(namespace).Watch)
	}
	return func(ctx context.Context, r *conformance.Case) error {
		search := recordStoredKeys(ctx, r, finder, true)
		for _, finish := range m.finish {
			if err := finish(ctx); err != nil {
				search.failed = append(search.failed, err)
			}
		}
		search.lookupErr = cmp.Or(search.lookupErr, m.record(ctx, r))
		covered := search.covered()
		covered.During = true
		r.Log.Append(covered.Event(timeline.Objects))
		return nil
	}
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
	m.finish = append(m.finish, func(ctx context.Context) error { return cmp.Or(stop(), search(ctx, false)) })
}

func (m *objectMonitor) visit(kind string, object runtime.Object, atRest bool) {
	metadata, err := meta.Accessor(object)
	if err != nil || metadata.GetLabels()[target.RunLabel] != "" {
		return
	}
	id := objectID{kind: kind, namespace: metadata.GetNamespace(), name: metadata.GetName()}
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
	holder := &keyHolder{objectID: id, hits: hits}
	if !atRest {
		holder.written = time.Now()
	}
	// At rest, the search of the cluster evaluates the Secrets.
	if len(hits) > 0 && (!atRest || kind != secretKind) {
		m.holders = append(m.holders, holder)
	}
}

// record has fewer doubts than the search at rest: a key that appears while this Vault restarts belongs to it. One that
// was already there is only suspected, unless that search confirms it.
func (m *objectMonitor) record(ctx context.Context, r *conformance.Case) (err error) {
	owner := keyOwner{seal: r.Traits.Seal}
	if slices.ContainsFunc(m.holders, (*keyHolder).hasAdminToken) {
		owner.rootAdmin, err = adminIsRoot(ctx, r.Target)
	}
	for _, holder := range m.holders {
		finding, during := keyFinding{holder: holder, hits: owner.relevant(holder), certainty: timeline.Tolerated}, !holder.written.IsZero()
		certain := slices.ContainsFunc(finding.hits, func(hit storedkeys.Hit) bool {
			// A controller may rotate an unrelated random value in a Secret at any time.
			vague := hit.Evidence == leak.Format && hit.Kind != leak.RootToken && holder.kind == secretKind
			return hit.Kind != "" && !hit.Partial && !vague
		})
		switch {
		case len(finding.hits) == 0:
			continue
		case certain && during:
			finding.certainty = timeline.Leaked
		case certain:
			finding.certainty = timeline.Suspected
		case during:
			r.Warn("%s, which it did not at rest", finding)
		}
		r.Log.Append(finding.occurrence(r.Target.Namespace, during).Event(timeline.Objects))
	}
	return err
}
