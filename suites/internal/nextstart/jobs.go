package nextstart

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Job is a container of a Job or a CronJob that is not suspended.
type Job struct {
	name    string
	command []string
}

// ReadJobs returns the Jobs in Vault's namespace.
func ReadJobs(ctx context.Context, t *target.Target) (all []Job, _ error) {
	jobs, jobsErr := t.Client.BatchV1().Jobs(t.Namespace).List(ctx, metav1.ListOptions{})
	cronJobs, err := t.Client.BatchV1().CronJobs(t.Namespace).List(ctx, metav1.ListOptions{})
	if err = errors.Join(jobsErr, err); err != nil {
		return nil, err
	}
	add := func(name string, suspend *bool, spec corev1.PodSpec) {
		for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
			if len(c.Command) == 0 && strings.Contains(c.Image, "kubectl") {
				c.Command = []string{"kubectl"}
			}
			if suspend == nil || !*suspend {
				all = append(all, Job{name, slices.Concat(c.Command, c.Args)})
			}
		}
	}
	for _, j := range jobs.Items {
		add("Job "+j.Name, j.Spec.Suspend, j.Spec.Template.Spec)
	}
	for _, j := range cronJobs.Items {
		add("CronJob "+j.Name, j.Spec.Suspend, j.Spec.JobTemplate.Spec.Template.Spec)
	}
	return all, nil
}

// CheckJobs reports the Jobs that always delete a PVC with Vault's data.
func (s *Start) CheckJobs(jobs []Job) (r Report) {
	for _, job := range jobs {
		if slices.ContainsFunc(podspec.Unconditional(job.command, podspec.Object{}), s.deletesClaim) {
			r.failFor(claimsDeletedByJob.Of(job.name), Storage, job.name, "its command deletes a PVC that has Vault's data")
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
