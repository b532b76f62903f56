package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// ErrDataUnseen means that no readable configuration specifies where Vault's pods store their data.
var ErrDataUnseen = errors.New("cannot determine where Vault stores its data: allow the kubeconfig user to read the ConfigMap or Secret with Vault's configuration")

// DataInPods reports whether the pods store the data themselves, or the storage is unknown.
func (t Traits) DataInPods() bool { return t.DataInFolder() || t.DataInMemory() }

// DataInMemory reports whether Vault loses all data when it restarts, as in dev mode.
func (t Traits) DataInMemory() bool { return strings.HasPrefix(t.Storage, "inmem") }

// DataInFolder reports whether each pod stores the data in a directory, as with Raft. An unknown backend counts as
// one that does, because the opposite mistake would let a fault delete the only copy.
func (t Traits) DataInFolder() bool {
	return !t.DataInMemory() && !slices.Contains(externalStorage, t.Storage)
}

// externalStorage lists the backends that keep the data outside Vault's pods.
var externalStorage = []string{
	"aerospike", "alicloudoss", "azure", "cassandra", "cockroachdb", consulStorage, "couchdb", "couchdb_transactional", "dynamodb",
	"etcd", "foundationdb", "gcs", "manta", "mssql", "mysql", "oci", "postgresql", "s3", "spanner", "swift", "zookeeper",
}

// HasStorageLock reports whether a lock is known to keep a second Vault process from writing to the same storage: the
// file lock of Raft's database, or the HA lock.
func (t Traits) HasStorageLock() bool {
	return t.Storage == raftStorage || t.Storage != "" && !t.Standalone && t.Unknown[TraitHA] == ""
}

// DataLossReason explains why deleting these pods would lose Vault's data. It returns an empty string if the data is on
// persistent volumes or in external storage. traits must be those of this Vault.
func (t *Target) DataLossReason(ctx context.Context, traits Traits, pods []corev1.Pod) (why string, err error) {
	if !traits.DataInPods() {
		return "", nil
	}
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return "", err
	}
	why, err = dataEnds(traits, files, pods, t.Container)
	if !t.templates || !errors.Is(err, ErrDataUnseen) {
		return why, err
	}
	if files, err = t.configTemplates(ctx, pods[0].Spec); err != nil {
		return "", err
	}
	return dataEnds(traits, files, pods, t.Container)
}

// TrustTemplates lets DataLossReason take the data path from a ConfigMap of an init container, which writes Vault's
// configuration from it. That permits faults which are refused otherwise, so it is opt-in. Call it before the Target is
// shared between goroutines.
func (t *Target) TrustTemplates() { t.templates = true }

func dataEnds(traits Traits, files map[string]string, pods []corev1.Pod, container string) (why string, err error) {
	const so = "which is deleted with the pod: Vault loses all data once every pod has restarted; " +
		"use a PVC (volumeClaimTemplates, or server.dataStorage.enabled=true in HashiCorp's chart)"
	for _, p := range pods {
		at := DataPath(files, p.Spec, container)
		switch volume := VolumeAt(p.Spec, container, at); {
		case traits.DataInMemory():
			return fmt.Sprintf("pod %s keeps Vault's data in memory (storage %q), so Vault loses all data when it restarts: use Raft storage on a PVC", p.Name, traits.Storage), nil
		case at == "":
			return "", fmt.Errorf("pod %s: %w", p.Name, ErrDataUnseen)
		case volume == nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s of its container, %s", p.Name, at, so), nil
		case volume.EmptyDir != nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s, an emptyDir, %s", p.Name, at, so), nil
		case volume.Ephemeral != nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s, an ephemeral volume, %s", p.Name, at, so), nil
		}
	}
	return "", nil
}

// DataPath returns the data directory of a Vault container, given the result of [Target.ConfigFiles]. It returns an
// empty string if the directory is unknown or the storage has none.
func DataPath(files map[string]string, spec corev1.PodSpec, container string) string {
	files = maps.Clone(files)
	maps.DeleteFunc(files, func(name, _ string) bool { return !isConfiguration(name) })
	storage, _ := vaulthcl.Load(files).Storage.Last()
	if storage.Type == "" || storage.Type == raftStorage {
		for _, name := range []string{"VAULT_RAFT_PATH", "BAO_RAFT_PATH"} { // takes precedence over the file
			if at := variable(spec, container, name); at != "" {
				return absolute(at, spec, container)
			}
		}
	}
	if (Traits{Storage: storage.Type}).DataInFolder() {
		return absolute(expandVariables(storage.Attributes["path"], spec, container), spec, container)
	}
	return ""
}

var (
	changesDirectory = regexp.MustCompile(`(?:^|[\s;&(])cd\s+["']?([^\s"';&|)]+)`)
	// startsInRoot matches the official images, which set no working directory.
	startsInRoot = regexp.MustCompile(`(^|/)(vault|vault-enterprise|openbao)[:@]`)
)

// absolute resolves a path against the directory in which Vault starts. The path stays relative if that is unknown.
func absolute(at string, spec corev1.PodSpec, container string) string {
	i := slices.IndexFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == container })
	if at == "" || path.IsAbs(at) || i < 0 || strings.Contains(at, "$") {
		return at
	}
	c := spec.Containers[i]
	dir := c.WorkingDir
	if dir == "" && startsInRoot.MatchString(c.Image) {
		dir = "/"
	}
	for _, cd := range changesDirectory.FindAllStringSubmatch(strings.Join(slices.Concat(c.Command, c.Args), " "), -1) {
		if path.IsAbs(cd[1]) {
			dir = ""
		}
		if dir = path.Join(dir, cd[1]); strings.ContainsAny(dir, "$~`") {
			return at
		}
	}
	if !path.IsAbs(dir) {
		return at
	}
	return path.Join(dir, at)
}

// ofEnvironment matches a bank-vaults reference to an environment variable in a configuration.
var ofEnvironment = regexp.MustCompile(`\$\{\s*\.Env\.(\w+)\s*\}`)

// expandVariables expands the variables in a path. It returns "" if the value of one is unknown.
func expandVariables(at string, spec corev1.PodSpec, container string) string {
	at = ofEnvironment.ReplaceAllStringFunc(at, func(named string) string {
		return cmp.Or(variable(spec, container, ofEnvironment.FindStringSubmatch(named)[1]), named)
	})
	if strings.Contains(at, "${") {
		return ""
	}
	return at
}

// VolumeAt returns the volume that contains a path of a container, or nil if there is none.
func VolumeAt(spec corev1.PodSpec, container, at string) *corev1.Volume {
	deepest, name := -1, ""
	for _, c := range spec.Containers {
		if c.Name != container {
			continue
		}
		for _, m := range c.VolumeMounts {
			if within(at, m.MountPath) && len(path.Clean(m.MountPath)) > deepest {
				deepest, name = len(path.Clean(m.MountPath)), m.Name
			}
		}
	}
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	if name == "" || i < 0 {
		return nil
	}
	return &spec.Volumes[i]
}

func within(file, folder string) bool {
	folder = strings.TrimSuffix(path.Clean(folder), "/")
	return path.Clean(file) == folder || strings.HasPrefix(path.Clean(file), folder+"/")
}
