package target

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// unsealerSearch is the result of searching the cluster's objects for an unsealer.
type unsealerSearch struct {
	name, evidence string        // empty if none was found
	workload       WorkloadName  // unless it runs in Vault's pods
	done           bool          // false if no search was needed
	every          time.Duration // of a CronJob
	inactive       []string      // unsealers that do not run
	unread         []string      // what could not be searched
	// all has every workload that unseals Vault, or else the inactive ones that the target file describes.
	all []WorkloadName
	// describedIsInactive means that the target file describes one of the inactive unsealers.
	describedIsInactive bool
}

// workload is an object that runs pods.
type workload struct {
	kind, namespace, name string
	spec                  corev1.PodSpec
	schedule              string // of a CronJob
	inactive              string // why it runs no pod; empty if it does
}

// searchUnsealers looks in Vault's own pods, then in its namespace, then in other namespaces. It reads no Secret.
func (t *Target) searchUnsealers(ctx context.Context, vault corev1.PodSpec) (s unsealerSearch) {
	s.done = true
	container, evidence, by := t.unsealsIn(ctx, &s, workload{namespace: t.Namespace, spec: vault})
	if evidence != "" && t.mayRunInPod() && t.namedUnsealer().Name == "" {
		s.name, s.evidence = "container "+container, evidence
		if by == podspec.PostStart {
			s.name = "the postStart hook of container " + container
		}
		return s
	}
	workloads := t.workloads(ctx, &s)
	if named := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return !t.names(w) }); len(named) > 0 {
		workloads = named
	}
	var described []WorkloadName
	for _, w := range workloads {
		isVault := w.namespace == t.Namespace && w.kind+" "+w.name == t.Workload()
		unrelated := w.namespace != t.Namespace && !t.mayServe(w) && !t.mentions(w.name) && !t.names(w)
		if isVault || unrelated {
			continue
		}
		name := WorkloadName{w.kind, w.namespace, w.name}
		_, evidence, _ := t.unsealsIn(ctx, &s, w)
		if t.names(w) { // its program may be one that vaultproof does not recognize
			evidence = "the target file"
		}
		switch {
		case evidence == "":
		case w.inactive != "":
			if t.names(w) || t.mentions(w.name) || t.mentions(w.kind) {
				described = append(described, name)
			}
			s.inactive = append(s.inactive, name.String()+" would unseal them, but "+w.inactive)
		case s.name != "": // several may each unseal one pod, or hold one key
			s.all = append(s.all, name)
		default:
			s.name, s.evidence = name.String(), evidence
			s.workload, s.all = name, []WorkloadName{name}
			s.every = longestInterval(w.schedule)
		}
	}
	if s.name == "" {
		s.all, s.describedIsInactive = described, len(described) > 0
	}
	return s
}

// unsealsIn finds a container of a workload that unseals Vault. The evidence is empty if there is none.
func (t *Target) unsealsIn(ctx context.Context, s *unsealerSearch, w workload) (container, evidence string, by podspec.Trigger) {
	pod := podspec.Pod{Namespace: w.namespace, Spec: w.spec}
	for i, c := range containersOf(w.spec) {
		if i >= len(w.spec.Containers) && w.schedule == "" && c.RestartPolicy == nil {
			continue // an init container ends before Vault starts
		}
		if err := pod.Read(ctx, t.Client, podspec.ConfigMap, pod.UsedBy(c)); err != nil && podspec.CommandLines(c) != "" {
			s.unread = append(s.unread, bounded.Sentence(err))
		}
		if evidence, by := pod.Unseals(c); evidence != "" {
			return c.Name, evidence, by
		}
	}
	return "", "", ""
}

// mayServe reports whether a workload of another namespace may unseal this Vault: it names Vault's namespace, or it is
// an unsealing operator, which finds its Vaults by itself.
func (t *Target) mayServe(w workload) bool {
	quoted := regexp.QuoteMeta(t.Namespace)
	namespace := regexp.MustCompile(`(^|[.=\s,])` + quoted + `(\.svc|:\d)|(-n|namespace)[=\s]+` + quoted + `($|\s)`)
	return slices.ContainsFunc(w.spec.Containers, func(c corev1.Container) bool {
		words := slices.Concat(c.Command, c.Args)
		for _, e := range c.Env {
			words = append(words, strings.ToLower(e.Name)+"="+e.Value)
		}
		image, _ := imageVersion(c.Image)
		operator := podspec.NamesUnsealer(image) && (strings.Contains(image, "operator") || strings.Contains(image, "controller"))
		return operator || namespace.MatchString(strings.Join(words, " "))
	})
}

