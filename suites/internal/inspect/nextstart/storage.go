package nextstart

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

const (
	raft        = "raft"
	storagePath = "the storage path"
)

var raftPathVariables = []string{"VAULT_RAFT_PATH", "BAO_RAFT_PATH"}

// checkStorage reports a next start that would not find the data of the running Vault.
func (s *Start) checkStorage(ctx context.Context, r *Report, next stanzas, current running) {
	kind, candidates := current.status.StorageType, next.EffectiveStorage()
	switch {
	case kind == "":
		r.skip(Storage, "the storage", errors.New("this version of Vault does not report its storage type"))
	case len(next.Repeated) > 0: // Vault exits before it opens any storage
	case len(candidates) > 0:
		s.checkCandidates(ctx, r, candidates, next.incomplete, current)
	case next.incomplete != nil:
		r.skip(Storage, "the storage", next.incomplete)
	case !strings.HasPrefix(kind, "inmem"): // dev mode needs no stanza
		r.fail("no-storage", Storage, "Vault's configuration", "has no storage stanza, but the pods run on storage %q", kind)
	}
}

// checkCandidates checks each storage stanza that Vault may use. A defect is proven only if all of them have one.
func (s *Start) checkCandidates(ctx context.Context, r *Report, candidates vaulthcl.Blocks, incomplete error, current running) {
	var defects []assess.Defect
	var files []string
	proven := true
	for _, storage := range candidates {
		one := Report{Gaps: r.Gaps}
		s.checkStanza(ctx, &one, storage, incomplete, current)
		r.Gaps, defects, files = one.Gaps, append(defects, one.Defects...), append(files, storage.File.Name)
		proven = proven && len(one.Defects) > 0
	}
	for _, d := range defects {
		if proven {
			r.failFor(d.Cause, d.Topic, d.Where, "%s", d.What)
			continue
		}
		r.Gaps = append(r.Gaps, assess.Gap{Topic: Storage, What: "the storage", Ambiguous: true, Why: fmt.Sprintf(
			"several files have a storage stanza (%s), and Vault loads the files of a directory in no defined order, so keep only one; if it uses %s: %s",
			strings.Join(files, "; "), d.Where, d.What)})
	}
}

func (s *Start) checkStanza(ctx context.Context, r *Report, storage vaulthcl.Block, incomplete error, current running) {
	if at := storage.File.Path; slices.Contains(current.mounted, at) || slices.Contains(current.mounted, path.Dir(at)) {
		current.config.Storage = nil // this file may have overridden those stanzas in the running pod too
	}
	switch kind := current.status.StorageType; {
	case storage.Type == kind && (target.Traits{Storage: kind}).DataInFolder():
		s.checkDataPath(ctx, r, storage, current)
	case storage.Type == kind:
		s.checkIdentity(r, Storage, storage, current, current.config.Storage)
	case incomplete != nil:
		r.skip(Storage, "the storage", incomplete)
	default:
		r.failWith("storage-changed", kind+"-to-"+storage.Type, Storage, storage.File.Name, "configures storage %q, but the pods run on storage %q, so a restarted pod would not find Vault's data", storage.Type, kind)
	}
}

// DataPath returns the data directory of the next start. It is empty if that is unknown or the storage has none.
func (s *Start) DataPath() string {
	storage, found := s.stanzas().Storage.Last()
	if !found {
		return ""
	}
	return s.dataPath(storage)
}

func (s *Start) dataPath(storage vaulthcl.Block) string {
	return exactPath(s.StoragePath(s.Vault(), storage))
}

// exactPath returns an empty string for a path that is relative or has a placeholder.
func exactPath(at string) string {
	if !path.IsAbs(at) || !podspec.Literal(at) {
		return ""
	}
	return path.Clean(at)
}

// location is a directory independently of where a container mounts it.
type location struct{ volume, dir string }

// These volumes are deleted with their pod.
const (
	containerFiles = "the container's file system"
	emptyDir       = "an emptyDir"
)

