package ops

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/storedkeys"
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

// logSource is a container in Vault's namespace.
type logSource struct {
	pod, container string
	role           podRole
	// workload is the same for a pod and its replacements.
	workload string
}

func sourceOf(t *target.Target, pod *corev1.Pod, container string) logSource {
	// The Jobs of a CronJob differ in a number.
	source := logSource{pod.Name, container, unrelatedPod, strings.TrimRight(cmp.Or(pod.GenerateName, pod.Name), "-0123456789")}
	containers := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	switch {
	case t.Selector.Matches(labels.Set(pod.Labels)):
		source.role, source.workload = vaultPod, ""
	case slices.ContainsFunc(containers, storedkeys.RunsServer):
		source.role = otherServerPod
	case slices.ContainsFunc(containers, func(c corev1.Container) bool {
		return storedkeys.MayUnseal(pod.Name, c) || storedkeys.MayInitialize(storedkeys.Commands(c))
	}):
		source.role = unsealerPod
	}
	return source
}

func (s logSource) String() string { return s.pod + "/" + s.container }

// scan searches a container's log by value and by shape. With an error, it returns what it found before.
func (s logSource) scan(scanner *leak.Scanner, name string, stream io.Reader, also ...func(line []byte)) (scanned, error) {
	lines := leak.Lines{HandlesKeys: s.role.handlesKeys()}
	log, err := scanWith(func(r io.Reader) ([]leak.Finding, error) {
		found, shapes, err := scanner.RecognizeStream(r)
		lines.Merge(shapes...)
		return found, err
	}, name, stream, append(also, lines.Add)...)
	log.source = s
	for _, shape := range lines.Shapes {
		what := storedkeys.Hit{Kind: shape.Kind, Evidence: shape.Evidence}.What()
		switch {
		case s.role == otherServerPod:
			log.doubtful = append(log.doubtful, what+", which may belong to the other Vault in that pod")
		case shape.Evidence == leak.Format && shape.Kind != leak.RootToken:
			log.doubtful = append(log.doubtful, what+", but no text that identifies it")
		default:
			log.shapes = append(log.shapes, shape)
		}
	}
	if !s.role.handlesKeys() {
		if log.tokens > 0 && len(lines.Shapes)+len(log.found) == 0 {
			log.doubtful = append(log.doubtful, "text that looks like a Vault token")
		}
		log.tokens = 0
	}
	if s.role != vaultPod {
		log.debug = 0
	}
	return log, err
}

// warnAboutLimits reports the values that may be secrets, and what the search could only recognize by shape.
func warnAboutLimits(r *conformance.Case, logs []scanned, needles []leak.Needle) {
	const most = 10
	var doubts []string
	for _, log := range logs {
		for _, doubt := range log.doubtful {
			doubts = append(doubts, fmt.Sprintf("the log of %s contains %s", log.source, doubt))
		}
	}
	doubts = slices.Compact(slices.Sorted(slices.Values(doubts)))
	if more := len(doubts) - most; more > 0 {
		doubts = append(doubts[:most], fmt.Sprintf("similar values in other logs: %d", more))
	}
	for _, doubt := range doubts {
		r.Warn("%s", doubt)
	}
	if !slices.ContainsFunc(needles, func(n leak.Needle) bool { return n.Kind == leak.UnsealKey }) {
		r.Warn("unseal keys, recovery keys and root tokens that the run was not given were searched for by format and context, not by value; " +
			"to search for the keys by value, set sharesFile in the --target file")
	}
}
