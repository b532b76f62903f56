package isolation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	secretKind = "Secret"
	eventKind  = "Event"
	// revisionKind has the earlier pod templates of a StatefulSet or a DaemonSet.
	revisionKind = "ControllerRevision"
	// largePage is the page size for Secrets and ConfigMaps, each of which may have 1 MiB.
	largePage = 32
)

// objectID identifies an object for messages and for RBAC.
type objectID struct{ kind, group, namespace, name string }

func (o objectID) String() string   { return o.kind + " " + o.namespace + "/" + o.name }
func (o objectID) resource() string { return strings.ToLower(o.kind) + "s" }

// keyHolder is an object in which the search found something. It keeps none of the object's data.
type keyHolder struct {
	objectID
	hits []storedkeys.Hit
	// usedBy is the first workload that refers to the Secret; empty if none does.
	usedBy string
	// forRuns means that the Secret supplies vaultproof's own runs in the cluster.
	forRuns bool
	// written is when a watch saw the hits appear.
	written time.Time
}

func (h *keyHolder) hasAdminToken() bool {
	return slices.ContainsFunc(h.hits, func(hit storedkeys.Hit) bool { return hit.Needle == target.AdminTokenNeedle })
}

// keySearch reads the objects of a cluster one page at a time.
type keySearch struct {
	client              kubernetes.Interface
	finder              *storedkeys.Finder
	namespace, workload string // Vault's namespace and workload
	now                 func() time.Time

	// scripts may initialize Vault, and printed has a failure for each container that logs the result.
	scripts map[podspec.Object]podspec.Content
	printed []error

	holders     []*keyHolder
	otherServer string
	unsealers   map[string]bool // by namespace
	searched    int
	coverage    []runreport.Coverage

	secrets map[string][]*keyHolder // by namespace
	// reported has the hits of workloads, so that their ReplicaSets, Jobs and pods do not repeat them.
	reported map[reportedHit]bool
	failed   []error
	// omitted describes the files that are out of reach.
	omitted string
	// lookupErr is why it is unknown whether the stored admin token is a root token.
	lookupErr error
	// missedWorkloads means that a workload in Vault's namespace may have been left out.
	missedWorkloads bool
}

type reportedHit struct{ namespace, workload, hit string }

func newKeySearch(client kubernetes.Interface, finder *storedkeys.Finder, namespace, workload string) *keySearch {
	return &keySearch{
		scripts: map[podspec.Object]podspec.Content{},
		client:  client, finder: finder, namespace: namespace, workload: workload, now: time.Now,
		unsealers: map[string]bool{}, secrets: map[string][]*keyHolder{}, reported: map[reportedHit]bool{},
	}
}

// covered describes what the search has read. Some roles lack permissions by design, but any other error leaves
// custody unverified.
func (s *keySearch) covered() timeline.Search {
	search := timeline.Search{Read: s.searched}
	for _, err := range s.failed {
		if gap := "some objects: " + bounded.Sentence(err); target.Denied(err) {
			search.Omitted = append(search.Omitted, gap)
		} else {
			search.Missing = append(search.Missing, gap)
		}
	}
	for _, c := range s.coverage {
		search.Omitted = append(search.Omitted, fmt.Sprintf("all but %s", c))
	}
	if s.omitted != "" {
		search.Omitted = append(search.Omitted, s.omitted)
	}
	if s.lookupErr != nil {
		search.Missing = append(search.Missing, "the policies of the stored admin token: "+bounded.Sentence(s.lookupErr))
	}
	return search
}

// searchedKind is a kind of object, and how long the search may read it outside Vault's namespace.
type searchedKind struct {
	kind, group string
	page        int64
	timeout     time.Duration
}

// run searches Secrets before the workloads that refer to them, and each controller before what it creates.
func (s *keySearch) run(ctx context.Context) {
	core, apps, batch := s.client.CoreV1(), s.client.AppsV1(), s.client.BatchV1()
	searchKind(ctx, s, searchedKind{secretKind, "", largePage, 6 * time.Second}, core.Secrets(s.namespace).List, core.Secrets("").List)
	searchKind(ctx, s, searchedKind{"ConfigMap", "", largePage, 3 * time.Second}, core.ConfigMaps(s.namespace).List, core.ConfigMaps("").List)
	searchKind(ctx, s, searchedKind{"StatefulSet", "apps", 0, time.Second}, apps.StatefulSets(s.namespace).List, apps.StatefulSets("").List)
	searchKind(ctx, s, searchedKind{"Deployment", "apps", 0, time.Second}, apps.Deployments(s.namespace).List, apps.Deployments("").List)
	searchKind(ctx, s, searchedKind{"DaemonSet", "apps", 0, time.Second}, apps.DaemonSets(s.namespace).List, apps.DaemonSets("").List)
	searchKind(ctx, s, searchedKind{"CronJob", "batch", 0, time.Second}, batch.CronJobs(s.namespace).List, batch.CronJobs("").List)
	searchKind(ctx, s, searchedKind{"ReplicaSet", "apps", 0, time.Second}, apps.ReplicaSets(s.namespace).List, apps.ReplicaSets("").List)
	searchKind(ctx, s, searchedKind{"Job", "batch", 0, time.Second}, batch.Jobs(s.namespace).List, batch.Jobs("").List)
	searchKind(ctx, s, searchedKind{"Pod", "", 0, 4 * time.Second}, core.Pods(s.namespace).List, core.Pods("").List)
	searchKind(ctx, s, searchedKind{revisionKind, "apps", 0, time.Second},
		apps.ControllerRevisions(s.namespace).List, apps.ControllerRevisions("").List)
	searchKind(ctx, s, searchedKind{kind: eventKind}, core.Events(s.namespace).List, nil)
}

