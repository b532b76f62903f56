package standalone

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

const (
	// podCertLifetime is the lifetime of the test pod's certificate: longer than any test takes.
	podCertLifetime = 24 * time.Hour
	// filesBudget limits the copied files, in bytes. They share one ConfigMap of at most 1 MiB with the configuration.
	filesBudget = 768 << 10

	// The names of the volumes that only the test pod has.
	tlsVolume     = "vaultproof-tls"
	dataDirVolume = "vaultproof-data"
)

// fileSetting is a setting of Vault that names a file, such as tls_cert_file.
var fileSetting = regexp.MustCompile(`"?(\w*_file)"?\s*[=:]\s*"([^"]+)"`)

// standIn is a TLS file that the test pod gets in place of Vault's.
type standIn struct{ cert, key bool } // neither means a CA

func (s standIn) isCA() bool { return s == standIn{} }

func (s standIn) content(pair issuer.Keypair) []byte {
	switch {
	case s.cert && s.key:
		return slices.Concat(pair.Cert, pair.Key)
	case s.cert:
		return pair.Cert
	case s.key:
		return pair.Key
	}
	return pair.CA
}

// standIns returns the TLS files that the configuration and the Vault CLI use, by path.
func standIns(config []string, vault corev1.Container) map[string]standIn {
	all := map[string]standIn{}
	for _, e := range vault.Env {
		if (e.Name == "VAULT_CACERT" || e.Name == "BAO_CACERT") && path.IsAbs(e.Value) {
			all[path.Clean(e.Value)] = standIn{}
		}
	}
	for _, text := range config {
		for _, setting := range fileSetting.FindAllStringSubmatch(text, -1) {
			name, at := setting[1], path.Clean(setting[2])
			one := all[at]
			switch {
			case !path.IsAbs(at):
				continue
			case strings.Contains(name, "key"):
				one.key = true
			case strings.Contains(name, "ca"):
			case strings.Contains(name, "cert"):
				one.cert = true
			default:
				continue
			}
			all[at] = one
		}
	}
	return all
}

// replaceVolumes gives the test pod copies of the mounted ConfigMaps, the standalone configuration, its own TLS files,
// and empty directories for everything else. known is the result of [ReadConfig].
func (m *Pod) replaceVolumes(next *nextstart.Start, config podspec.Config, known map[string]string) error {
	originals := m.Spec.Volumes
	for _, name := range target.Unclaimed(m.Spec) {
		originals = append(originals, corev1.Volume{Name: name})
	}
	originals = slices.DeleteFunc(originals, func(v corev1.Volume) bool {
		return !slices.ContainsFunc(slices.Concat(m.Spec.InitContainers, m.Spec.Containers), func(c corev1.Container) bool {
			return slices.ContainsFunc(c.VolumeMounts, func(mount corev1.VolumeMount) bool { return mount.Name == v.Name })
		})
	})
	files := map[string][]podspec.File{}
	for _, v := range originals {
		var err error
		if files[v.Name], err = m.copyFiles(next, v, config, known); err != nil {
			return err
		}
	}
	var texts []string
	for _, text := range m.Files {
		if (podspec.File{Data: []byte(text)}).IsConfig() {
			texts = append(texts, text)
		}
	}
	if len(known) > 0 && len(texts) == 0 && len(config.Files) == 0 {
		return fmt.Errorf("%w: %w", ErrConfigUnavailable, config.Incomplete)
	}
	if err := m.addStandIns(standIns(texts, m.Spec.Containers[0]), originals, files); err != nil {
		return err
	}
	m.Spec.Volumes = nil
	for _, v := range originals {
		m.Spec.Volumes = append(m.Spec.Volumes, m.volume(v, files[v.Name]))
	}
	if len(files[tlsVolume]) > 0 {
		m.Spec.Volumes = append(m.Spec.Volumes, m.volume(corev1.Volume{Name: tlsVolume}, files[tlsVolume]))
	}
	m.addDataDirectory(next.DataPath())
	return nil
}

// copyFiles returns the files of a volume that the test pod gets, with their keys in its ConfigMap. Of a Secret, it
// gets only Vault's configuration.
func (m *Pod) copyFiles(next *nextstart.Start, v corev1.Volume, config podspec.Config, known map[string]string) ([]podspec.File, error) {
	all, err := next.VolumeFiles(v)
	if err != nil {
		m.replace("volume %s: incomplete (%v)", v.Name, err)
	}
	var files []podspec.File
	size := 0
	for _, text := range m.Files {
		size += len(text)
	}
	for _, f := range all {
		loaded := slices.ContainsFunc(config.Files, func(c podspec.File) bool { return c.Name() == f.Name() })
		_, configInSecret := known["Secret "+f.Source.Name+"/"+f.Key]
		switch {
		case f.Source.Kind == podspec.Secret && !loaded && !configInSecret:
			m.replace("volume %s: no keys, certificates or credentials from %s", v.Name, f.Source)
			continue
		case loaded && unparsable(f):
			return nil, fmt.Errorf("%w, because the storage and the seal cannot be removed from %s, which is not valid HCL or JSON", ErrConfigUnavailable, f.Name())
		case f.IsConfig() && unparsable(f):
			m.replace("%s: omitted, because it may configure a storage or a seal", f.Name())
			continue
		case !loaded && f.IsConfig() && config.Incomplete == nil:
			m.replace("%s: omitted, because Vault does not load it", f.Name())
			continue
		case loaded || configInSecret || f.IsConfig() || path.Ext(f.Key) == ".hcl":
			alone, err := m.isolateConfig(f.Name(), string(f.Data))
			if err != nil {
				return nil, err
			}
			f.Data = []byte(alone)
		case !utf8.Valid(f.Data) || size+len(f.Data) > filesBudget:
			m.replace("%s: omitted, because it is binary or too large", f.Name())
			continue
		}
		size += len(f.Data)
		f.Key = fileKey(len(m.Files))
		m.Files[f.Key], files = string(f.Data), append(files, f)
	}
	return files, nil
}

