package podspec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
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

	// Order is the position of the --config flag that loads a configuration file. The files of a directory share it.
	Order int
	// Writer is the container whose script contains the file. Source then has that script, unless it is in the command.
	Writer string
	// secret marks a variable that comes from a Secret.
	secret bool
}

// InSecret reports whether the text comes from a Secret.
func (f File) InSecret() bool { return f.secret || f.Source.Kind == Secret }

// Name returns the name of the file for messages.
func (f File) Name() string {
	if f.Writer != "" {
		return "the command of container " + f.Writer + ", file " + f.Path
	}
	if f.Source.Name == "" {
		return "variable " + f.Key
	}
	return f.Source.String() + ", key " + f.Key
}

// ID returns a short name: "CONFIGMAP/key", "Secret NAME/key" or "variable NAME.hcl".
func (f File) ID() string {
	switch {
	case f.Writer != "":
		return f.Name()
	case f.Source.Kind == Secret:
		return "Secret " + f.Source.Name + "/" + f.Key
	case f.Source.Kind == ConfigMap:
		return f.Source.Name + "/" + f.Key
	}
	return "variable " + f.Key + ".hcl"
}

// Providers returns the keys that would provide the file at a path of a container, if their objects have them.
func Providers(spec corev1.PodSpec, c corev1.Container, name string) (keys []File) {
	mount, inVolume := MountOf(c, strings.Replace(name, "/..data/", "/", 1))
	if mount == nil || inVolume == "." {
		return nil
	}
	for _, r := range VolumeReferences(VolumeNamed(spec, mount.Name), "") {
		if i := slices.IndexFunc(r.Items, func(item corev1.KeyToPath) bool { return path.Clean(item.Path) == inVolume }); i >= 0 {
			return []File{{Source: r.Object, Key: r.Items[i].Key}}
		}
		if len(r.Items) == 0 && !strings.Contains(inVolume, "/") {
			keys = append(keys, File{Source: r.Object, Key: inVolume})
		}
	}
	return keys
}

// VolumeFiles returns the files that a volume gets from objects, with paths relative to the volume. If an object could
// not be read, it returns the files of the others and an error.
func (p *Pod) VolumeFiles(v corev1.Volume) (files []File, err error) {
	var mode *int32
	switch {
	case v.ConfigMap != nil:
		mode = v.ConfigMap.DefaultMode
	case v.Secret != nil:
		mode = v.Secret.DefaultMode
	case v.Projected != nil:
		mode = v.Projected.DefaultMode
	}
	for _, r := range VolumeReferences(v, p.Namespace) {
		content, items := p.Contents[r.Object], r.Items
		if content.Err != nil && !content.Missing() {
			err = Unreadable(r.Object, content.Err)
		}
		if len(items) == 0 {
			for _, key := range slices.Sorted(maps.Keys(content.Data)) {
				items = append(items, corev1.KeyToPath{Key: key, Path: key})
			}
		}
		for _, item := range items {
			item.Mode = cmp.Or(item.Mode, mode)
			if data, has := content.Data[item.Key]; has {
				files = append(files, File{Path: path.Clean(item.Path), Source: r.Object, Key: item.Key, Data: data, Mode: item.Mode})
			}
		}
	}
	return files, err
}

// MountedFiles returns the files that a container gets from objects, with absolute paths.
func (p *Pod) MountedFiles(c corev1.Container) (files []File, err error) {
	for _, m := range c.VolumeMounts {
		inVolume, failed := p.VolumeFiles(VolumeNamed(p.Spec, m.Name))
		if failed != nil {
			err = failed
		}
		for _, f := range inVolume {
			if rest, inside := Relative(f.Path, m.SubPath); inside {
				f.Path = path.Join(m.MountPath, rest)
				files = append(files, f)
			}
		}
	}
	return files, err
}

// ErrNoFile means that a file is known not to exist at the next start.
var ErrNoFile = errors.New("the file does not exist")

// FileAt returns the file at a path of Vault's container. With ErrNoFile it returns the object that lacks the file.
func (p *Pod) FileAt(name string) (File, error) { return p.FileIn(p.Vault(), name) }

