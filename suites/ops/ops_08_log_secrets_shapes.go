package ops

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

// podRole is the relation of a pod to Vault. It determines how much context a value needs to count as a secret.
type podRole int

const (
	vaultPod podRole = iota
	unsealerPod
	otherServerPod
	unrelatedPod
)

func (r podRole) handlesKeys() bool { return r == vaultPod || r == unsealerPod }

// logSource is a container in Vault's namespace or of its unsealer. Without a pod, it stands for all in the namespace.
type logSource struct {
	namespace, pod, container string
	role                      podRole
	// workload is the same for a pod and its replacements.
	workload string
	// named means that the pod belongs to Traits.UnsealerWorkload, and external that it is outside Vault's namespace.
	named, external bool
}

// scheduleSuffix distinguishes the Jobs of a CronJob.
var scheduleSuffix = regexp.MustCompile(`-\d{8,}$`)

func sourceOf(r *conformance.Case, pod *corev1.Pod) logSource {
	owner := strings.TrimSuffix(cmp.Or(pod.GenerateName, pod.Name), "-")
	owner = strings.TrimSuffix(owner, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
	source := logSource{
		namespace: pod.Namespace, pod: pod.Name, role: unrelatedPod,
		workload: scheduleSuffix.ReplaceAllString(owner, ""), external: pod.Namespace != r.Target.Namespace,
	}
	unsealer := r.Traits.UnsealerWorkload
	source.named = pod.Namespace == unsealer.Namespace && slices.Contains([]string{source.workload, owner, pod.Name}, unsealer.Name)
	containers := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	switch {
	case !source.external && r.Target.Selector.Matches(labels.Set(pod.Labels)):
		source.role = vaultPod
	case source.named:
		source.role = unsealerPod
	case slices.ContainsFunc(containers, storedkeys.RunsServer):
		source.role = otherServerPod
	case slices.ContainsFunc(containers, func(c corev1.Container) bool {
		return podspec.MayHoldKeys(c, pod.Name) || storedkeys.MayInitialize(podspec.CommandLines(c))
	}):
		source.role = unsealerPod
	}
	return source
}

func (s logSource) String() string {
	if s.external {
		return s.pod + "/" + s.container + " in namespace " + s.namespace
	}
	return s.pod + "/" + s.container
}

// logs names the log, or all of them, in a sentence.
func (s logSource) logs() string {
	if s.pod == "" {
		return "the logs in namespace " + s.namespace
	}
	return "the log of " + s.String()
}

// scan searches a container's log by value and by shape. With an error, it returns what it found before. stamp returns
// the time of a line.
func (f *logFollower) scan(s logSource, name string, stream io.Reader, stamp func(line []byte) time.Time) (scanned, error) {
	lines, written := leak.Lines{HandlesKeys: s.role.handlesKeys()}, map[leak.Shape]time.Time{}
	log, err := scanWith(func(r io.Reader) ([]leak.Match, error) {
		found, shapes, err := f.scanner.RecognizeStream(r)
		lines.Merge(shapes...)
		return found, err
	}, name, stream, func(line []byte) {
		at := stamp(line)
		lines.Add(line)
		for _, shape := range lines.Shapes {
			written[shape] = cmp.Or(written[shape], at)
		}
	})
	log.source = s
	if s.role != vaultPod {
		log.debug = 0
	}
	for _, shape := range lines.Shapes {
		certainty, caveat := timeline.Leaked, ""
		switch {
		case s.role == otherServerPod:
			certainty, caveat = timeline.Tolerated, ", but may belong to the other Vault in that pod"
		case shape.Evidence == leak.Format && shape.Kind != leak.RootToken:
			certainty, caveat = timeline.Tolerated, ", but no text identifies it"
			if s.role.handlesKeys() && lines.Share {
				certainty = timeline.Suspected
			}
		}
		f.recordSecret(&log, storedkeys.Hit{Kind: shape.Kind, Evidence: shape.Evidence}, certainty, caveat, written[shape])
	}
	// The prefix of a token adds nothing to the shape of a root token.
	root := slices.ContainsFunc(lines.Shapes, func(shape leak.Shape) bool { return shape.Kind == leak.RootToken })
	for _, found := range log.found {
		hit := storedkeys.Hit{Needle: found.Needle, Partial: found.Truncated}
		hit.Kind = f.needles[slices.IndexFunc(f.needles, func(n leak.Needle) bool { return n.Name == found.Needle })].Kind
		if hit.Kind != "" || !root || s.role == otherServerPod {
			f.recordSecret(&log, hit, timeline.Leaked, "", time.Time{})
		}
	}
	if log.tokens > 0 && !root && s.role.handlesKeys() {
		f.recordSecret(&log, storedkeys.Hit{Kind: anyToken, Evidence: leak.Format}, timeline.Leaked, "", time.Time{})
	} else if log.tokens > 0 && len(log.occurrences) == 0 {
		f.recordSecret(&log, storedkeys.Hit{Kind: anyToken, Evidence: leak.Format}, timeline.Tolerated, "", time.Time{})
	}
	return log, err
}

// anyToken is the kind of a secret that is not known to be a key or a root token.
const anyToken leak.Kind = "token"

// recordSecret records a secret in a log. In Vault's namespace, the object stays Vault's workload, which released
// acceptances name. The detail separates the containers.
func (f *logFollower) recordSecret(log *scanned, hit storedkeys.Hit, certainty timeline.Certainty, caveat string, written time.Time) {
	s := timeline.Sighting{
		Certainty: certainty, Object: f.run.Target.Workload(), Written: written, External: log.source.external,
		Detail: fmt.Sprintf("%s in container %s", cmp.Or(hit.Kind, anyToken), log.source.container),
		Text:   fmt.Sprintf("%s is in the log of %s%s", hit.What(), log.name, caveat),
		During: !f.since.IsZero() && (written.IsZero() || written.After(f.since)),
	}
	if s.External {
		s.Object = f.run.Traits.UnsealerWorkload.String()
	} else if log.source.role != vaultPod {
		s.Detail += " of " + log.source.workload
	}
	log.occurrences = append(log.occurrences, s)
	f.run.Log.Append(s.Event(timeline.Logs))
}

var possibleSecret = conformance.Cause{
	Fix: "If it is a secret of this Vault, rotate it, and stop the container from logging it.",
}

// warnAboutPossibleSecrets reports the values that may be secrets.
func warnAboutPossibleSecrets(r *conformance.Case, logs []scanned) {
	const most = 10
	var caveats []string
	for _, log := range logs {
		for _, s := range log.occurrences {
			if s.Certainty != timeline.Leaked {
				caveats = append(caveats, s.Text)
			}
		}
	}
	caveats = slices.Compact(slices.Sorted(slices.Values(caveats)))
	if more := len(caveats) - most; more > 0 {
		caveats = append(caveats[:most], fmt.Sprintf("similar values in other logs: %d", more))
	}
	for _, caveat := range caveats {
		r.WarnOf(possibleSecret, "%s", caveat)
	}
}
