package kube

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// OfficialName returns an image name without its registry, as it is usually written:
// "hashicorp/vault:1.21.1" for "docker.io/hashicorp/vault:1.21.1", "traefik:v3" for
// "docker.io/library/traefik:v3".
func OfficialName(image string) string {
	host, rest, found := strings.Cut(image, "/")
	if !found || !isHost(host) {
		return image
	}
	if host == "docker.io" || host == "index.docker.io" {
		rest = strings.TrimPrefix(rest, "library/")
	}
	return rest
}

// SplitTag splits an image into name and tag, dropping any digest. The tag is empty if there is none.
func SplitTag(image string) (name, tag string) {
	name, _, _ = strings.Cut(image, "@")
	if at := strings.LastIndexByte(name, ':'); at > strings.LastIndexByte(name, '/') {
		return name[:at], name[at+1:]
	}
	return name, ""
}

// isHost reports whether the first component of an image name is a registry host. Docker uses the same rule to
// distinguish hosts from Docker Hub namespaces.
func isHost(part string) bool { return strings.ContainsAny(part, ".:") || part == "localhost" }

// InRegistry returns the name of an official image's copy in a registry, such as REGISTRY/hashicorp/vault:1.21.1.
// It returns the image unchanged if registry is empty or the image is already in it.
func InRegistry(registry, image string) string {
	if registry == "" {
		return image
	}
	prefix := strings.TrimSuffix(registry, "/") + "/"
	return prefix + OfficialName(strings.TrimPrefix(image, prefix))
}

// CheckRegistry returns an error unless registry is empty or a valid prefix for image names.
func CheckRegistry(registry string) error {
	host, _, _ := strings.Cut(registry, "/")
	switch {
	case registry == "":
		return nil
	case strings.Contains(registry, "://"):
		return fmt.Errorf("invalid registry %s: omit the URL scheme, as in registry.example.com/vault", registry)
	case strings.ContainsAny(registry, " \t\n\"'@?#") || strings.Contains(strings.TrimSuffix(registry, "/"), "//"):
		return fmt.Errorf("invalid registry %q: specify a host and an optional path, as in registry.example.com/vault", registry)
	case !isHost(host):
		return fmt.Errorf("registry %s has no host and would resolve to Docker Hub: add a host, as in registry.example.com/%s", registry, registry)
	case strings.ToLower(registry) != registry:
		return fmt.Errorf("invalid registry %s: image names must be lowercase", registry)
	}
	return nil
}

// TakeImagesFrom makes every container pull its image from registry, under the official name. If digests is not nil,
// it also pins each image; the keys are official names.
func (o Objects) TakeImagesFrom(registry string, digests map[string]string) error {
	if registry == "" && digests != nil {
		return errors.New("image digests require a registry that contains those images")
	}
	if registry == "" {
		return nil
	}
	prefix := strings.TrimSuffix(registry, "/") + "/"
	for _, object := range o {
		err := eachImage(object.Object, func(image string) (string, error) {
			there := InRegistry(registry, image)
			if digests == nil || strings.Contains(there, "@") {
				return there, nil
			}
			official := strings.TrimPrefix(there, prefix)
			if digests[official] == "" {
				command := cmp.Or(mirrorVaultCommand(there), "vaultproof images push "+registry)
				return "", fmt.Errorf("%s uses image %s, which has no digest in the lock file: run `%s --lock FILE`",
					String(object), official, command)
			}
			return there + "@" + digests[official], nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// mirroredVault matches a release of Vault in a registry. Its groups are the registry and the version.
var mirroredVault = regexp.MustCompile(`^(.+)/hashicorp/vault:(\d+\.\d+\.\d+)$`)

// mirrorVaultCommand returns the command that pushes a release of Vault to the user's registry, or "" for other images.
func mirrorVaultCommand(image string) string {
	match := mirroredVault.FindStringSubmatch(image)
	if match == nil || strings.HasSuffix(match[1], "docker.io") {
		return ""
	}
	return "vaultproof images push " + match[1] + " --vault-version " + match[2]
}

// MirrorAdvice returns a suffix for the error about an image that cannot be pulled. It is empty unless the image is a
// release of Vault in the user's registry.
func MirrorAdvice(image string) string {
	command := mirrorVaultCommand(image)
	if command == "" {
		return ""
	}
	return "; if the registry lacks this version, run `" + command + "`"
}

// eachImage recursively applies edit to the image of every container in value.
func eachImage(content any, edit func(string) (string, error)) error {
	for _, parent := range Maps(content) {
		for _, container := range slices.Concat(Items(parent, "initContainers"), Items(parent, "containers")) {
			image, named := container["image"].(string)
			if !named {
				continue
			}
			edited, err := edit(image)
			if err != nil {
				return err
			}
			container["image"] = edited
		}
	}
	return nil
}

// Preloaded reports whether these are the nodes of a kind cluster, and each of them has an image with an official name.
func Preloaded(nodes []corev1.Node, official string) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n corev1.Node) bool {
		return !strings.HasPrefix(n.Spec.ProviderID, "kind://") || !slices.ContainsFunc(n.Status.Images, func(image corev1.ContainerImage) bool {
			return slices.Contains(image.Names, "docker.io/"+official)
		})
	})
}

// OwnPullPolicy returns the pull policy for one of vaultproof's own images. Their official names are in a Docker Hub
// namespace that the project does not own, so without the user's registry the nodes must already have the image.
func OwnPullPolicy(registry string) corev1.PullPolicy {
	if registry == "" {
		return corev1.PullNever
	}
	return corev1.PullIfNotPresent
}
