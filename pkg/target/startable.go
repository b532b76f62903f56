package target

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// needIPCLock maps each release whose images need the capability IPC_LOCK to the release of
// the same line that no longer does. In these images the file /bin/vault has that capability,
// and the kernel refuses to execute it ("operation not permitted") in a container without it.
// "restricted" allows no container to add it.
//
// Vault's documentation lists them under "Important changes": "Docker image requires IPC_LOCK capability" and
// "IPC_LOCK requirement removed". The releases before 2.0 are Vault Enterprise only. 2.0.0 is not listed, because only
// its entrypoint fails, which our pods do not run.
var needIPCLock = map[string]string{
	"1.19.17": "1.19.18",
	"1.20.11": "1.20.12",
	"1.21.6":  "1.21.7",
	"2.0.1":   "2.0.2",
}

// Startable returns an error, with the release to use instead, if image is an official Vault image that cannot start
// in a restricted pod. It returns nil for other images, and for tags that are not a version.
func Startable(image string) error {
	name, version := imageVersion(image)
	if name != "vault" && name != "vault-enterprise" {
		return nil
	}
	instead, needs := needIPCLock[version]
	if !needs {
		return nil
	}
	return fmt.Errorf("image %s cannot start in a restricted pod, because Vault %s needs the capability IPC_LOCK: use Vault %s or newer",
		image, version, instead)
}

// imageVersion splits REGISTRY:PORT/FOLDER/NAME:VERSION-EDITION@DIGEST into name and version.
func imageVersion(image string) (name, version string) {
	name, tag := kube.SplitTag(image)
	name = name[strings.LastIndexByte(name, '/')+1:]
	version, _, _ = strings.Cut(strings.TrimPrefix(tag, "v"), "-")
	return name, version
}
