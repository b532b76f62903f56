package nextstart

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// File is a key of a Secret or ConfigMap that is mounted.
type File struct {
	Path   string
	Source Object
	Key    string
	Data   []byte
	// Mode is nil for the default.
	Mode *int32

	// order is the position of the --config flag that loads a configuration file. The files of a directory share it.
	order int
	// writer is the container whose script contains the file. Source then has that script, unless it is in the command.
	writer string
	// secret marks a variable that comes from a Secret.
	secret bool
}

func (f File) inSecret() bool { return f.secret || f.Source.Kind == Secret }

// Name returns the name of the file for messages.
func (f File) Name() string {
	if f.writer != "" {
		return "the command of container " + f.writer + ", file " + f.Path
	}
	if f.Source.Name == "" {
		return "variable " + f.Key
	}
	return f.Source.String() + ", key " + f.Key
}

// VolumeFiles returns the files that a volume gets from objects, with paths relative to the volume. If an object could
// not be read, it returns the files of the others and an error.
func (s *Start) VolumeFiles(v corev1.Volume) (files []File, err error) {
	var mode *int32
	switch {
	case v.ConfigMap != nil:
		mode = v.ConfigMap.DefaultMode
	case v.Secret != nil:
		mode = v.Secret.DefaultMode
	case v.Projected != nil:
		mode = v.Projected.DefaultMode
	}
	for _, r := range volumeReferences(v, s.Namespace) {
		content, items := s.Contents[r.Object], r.items
		if content.Err != nil && !content.missing() {
			err = unreadable(r.Object, content.Err)
		}
		if len(items) == 0 {
			for _, key := range slices.Sorted(maps.Keys(content.Data)) {
				items = append(items, corev1.KeyToPath{Key: key, Path: key})
			}
		}
		for _, item := range items {
			if item.Mode == nil {
				item.Mode = mode
			}
			if data, has := content.Data[item.Key]; has {
				files = append(files, File{Path: path.Clean(item.Path), Source: r.Object, Key: item.Key, Data: data, Mode: item.Mode})
			}
		}
	}
	return files, err
}

// mountedFiles returns the files that a container gets from objects, with absolute paths.
func (s *Start) mountedFiles(c corev1.Container) (files []File, err error) {
	for _, m := range c.VolumeMounts {
		inVolume, failed := s.VolumeFiles(volumeNamed(s.Spec, m.Name))
		if failed != nil {
			err = failed
		}
		for _, f := range inVolume {
			if rest, inside := relative(f.Path, m.SubPath); inside {
				f.Path = path.Join(m.MountPath, rest)
				files = append(files, f)
			}
		}
	}
	return files, err
}

// errNoFile means that a file is known not to exist at the next start.
var errNoFile = errors.New("the file does not exist")

// open returns the file at a path of Vault's container. With errNoFile it returns the object that lacks the file.
func (s *Start) open(name string) (File, error) {
	mount, inVolume := MountOf(s.Vault(), s.absolute(name))
	if mount == nil || !literal(name) || mount.SubPathExpr != "" {
		return File{}, fmt.Errorf("%s does not come from a Secret or ConfigMap", name)
	}
	volume := volumeNamed(s.Spec, mount.Name)
	files, err := s.VolumeFiles(volume)
	inVolume = strings.TrimPrefix(inVolume, "..data/") // the kubelet's link to the current files
	for _, f := range slices.Backward(files) {
		if f.Path == inVolume {
			return f, nil
		}
	}
	sources := volumeReferences(volume, s.Namespace)
	switch {
	case err != nil:
		return File{}, err
	case len(sources) == 0 || volume.Projected != nil && len(sources) < len(volume.Projected.Sources):
		return File{}, fmt.Errorf("%s is on volume %s and does not come from a Secret or ConfigMap", name, volume.Name)
	}
	return File{Source: sources[0].Object}, errNoFile
}

// absolute resolves a relative path against the workingDir of Vault's container, unless a script changes the directory.
func (s *Start) absolute(name string) string {
	if vault := s.Vault(); name != "" && !path.IsAbs(name) && literal(name) && vault.WorkingDir != "" && !strings.Contains(s.script(vault), "cd ") {
		return path.Join(vault.WorkingDir, name)
	}
	return name
}

// MountOf returns the mount that contains a path of a container, and the path relative to its volume. The mount is nil
// if the path is on no volume.
func MountOf(c corev1.Container, name string) (mount *corev1.VolumeMount, inVolume string) {
	for i, m := range c.VolumeMounts {
		if rest, inside := relative(name, m.MountPath); inside && (mount == nil || len(path.Clean(m.MountPath)) > len(path.Clean(mount.MountPath))) {
			mount, inVolume = &c.VolumeMounts[i], path.Join(m.SubPath, rest)
		}
	}
	return mount, inVolume
}

// relative returns the part of a path below a directory; "." for the directory itself.
func relative(name, dir string) (rest string, inside bool) {
	name, dir = path.Clean(name), path.Clean(dir)
	switch {
	case name == dir:
		return ".", true
	case dir == ".":
		return name, true
	}
	return strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

// volumeNamed returns a volume. One that comes from volumeClaimTemplates has only its name.
func volumeNamed(spec corev1.PodSpec, name string) corev1.Volume {
	for _, v := range spec.Volumes {
		if v.Name == name {
			return v
		}
	}
	return corev1.Volume{Name: name}
}