func locate(spec corev1.PodSpec, vault corev1.Container, pod, at string) location {
	mount, dir := podspec.MountOf(vault, at)
	if mount == nil {
		return location{containerFiles, at}
	}
	switch v := podspec.VolumeNamed(spec, mount.Name); {
	case v.PersistentVolumeClaim != nil:
		return location{"PVC " + v.PersistentVolumeClaim.ClaimName, dir}
	case v.VolumeSource == corev1.VolumeSource{}:
		return location{"PVC " + v.Name + "-" + pod, dir} // as the StatefulSet controller names it
	case v.HostPath != nil:
		return location{"the node's file system", path.Join(v.HostPath.Path, dir)}
	case v.EmptyDir != nil:
		return location{emptyDir, dir}
	}
	return location{"volume " + mount.Name, dir}
}

// hasData prints whether the directory in its argument has Raft's database or the file storage's core directory.
const hasData = `if [ -e "$1/vault.db" ] || [ -d "$1/core" ]; then echo yes; else echo no; fi`

// checkDataPath compares the data directory with the running one. If that is unknown, it looks for Vault's data there.
func (s *Start) checkDataPath(ctx context.Context, r *Report, storage vaulthcl.Block, current running) {
	at, override := s.dataPath(storage), s.Variable(raftPathVariables...)
	switch {
	case override.Err != nil:
		r.skip(Storage, storagePath, override.Err)
		return
	case at == "" || s.ScriptsStorageOrSeal(s.Vault()) || strings.Contains(s.Script(s.Vault()), "_RAFT_PATH="):
		r.skip(Storage, storagePath, errors.New("it is relative, or filled in at startup"))
		return
	}
	where, pod := storage.File.Name, current.pod
	if override.Value != "" && storage.Type == raft {
		where = "variable " + override.Name
	}
	next := locate(s.Spec, s.Vault(), pod.Name, at)
	detail := at
	if mount, dir := podspec.MountOf(s.Vault(), at); mount != nil {
		volume, _ := json.Marshal(podspec.VolumeNamed(s.Spec, mount.Name)) // a Kubernetes type always encodes
		detail = fmt.Sprintf("%s sha256:%.4x", at, sha256.Sum256(append(volume, dir...)))
	}
	if current.onlyCopy && (next.volume == emptyDir || next.volume == containerFiles) {
		r.failWith("storage-path-changed", detail, Storage, where, "the storage path is %s on %s, and %s is the only pod, so a recreated pod would start without Vault's data", at, next.volume, pod.Name)
		return
	}
	if before := current.dataPath(storage.Type); before != "" && override.Source.Name == "" {
		if old := locate(pod.Spec, current.vault, pod.Name, before); old != next {
			r.failWith("storage-path-changed", detail, Storage, where, "the storage path is %s on %s, but pod %s runs with %s on %s, so a restarted pod would not find Vault's data", at, next.volume, pod.Name, before, old.volume)
		}
		return
	}
	found := "no"
	if visible := current.pathOf(next, at); visible != "" {
		if storage.Type != raft && !strings.HasPrefix(storage.Type, "file") {
			r.skip(Storage, storagePath, fmt.Errorf("cannot recognize the data files of storage %q", storage.Type))
			return
		}
		var err error
		if found, err = current.shell(ctx, hasData, visible); err != nil {
			r.skip(Storage, storagePath, fmt.Errorf("cannot look for Vault's data: %w", execFailed(&current, err)))
			return
		}
	}
	if strings.TrimSpace(found) == "no" {
		r.failWith("storage-path-changed", detail, Storage, where, "the storage path is %s on %s, but pod %s has no Vault data there, so a restarted pod would not find it", at, next.volume, pod.Name)
	}
}

// dataPath returns the running data directory; empty if it is unknown.
func (r *running) dataPath(kind string) string {
	storage, known := r.config.Storage.OfType(kind).Last()
	if !known && r.raftPath != "" {
		storage = vaulthcl.Block{Type: raft, Attributes: vaulthcl.Attributes{"path": r.raftPath}}
	}
	return exactPath(new(podspec.Pod).StoragePath(r.vault, storage))
}

// pathOf returns the path of a location in the running container; empty if the container does not mount it.
func (r *running) pathOf(l location, likely string) string {
	candidates := []string{likely}
	for _, m := range r.vault.VolumeMounts {
		if rest, inside := podspec.Relative(l.dir, locate(r.pod.Spec, r.vault, r.pod.Name, m.MountPath).dir); inside {
			candidates = append(candidates, path.Join(m.MountPath, rest))
		}
	}
	for _, at := range candidates {
		if locate(r.pod.Spec, r.vault, r.pod.Name, at) == l {
			return at
		}
	}
	return ""
}