// searchKind reads Vault's namespace completely, and then the other namespaces until the timeout, unless everywhere is nil.
func searchKind[L runtime.Object](ctx context.Context, s *keySearch, k searchedKind, here, everywhere func(context.Context, metav1.ListOptions) (L, error)) {
	resource, options := objectID{kind: k.kind}.resource(), metav1.ListOptions{Limit: k.page}
	visit := func(inside bool) func(runtime.Object) error {
		return func(object runtime.Object) error {
			metadata, err := meta.Accessor(object)
			if err == nil && inside == (metadata.GetNamespace() == s.namespace) {
				s.visit(objectID{k.kind, k.group, metadata.GetNamespace(), metadata.GetName()}, metadata, object)
			}
			return err
		}
	}
	record := func(coverage runreport.Coverage, err error) {
		if err != nil {
			s.failed = append(s.failed, err)
		} else if coverage.Checked < coverage.Total {
			s.coverage = append(s.coverage, coverage)
		}
	}
	coverage, err := walk.List(ctx, resource+" in namespace "+s.namespace, here, options, visit(true))
	s.missedWorkloads = s.missedWorkloads || err != nil && !slices.Contains([]string{secretKind, "ConfigMap", revisionKind, eventKind}, k.kind)
	if record(coverage, err); target.Denied(err) || everywhere == nil {
		return
	}

	deadline, remaining := s.now().Add(k.timeout), int64(0)
	coverage, err = walk.List(ctx, resource, func(ctx context.Context, options metav1.ListOptions) (L, error) {
		page, err := everywhere(ctx, options)
		if err != nil || s.now().Before(deadline) {
			return page, err
		}
		position, err := meta.ListAccessor(page)
		if err == nil && position.GetContinue() != "" {
			remaining = *cmp.Or(position.GetRemainingItemCount(), new(int64(1)))
			position.SetContinue("")
		}
		return page, err
	}, options, visit(false))
	coverage.Total += int(remaining)
	record(coverage, err)
}

func (s *keySearch) visit(id objectID, metadata metav1.Object, object runtime.Object) {
	s.searched++
	hits := s.finder.Find(object)
	if configMap, ok := object.(*corev1.ConfigMap); ok {
		s.keepScripts(configMap)
	}
	if template, _ := storedkeys.PodTemplate(object); template != nil {
		s.findPrintedKeys(id, metav1.GetControllerOf(metadata), template.Spec)
		s.inspectWorkload(id, template.Spec)
		hits = slices.DeleteFunc(hits, func(hit storedkeys.Hit) bool { return s.repeats(id, metav1.GetControllerOf(metadata), hit) })
	}
	if controller := metav1.GetControllerOf(metadata); id.kind == revisionKind && controller != nil {
		// Each revision has to be deleted, so one does not hide another.
		hits = slices.DeleteFunc(hits, func(hit storedkeys.Hit) bool {
			return s.reported[reportedHit{id.namespace, controller.Kind + " " + controller.Name, hit.Needle + hit.String()}]
		})
	}
	if len(hits) == 0 {
		return
	}
	holder := &keyHolder{objectID: id, hits: hits}
	s.holders = append(s.holders, holder)
	if id.kind == secretKind {
		holder.forRuns = id.namespace == target.SystemNamespace || metadata.GetLabels()[target.RunLabel] != ""
		s.secrets[id.namespace] = append(s.secrets[id.namespace], holder)
	}
}

// repeats reports whether the object's controller, or another object of that controller, already had the hit.
func (s *keySearch) repeats(id objectID, controller *metav1.OwnerReference, hit storedkeys.Hit) bool {
	text := hit.Needle + hit.String()
	s.reported[reportedHit{id.namespace, id.kind + " " + id.name, text}] = true
	if controller == nil {
		return false
	}
	parent := reportedHit{id.namespace, controller.Kind + " " + controller.Name, text}
	repeated := s.reported[parent]
	s.reported[parent] = true
	return repeated
}

// inspectWorkload records what a workload shows about the Secrets that were found, and about their owner.
func (s *keySearch) inspectWorkload(id objectID, spec corev1.PodSpec) {
	if id.namespace != s.namespace && len(s.secrets[id.namespace]) == 0 {
		return
	}
	names, runner := podspec.SecretNames(spec), false
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		settings := []string{podspec.CommandLines(c)}
		if storedkeys.RunsServer(c) && id.namespace == s.namespace && id.kind+" "+id.name != s.workload && slices.Contains([]string{"StatefulSet", "Deployment"}, id.kind) {
			s.otherServer = id.String()
		}
		if podspec.MayHoldKeys(c, id.name) {
			s.unsealers[id.namespace] = true
			// An unsealer that reads its Secret through the API, as bank-vaults does, has the name in its settings.
			for _, e := range c.Env {
				settings = append(settings, e.Value)
			}
			names = append(names, strings.FieldsFunc(strings.Join(settings, " "), func(r rune) bool { return strings.ContainsRune(" \t\n=/\"';)", r) })...)
		}
		runner = runner || strings.Contains(c.Image, "vaultproof/suites")
	}
	for _, holder := range s.secrets[id.namespace] {
		if slices.Contains(names, holder.name) {
			holder.usedBy, holder.forRuns = cmp.Or(holder.usedBy, id.String()), holder.forRuns || runner
		}
	}
}
