package backup

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var (
	// localPrograms write only to their container's files and volumes.
	localPrograms = strings.Fields(`: [ test true false set exit trap break continue wait sleep read cd echo printf date ls cat
		cp mv rm ln find xargs mkdir touch chmod chown head tail sort wc cut tr tee du stat basename grep jq awk sed tar gzip
		xz zstd sha256sum gpg age vault bao consul etcdctl pg_dump pg_basebackup mysqldump mariadb-dump mongodump curl wget`)
	// sendsFile matches an upload with curl or wget, or with a program that find or xargs runs.
	sendsFile = regexp.MustCompile(`\s(-[a-zA-Z]*[TF]|--upload-file|--form|--data-binary|--post-file|--body-file)\b|\s["']?@|\b(s3|gs)://|\b(rclone|scp)\s`)
)

// localCalls returns all commands of a pod. known is false if an image or a program may do more than they show.
func localCalls(pod podspec.Pod) (calls []podspec.Call, known bool) {
	for _, c := range podspec.Containers(&pod.Spec) {
		if len(c.Command) == 0 && len(c.Args) == 0 { // the image decides
			return nil, false
		}
		calls = append(calls, pod.Calls(*c, podspec.Main.Command(*c))...)
	}
	unknown := func(call podspec.Call) bool {
		return call.Program() != "" && !slices.Contains(localPrograms, call.Program())
	}
	return calls, len(calls) > 0 && !slices.ContainsFunc(calls, unknown)
}

// localDestination describes where a pod leaves its backups if they provably stay in the cluster, and lists the PVCs among
// those places. It returns "" if any program may upload them, or if a volume may be external storage.
func localDestination(pod podspec.Pod) (where string, claims []string) {
	calls, known := localCalls(pod)
	if !known || slices.ContainsFunc(calls, func(call podspec.Call) bool { return sendsFile.MatchString(call.Text) }) {
		return "", nil
	}
	var places []string
	for _, c := range podspec.Containers(&pod.Spec) {
		for _, mount := range c.VolumeMounts {
			switch v := podspec.VolumeNamed(pod.Spec, mount.Name); {
			case mount.ReadOnly, isTransient(v.VolumeSource):
			case v.PersistentVolumeClaim != nil:
				claims = append(claims, v.PersistentVolumeClaim.ClaimName)
				places = append(places, "PersistentVolumeClaim "+v.PersistentVolumeClaim.ClaimName)
			case v.HostPath != nil:
				places = append(places, "directory "+v.HostPath.Path+" of its node")
			default:
				return "", nil
			}
		}
	}
	if len(places) == 0 {
		return "its own pod", nil
	}
	return english.List(slices.Compact(slices.Sorted(slices.Values(places)))), claims
}

// isTransient reports whether a volume keeps nothing that its pod writes.
func isTransient(v corev1.VolumeSource) bool {
	return v.EmptyDir != nil || v.Ephemeral != nil || v.ConfigMap != nil || v.Secret != nil || v.Projected != nil || v.DownwardAPI != nil
}

// exports reports whether a pod mounts one of the claims, and may copy its files elsewhere.
func exports(pod podspec.Pod, claims []string) bool {
	where, _ := localDestination(pod)
	return mountsClaim(pod.Spec.Volumes, claims) && where == ""
}
