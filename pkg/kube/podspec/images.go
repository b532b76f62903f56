package podspec

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// image is a reference to a container image.
type image struct {
	// text is the reference as written. name omits Docker Hub's host, and tag is empty only if there is a digest.
	text, name, tag, digest string
	// id is the kubelet's ID of the image that a container runs, if known.
	id string
}

var dockerHub = regexp.MustCompile(`^((index\.)?docker\.io/)?(library/)?`)

func parseImage(text string) image {
	name, tag := kube.SplitTag(text)
	_, digest, _ := strings.Cut(text, "@")
	if digest == "" {
		tag = cmp.Or(tag, "latest")
	}
	return image{text: text, name: dockerHub.ReplaceAllString(name, ""), tag: tag, digest: digest}
}

func runningImage(pod *corev1.Pod, container string) image {
	running := parseImage(kube.Container(pod.Spec, container).Image)
	status, _ := kube.ContainerStatus(pod, container)
	running.id = status.ImageID
	return running
}

// runningDigest returns the digest in an ID such as docker.io/hashicorp/vault@sha256:….
func (i image) runningDigest() string { return i.id[strings.LastIndexAny(i.id, "@/")+1:] }

// matches reports whether next names the image that is running.
func (i image) matches(next image) bool {
	if next.digest != "" {
		return next.digest == i.digest || next.digest == i.runningDigest()
	}
	return i.name == next.name && i.sameExceptName(next)
}

// sameExceptName reports whether a registry mirror explains every difference.
func (i image) sameExceptName(other image) bool {
	return i.tag == other.tag && i.digest == other.digest
}

// contradicts reports whether the digests or the tags show that two references name different images.
func (i image) contradicts(other image) bool {
	if i.digest != "" && other.digest != "" {
		return i.digest != other.digest
	}
	return i.tag != "" && other.tag != "" && i.tag != other.tag
}

// runsOtherThan reports whether two containers run different images. Container runtimes report different IDs for one
// image: that of a pinned image can depend on the architecture, and one without a repository is another kind of digest.
func (i image) runsOtherThan(other image) bool {
	if i.id == "" || other.id == "" || strings.Contains(i.id, "@") != strings.Contains(other.id, "@") {
		return i.contradicts(other)
	}
	pinned := i.digest != "" && i.digest == other.digest
	return !pinned && i.runningDigest() != other.runningDigest()
}

// floatingTag matches the tags that publishers move to each new release: a word such as latest, or an incomplete
// version such as 1.21. A release, a commit or a build number is assumed to stay the same.
var floatingTag = regexp.MustCompile(`^(\D+|v?\d{1,2}(\.\d+)?(-\D+)?)$`)

func (i image) floats() bool { return i.digest == "" && floatingTag.MatchString(i.tag) }

// pulled reports whether the running image came from a registry, as opposed to being loaded into the node.
func (i image) pulled() bool { return strings.Contains(i.id, path.Base(i.name)+"@") }