// FileIn is like FileAt for any container.
func (p *Pod) FileIn(c corev1.Container, name string) (File, error) {
	mount, inVolume := MountOf(c, p.Absolute(c, name))
	if mount == nil || !Literal(name) || mount.SubPathExpr != "" {
		return File{}, fmt.Errorf("%s does not come from a Secret or ConfigMap", name)
	}
	volume := VolumeNamed(p.Spec, mount.Name)
	files, err := p.VolumeFiles(volume)
	inVolume = strings.TrimPrefix(inVolume, "..data/") // the kubelet's link to the current files
	for _, f := range slices.Backward(files) {
		if f.Path == inVolume {
			return f, nil
		}
	}
	sources := VolumeReferences(volume, p.Namespace)
	mayProvide := func(f File) bool { return p.Contents[Object{f.Source.Kind, p.Namespace, f.Source.Name}].MayHave(f.Key) }
	switch {
	case err != nil && (path.Ext(inVolume) == "" || inVolume == "." || slices.ContainsFunc(Providers(p.Spec, c, p.Absolute(c, name)), mayProvide)):
		return File{}, err
	case len(sources) == 0 || volume.Projected != nil && len(sources) < len(volume.Projected.Sources):
		return File{}, fmt.Errorf("%s is on volume %s and does not come from a Secret or ConfigMap", name, volume.Name)
	}
	return File{Source: sources[0].Object}, ErrNoFile
}

var changesDirectory = regexp.MustCompile(`(?:^|[\s;&(])cd\s+["']?([^\s"';&|)]+)`)

// Absolute resolves a path against the directory in which a container starts its program. The path stays relative if
// that is unknown.
func (p *Pod) Absolute(c corev1.Container, at string) string {
	if path.IsAbs(at) {
		return path.Clean(at)
	}
	dir := c.WorkingDir
	if dir == "" && OfficialImage.MatchString(c.Image) {
		dir = "/"
	}
	for _, cd := range changesDirectory.FindAllStringSubmatch(p.Script(c), -1) {
		if path.IsAbs(cd[1]) {
			dir = ""
		}
		dir = path.Join(dir, cd[1])
	}
	if at == "" || !Literal(at) || !path.IsAbs(dir) || strings.ContainsAny(dir, "$~`") {
		return at
	}
	return path.Join(dir, at)
}

// MountOf returns the mount that contains a path of a container, and the path relative to its volume. The mount is nil
// if the path is on no volume.
func MountOf(c corev1.Container, name string) (mount *corev1.VolumeMount, inVolume string) {
	for i, m := range c.VolumeMounts {
		if rest, inside := Relative(name, m.MountPath); inside && (mount == nil || len(path.Clean(m.MountPath)) > len(path.Clean(mount.MountPath))) {
			mount, inVolume = &c.VolumeMounts[i], path.Join(m.SubPath, rest)
		}
	}
	return mount, inVolume
}

// Relative returns the part of a path below a directory; "." for the directory itself.
func Relative(name, dir string) (rest string, inside bool) {
	name, dir = path.Clean(name), path.Clean(dir)
	switch {
	case name == dir:
		return ".", true
	case dir == ".":
		return name, true
	}
	return strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

// VolumeNamed returns a volume. One that comes from volumeClaimTemplates has only its name.
func VolumeNamed(spec corev1.PodSpec, name string) corev1.Volume {
	for _, v := range spec.Volumes {
		if v.Name == name {
			return v
		}
	}
	return corev1.Volume{Name: name}
}

// placeholder matches what start scripts and template engines replace, such as HOSTNAME in HashiCorp's chart.
var placeholder = regexp.MustCompile(`[$<{%@]|__|[A-Z][A-Z_]{3,}`)

// Literal reports whether Vault gets a value as it is written.
func Literal(value string) bool { return !placeholder.MatchString(value) }

// unlistedMount matches the directories that the runtime, the official images or an admission webhook mount.
var unlistedMount = regexp.MustCompile(`^/(dev|proc|(vault|openbao)/(logs|file|secrets))(/|$)`)

// ReadOnly returns why a container cannot write to a path, or "" if it may.
func (p *Pod) ReadOnly(c corev1.Container, name string) string {
	mount, _ := MountOf(c, name)
	if mount == nil {
		readOnly := cmp.Or(c.SecurityContext, &corev1.SecurityContext{}).ReadOnlyRootFilesystem
		if readOnly == nil || !*readOnly || !path.IsAbs(name) || !Literal(path.Dir(name)) || unlistedMount.MatchString(name) {
			return ""
		}
		return "on no volume, and readOnlyRootFilesystem is true"
	}
	v := VolumeNamed(p.Spec, mount.Name)
	if mount.ReadOnly || len(VolumeReferences(v, "")) > 0 || v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly {
		return "on volume " + mount.Name + ", which is read-only"
	}
	return ""
}