func fileKey(n int) string { return fmt.Sprintf("file-%d", n) }

// addStandIns adds the test pod's own TLS files to the files of its volumes.
func (m *Pod) addStandIns(wanted map[string]standIn, volumes []corev1.Volume, files map[string][]podspec.File) error {
	ca, err := issuer.NewCA("vaultproof test pod", podCertLifetime)
	if err != nil {
		return err
	}
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, podCertLifetime)
	if err != nil {
		return err
	}
	m.CA = pair.CA
	vault := &m.Spec.Containers[0]
	var replaced []string
	for _, at := range slices.Sorted(maps.Keys(wanted)) {
		file := podspec.File{Key: fileKey(len(m.Files))}
		mount, inVolume := podspec.MountOf(*vault, at)
		volume := tlsVolume
		if mount != nil && inVolume != "." && !staysWritable(*mount, volumes) {
			volume, file.Path = mount.Name, strings.TrimPrefix(inVolume, "..data/")
		}
		copied := slices.IndexFunc(files[volume], func(f podspec.File) bool { return f.Path == file.Path })
		switch {
		case wanted[at].isCA() && (mount == nil || copied >= 0):
			continue // the CA of the image or of a ConfigMap is no secret
		case copied >= 0:
			file.Key = files[volume][copied].Key
		case volume == tlsVolume:
			file.Path = file.Key
			vault.VolumeMounts = slices.DeleteFunc(vault.VolumeMounts, func(old corev1.VolumeMount) bool { return old.MountPath == at })
			vault.VolumeMounts = append(vault.VolumeMounts, corev1.VolumeMount{Name: tlsVolume, MountPath: at, SubPath: file.Path, ReadOnly: true})
			fallthrough
		default:
			files[volume] = append(files[volume], file)
		}
		m.Files[file.Key] = string(wanted[at].content(pair))
		replaced = append(replaced, at)
	}
	if len(replaced) > 0 {
		m.replace("TLS files %s: replaced with a temporary certificate, key and CA", strings.Join(replaced, ", "))
	}
	return nil
}

// staysWritable reports whether Vault may write to a mount, so that it cannot become a ConfigMap in the test pod.
func staysWritable(mount corev1.VolumeMount, volumes []corev1.Volume) bool {
	v := volumes[slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })]
	return !mount.ReadOnly && !fromObjects(v)
}

func fromObjects(v corev1.Volume) bool {
	return v.ConfigMap != nil || v.Secret != nil || v.Projected != nil
}

// volume returns a volume with files from the test pod's ConfigMap, or an empty directory if there are none.
func (m *Pod) volume(v corev1.Volume, files []podspec.File) corev1.Volume {
	switch {
	case v.Projected != nil:
		m.replace("volume %s: only the files of its ConfigMaps", v.Name)
	case len(files) == 0 && (v.DownwardAPI != nil || v.EmptyDir != nil || v.Image != nil):
		return v
	case !fromObjects(v) && v.Name != tlsVolume:
		m.replace("volume %s: replaced with an empty directory", v.Name)
	}
	if len(files) == 0 {
		return testpod.EmptyDir(v.Name)
	}
	source := &corev1.ConfigMapVolumeSource{}
	for _, f := range files {
		source.Items = append(source.Items, corev1.KeyToPath{Key: f.Key, Path: f.Path, Mode: f.Mode})
	}
	return corev1.Volume{Name: v.Name, ConfigMap: source}
}

// addDataDirectory creates the data directory if it is a subdirectory of a volume. It exists on Vault's PVC, but not in
// an empty directory, and Raft does not create it.
func (m *Pod) addDataDirectory(at string) {
	vault := &m.Spec.Containers[0]
	if mount, _ := podspec.MountOf(*vault, at); at != "" && mount != nil && !mount.ReadOnly && path.Clean(mount.MountPath) != at {
		vault.VolumeMounts = append(vault.VolumeMounts, corev1.VolumeMount{Name: dataDirVolume, MountPath: at})
		m.Spec.Volumes = append(m.Spec.Volumes, testpod.EmptyDir(dataDirVolume))
		m.replace("data directory %s: replaced with an empty directory", at)
	}
}
