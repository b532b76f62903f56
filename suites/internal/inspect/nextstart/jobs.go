package nextstart

import (
	"cmp"
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	jobResources    = "batch/jobs batch/cronjobs"
	clientResources = jobResources + " apps/deployments apps/daemonsets apps/statefulsets " +
		"external-secrets.io/secretstores external-secrets.io/clustersecretstores secrets.hashicorp.com/vaultconnections " +
		"secrets-store.csi.x-k8s.io/secretproviderclasses cert-manager.io/issuers cert-manager.io/clusterissuers"
)

// helper is a workload or a custom resource in the manifests.
type helper struct {
	metav1.PartialObjectMetadata
	Spec struct {
		Suspend     bool
		Template    *corev1.PodTemplateSpec
		JobTemplate batchv1.JobTemplateSpec
	}
	text string
	pod  podspec.Pod
}

// readHelpers returns the objects of some resources that are not suspended. An empty namespace means all.
func readHelpers(ctx context.Context, t *target.Target, namespace, resources string) (all []helper) {
	for resource := range strings.FieldsSeq(resources) {
		for _, text := range List[json.RawMessage](ctx, t.Client, path.Dir(resource), namespace, path.Base(resource)) {
			h := helper{text: string(text)}
			_ = json.Unmarshal(text, &h) // a custom resource may have other fields of these names
			h.Spec.Template = cmp.Or(h.Spec.Template, &h.Spec.JobTemplate.Spec.Template)
			h.pod = podspec.Pod{Namespace: h.Namespace, Spec: h.Spec.Template.Spec, Contents: map[podspec.Object]podspec.Content{}}
			for _, r := range podspec.References(h.pod.Spec, h.Namespace) {
				h.pod.Contents[r.Object] = orAbsent(ctx, t, r.Object, podspec.Get(ctx, t.Client, r.Object))
			}
			all = append(all, h)
		}
	}
	return slices.DeleteFunc(all, func(h helper) bool { return h.Spec.Suspend })
}

// CheckJobs reports the Jobs that always delete a PVC with Vault's data.
func (s *Start) CheckJobs(ctx context.Context, t *target.Target) (r Report) {
	for _, job := range readHelpers(ctx, t, s.Namespace, jobResources) {
		for _, c := range slices.Concat(job.pod.Spec.InitContainers, job.pod.Spec.Containers) {
			if len(c.Command) == 0 && strings.Contains(c.Image, "kubectl") {
				c.Command = []string{"kubectl"}
			}
			if name := job.Kind + " " + job.Name; slices.ContainsFunc(job.pod.CommandsOf(c, podspec.Main), s.deletesClaim) {
				r.failFor(claimsDeletedByJob.Of(name), Storage, name, "its command deletes a PVC that has Vault's data")
			}
		}
	}
	return r
}

func (s *Start) deletesClaim(c podspec.Command) bool {
	mount, _ := podspec.MountOf(s.Vault(), s.DataPath())
	if mount == nil || !slices.Contains(c.Words, "delete") || path.Base(c.Words[0]) != "kubectl" {
		return false
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags, flags.Usage = true, func() {}
	namespace, selector, all := flags.StringP("namespace", "n", s.Namespace, ""), flags.StringP("selector", "l", "", ""), flags.Bool("all", false, "")
	if flags.Parse(c.Words) != nil || *namespace != s.Namespace && podspec.Literal(*namespace) || strings.Contains(strings.Join(c.Words, " "), "--dry-run") {
		return false
	}
	words := strings.FieldsFunc(strings.Join(c.Words, ","), func(r rune) bool { return r == ',' || r == '/' })
	parsed, err := labels.Parse(*selector)
	return slices.ContainsFunc(words, func(word string) bool { return word == "pvc" || strings.HasPrefix(word, "persistentvolumeclaim") }) &&
		slices.ContainsFunc(s.pods(), func(pod corev1.Pod) bool {
			claim := podspec.VolumeNamed(pod.Spec, mount.Name).PersistentVolumeClaim
			return claim != nil && (*all || slices.Contains(words, claim.ClaimName) || err == nil && !parsed.Empty() && parsed.Matches(labels.Set(pod.Labels)))
		})
}