// workloads lists the workloads of all namespaces, or only of Vault's namespace if that is forbidden. CronJobs come
// last, because an unsealer that runs continuously acts before them.
func (t *Target) workloads(ctx context.Context, s *unsealerSearch) (all []workload) {
	apps := t.Client.AppsV1()
	everything := metav1.ListOptions{}
	scaled := func(kind string, meta metav1.ObjectMeta, spec corev1.PodSpec, replicas *int32) {
		w := workload{kind: kind, namespace: meta.Namespace, name: meta.Name, spec: spec}
		if replicas != nil && *replicas == 0 {
			w.inactive = "it is scaled to 0"
		}
		all = append(all, w)
	}
	for _, list := range []func(namespace string) error{
		func(namespace string) error {
			list, err := kube.ListPaged(ctx, apps.Deployments(namespace).List, everything)
			for i := 0; err == nil && i < len(list.Items); i++ {
				d := &list.Items[i]
				scaled(deploymentKind, d.ObjectMeta, d.Spec.Template.Spec, d.Spec.Replicas)
			}
			return err
		},
		func(string) error { // a StatefulSet elsewhere that unseals is another Vault with its own sidecar
			list, err := apps.StatefulSets(t.Namespace).List(ctx, everything)
			for i := 0; err == nil && i < len(list.Items); i++ {
				if set := &list.Items[i]; !runsServer(set, "") {
					scaled("StatefulSet", set.ObjectMeta, set.Spec.Template.Spec, set.Spec.Replicas)
				}
			}
			return err
		},
		func(namespace string) error {
			list, err := kube.ListPaged(ctx, t.Client.BatchV1().CronJobs(namespace).List, everything)
			for i := 0; err == nil && i < len(list.Items); i++ {
				c := &list.Items[i]
				w := workload{
					kind: "CronJob", namespace: c.Namespace, name: c.Name,
					spec: c.Spec.JobTemplate.Spec.Template.Spec, schedule: c.Spec.Schedule,
				}
				if c.Spec.Suspend != nil && *c.Spec.Suspend {
					w.inactive = "it is suspended"
				}
				all = append(all, w)
			}
			return err
		},
	} {
		err := list(metav1.NamespaceAll)
		if apierrors.IsForbidden(err) {
			err = list(t.Namespace)
		}
		if err != nil {
			s.unread = append(s.unread, bounded.Sentence(err))
		}
	}
	return all
}

// longestInterval is the longest time between two runs of a schedule; 0 if there is no valid schedule.
func longestInterval(schedule string) (longest time.Duration) {
	parsed, err := cron.ParseStandard(schedule)
	if err != nil {
		return 0
	}
	const runs = 2 * 24 * 60 // two days of the most frequent schedule
	at := parsed.Next(time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC))
	for range runs {
		next := parsed.Next(at)
		if next.IsZero() {
			break
		}
		longest = max(longest, next.Sub(at))
		at = next
	}
	return longest
}

// WorkloadName identifies a workload in any namespace.
type WorkloadName struct{ Kind, Namespace, Name string }

// String returns a name such as "Deployment ops/unsealer".
func (w WorkloadName) String() string {
	return cmp.Or(w.Kind, "workload") + " " + w.Namespace + "/" + w.Name
}

var (
	workloadKinds     = []string{"deployment", "statefulset", "daemonset", "cronjob", "job", "pod"}
	workloadReference = regexp.MustCompile(`(?:\b((?i)` + strings.Join(workloadKinds, "|") + `) +|^)([a-z0-9-]+)/([a-z0-9.-]*[a-z0-9])`)
)

// namedUnsealer returns the workload that the target file names as [KIND] NAMESPACE/NAME, or the zero value.
func (t *Target) namedUnsealer() WorkloadName {
	match := workloadReference.FindStringSubmatch(t.unsealer)
	if match == nil || slices.Contains(workloadKinds, match[2]) { // kubectl's KIND/NAME has no namespace
		return WorkloadName{}
	}
	return WorkloadName{match[1], match[2], match[3]}
}

// names reports whether the target file identifies a workload as the unsealer: by a reference, or in Vault's namespace
// by its kind and its name.
func (t *Target) names(w workload) bool {
	if named := t.namedUnsealer(); named.Name != "" {
		sameKind := named.Kind == "" || strings.EqualFold(named.Kind, w.kind)
		return sameKind && named.Namespace == w.namespace && named.Name == w.name
	}
	return w.namespace == t.Namespace && t.mentions(w.kind) && t.mentions(w.name)
}

// mentions reports whether the target file's description of the unsealer has a name as one of its words.
func (t *Target) mentions(name string) bool {
	words := strings.FieldsFunc(t.unsealer, func(r rune) bool { return strings.ContainsRune(" /,()", r) })
	return slices.Contains(words, name) || slices.Contains(words, strings.ToLower(name))
}

var partOfPod = regexp.MustCompile(`(?i)side-?car|container|\bhook|post-?start|entry ?point|start(up)? (script|command)`)

// mayRunInPod is false if the target file describes an unsealer, and not as a part of Vault's pods. That description
// takes precedence over a command that only looks like an unsealer.
func (t *Target) mayRunInPod() bool { return t.unsealer == "" || partOfPod.MatchString(t.unsealer) }

// KeyNamespaces returns the namespaces whose pods handle the keys: Vault's, and that of its unsealer.
func (t Traits) KeyNamespaces(vault string) []string {
	return slices.Compact([]string{vault, cmp.Or(t.UnsealerWorkload.Namespace, vault)})
}

// locateUnsealer determines where the unsealer runs.
func (t *Target) locateUnsealer(to *Traits, e evidence) {
	to.UnsealerWorkload = cmp.Or(t.namedUnsealer(), e.unsealers.workload)
	to.UnsealerWorkloads = e.unsealers.all
	if len(to.UnsealerWorkloads) == 0 && to.UnsealerWorkload.Name != "" {
		to.UnsealerWorkloads = []WorkloadName{to.UnsealerWorkload}
	}
	found := e.unsealers.name != "" || to.UnsealerWorkload.Name != "" || slices.ContainsFunc(t.otherContainers(e.template.Spec), t.mentions)
	to.UnsealerHidden = e.unsealers.done && !found && (t.unsealer != "" || len(e.unsealers.unread) > 0)
}
