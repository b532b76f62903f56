package nextstart

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

var (
	configFlag = regexp.MustCompile(`\s--?config[= ]\s*["']?([^\s"';&|]+)`)
	appendsTo  = regexp.MustCompile(`>>\s*["']?([^\s"';&|]+)`)
	// copiedAtStart matches a copy directly before the start of Vault, which therefore loads it unchanged.
	copiedAtStart = regexp.MustCompile(`(?m)^\s*cp (/[\w./-]+) (/[\w./-]+)(?: \|\| exit 1)?\n\s*exec \S*vault server\b`)
	// viaEntrypoint matches the commands to which the official entrypoint adds its configuration directory.
	viaEntrypoint = regexp.MustCompile(`^\s*(server\s|$)|entrypoint\.sh\s+server\s`)
	// literalServer matches a start of Vault without variables, so that all of its flags are visible.
	literalServer = regexp.MustCompile(`(?m)\b(vault|bao) +server\b[^$` + "`" + `\\\n]*$`)
	// writesStanza matches a script that contains, or sets by variable, a storage or a seal.
	writesStanza = regexp.MustCompile(`\b(storage|ha_storage|backend|seal)(\s+\\?"\w+\\?"\s*\{|\\?"\s*:)|_SEAL_TYPE=`)

	entrypointDirs = []string{"/vault/config", "/openbao/config"}
)

// Config is the configuration that the next start would load.
type Config struct {
	// Paths are the files and the directories that Vault loads.
	Paths []string
	// Files are the configuration files, or the templates that they are generated from, in the order of their flags.
	Files []File
	// Scripted are the files whose text is in a script. That script may change them further, so Incomplete is set.
	Scripted []File
	// Generated is true if a script or an init container processes some of them.
	Generated bool
	// Incomplete explains why Files may lack settings; nil if it is complete.
	Incomplete error

	ownEntrypoint bool
}

// IsConfig reports whether a file looks like the configuration of a Vault server, whatever its name.
func (f File) IsConfig() bool {
	return vaulthcl.IsServerConfig(string(f.Data)) && !strings.HasPrefix(string(f.Data), "#!")
}

// script returns the command of a container, followed by the mounted scripts that it names.
func (s *Start) script(c corev1.Container) string {
	command := strings.Join(slices.Concat(c.Command, c.Args), " ") + "\n"
	script := command
	files, _ := s.mountedFiles(c)
	for _, f := range files {
		if strings.Contains(command, f.Path) && f.isScript() {
			script += string(f.Data) + "\n"
		}
	}
	return script
}

// postStart is like script for the container's postStart hook.
func (s *Start) postStart(c corev1.Container) string {
	if c.Lifecycle == nil || c.Lifecycle.PostStart == nil || c.Lifecycle.PostStart.Exec == nil {
		return ""
	}
	c.Command, c.Args = c.Lifecycle.PostStart.Exec.Command, nil
	return s.script(c)
}

// ScriptsStorageOrSeal reports whether the command of a container configures a storage or a seal by itself.
func (s *Start) ScriptsStorageOrSeal(c corev1.Container) bool {
	return writesStanza.MatchString(s.script(c))
}

// configPaths returns the files and directories that a start command passes to Vault. For an unchanged copy of a
// file, it returns the original.
func configPaths(script string) (named, implied []string) {
	originals := map[string]string{}
	for _, match := range copiedAtStart.FindAllStringSubmatch(script, -1) {
		originals[match[2]] = match[1]
	}
	for _, match := range configFlag.FindAllStringSubmatch(" "+script, -1) {
		named = append(named, path.Clean(cmp.Or(originals[match[1]], match[1])))
	}
	if viaEntrypoint.MatchString(script) {
		implied = entrypointDirs
	}
	return named, implied
}

// Generators returns the init containers that generate Vault's configuration: they mount a template of it, and share a
// writable volume with Vault's container.
func (s *Start) Generators() []corev1.Container {
	var all []corev1.Container
	for _, c := range s.Spec.InitContainers {
		shares := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return volumeNamed(s.Spec, m.Name).EmptyDir != nil &&
				slices.ContainsFunc(s.Vault().VolumeMounts, func(own corev1.VolumeMount) bool { return own.Name == m.Name })
		})
		if templates, _ := s.templatesOf(c); shares && c.RestartPolicy == nil && len(templates) > 0 && !s.loadsOnlyMountedFiles() {
			all = append(all, c)
		}
	}
	return all
}

// loadsOnlyMountedFiles reports whether Vault loads nothing that an init container could have written.
func (s *Start) loadsOnlyMountedFiles() bool {
	script := s.script(s.Vault())
	named, implied := configPaths(script)
	return len(named)+len(implied) > 0 && !slices.ContainsFunc(s.Vault().VolumeMounts, func(m corev1.VolumeMount) bool {
		dir := path.Clean(m.MountPath)
		return volumeNamed(s.Spec, m.Name).EmptyDir != nil && (strings.Contains(script, dir) || slices.Contains(implied, dir))
	})
}

// templatesOf returns the configuration files that a container mounts: those that its command names, or else all.
func (s *Start) templatesOf(c corev1.Container) ([]File, error) {
	files, err := s.mountedFiles(c)
	files = slices.DeleteFunc(files, func(f File) bool { return !f.IsConfig() })
	script := s.script(c)
	if named := slices.DeleteFunc(slices.Clone(files), func(f File) bool { return !strings.Contains(script, f.Path) }); len(named) > 0 {
		return named, err
	}
	return files, err
}

// Config follows Vault's command to the files that it loads. Other mounted files, such as an older configuration in the
// same ConfigMap, are not part of the result.
func (s *Start) Config() Config {
	var c Config
	vault := s.Vault()
	mounted, _ := s.mountedFiles(vault)
	named, implied := configPaths(s.script(vault))
	for i, at := range named {
		named[i] = s.absolute(at)
	}
	// The official entrypoint would load such a file twice, so a custom image that is started like this has another one.
	if len(vault.Command) == 0 && !officialImage.MatchString(vault.Image+":") &&
		slices.ContainsFunc(named, func(at string) bool {
			_, err := s.open(at)
			return slices.Contains(implied, at) || err == nil && slices.Contains(implied, path.Dir(at))
		}) {
		implied, c.ownEntrypoint = nil, true
	}
	var generated []string
	var localOrder, generatedOrder int
	c.Paths = slices.Concat(implied, named)
	for order, at := range c.Paths {
		if order < len(implied) {
			order = 0 // an image has only one of these directories
		}
		if slices.Contains(entrypointDirs, strings.TrimSuffix(at, "/local.json")) { // where the entrypoint writes VAULT_LOCAL_CONFIG
			localOrder = order
		}
		before := len(c.Files)
		for _, f := range mounted {
			if f.Path == at || path.Dir(f.Path) == at && slices.Contains([]string{".hcl", ".json"}, path.Ext(f.Path)) {
				f.order = order
				c.Files = append(c.Files, f)
			}
		}
		mount, _ := MountOf(vault, at)
		switch _, err := s.open(at); {
		case errors.Is(err, errUnreadable):
			c.Incomplete = err
		case err == nil, errors.Is(err, errNoFile):
		case mount != nil && volumeNamed(s.Spec, mount.Name).EmptyDir == nil:
			c.Incomplete = fmt.Errorf("Vault loads configuration from volume %s, which is not a Secret or ConfigMap", mount.Name)
		case mount != nil || len(c.Files) == before && slices.Contains(named, at):
			generated, generatedOrder = append(generated, at), order
		}
	}
	if v := s.variable("VAULT_LOCAL_CONFIG", "BAO_LOCAL_CONFIG"); v.Err != nil {
		c.Incomplete = v.Err
	} else if v.Value != "" {
		c.Files = append(c.Files, File{Key: v.Name, Data: []byte(v.Value), order: localOrder, secret: v.Source.Kind == Secret})
		generated = slices.DeleteFunc(generated, func(at string) bool { return slices.Contains(entrypointDirs, at) && len(s.Generators()) == 0 })
	}
	loadsNothing := len(named)+len(implied) == 0 && literalServer.MatchString(s.script(vault))
	if len(generated) > 0 || len(c.Files) == 0 && len(named) == 0 && !loadsNothing {
		first := len(c.Files)
		s.addTemplates(&c, generated)
		for i := first; i < len(c.Files); i++ {
			c.Files[i].order = generatedOrder
		}
	}
	if c.Scripted = s.scriptedFiles(c.Paths); len(c.Scripted) > 0 {
		c.Generated, c.Incomplete = true, fmt.Errorf("the command of container %s writes %s at startup", c.Scripted[0].writer, c.Scripted[0].Path)
	}
	slices.SortStableFunc(c.Files, func(a, b File) int { return cmp.Compare(a.order, b.order) })
	switch {
	case c.Incomplete != nil, len(c.Files) > 0:
	case loadsNothing:
		c.Incomplete = errors.New("Vault's command has no -config flag, so Vault loads no configuration")
	default:
		c.Incomplete = errors.New("cannot find Vault's configuration in a Secret, a ConfigMap or VAULT_LOCAL_CONFIG")
	}
	return c
}

// addTemplates adds the files that the configuration is copied or generated from at startup.
func (s *Start) addTemplates(c *Config, generated []string) {
	containers := s.Generators()
	c.Generated = true
	if len(containers) == 0 {
		containers = []corev1.Container{s.Vault()}
		own, _ := s.templatesOf(s.Vault())
		if writer, found := s.writerOf(generated); found && len(own) == 0 && s.hiddenInput(s.Vault(), generated) == nil {
			_, err := s.mountedFiles(writer) // its template may be in an object that could not be read
			c.Incomplete = cmp.Or(err, fmt.Errorf("init container %s writes %s at startup", writer.Name, strings.Join(generated, " and ")))
			return
		}
	}
	added := 0
	for _, container := range containers {
		templates, err := s.templatesOf(container)
		templates = slices.DeleteFunc(templates, func(f File) bool {
			return slices.ContainsFunc(c.Files, func(have File) bool { return have.Name() == f.Name() })
		})
		switch {
		case s.ScriptsStorageOrSeal(container):
			c.Incomplete = fmt.Errorf("the command of container %s configures the storage or the seal", container.Name)
		case len(templates) > 1 && !strings.Contains(s.script(container), templates[0].Path):
			c.Incomplete = fmt.Errorf("cannot determine which of its configuration files container %s uses", container.Name)
		case len(templates) == 0 && err != nil:
			c.Incomplete = err
		default:
			c.Files, added = append(c.Files, templates...), added+len(templates)
			c.Incomplete = cmp.Or(c.Incomplete, s.hiddenInput(container, generated))
		}
	}
	if c.Incomplete == nil && added < len(generated) {
		c.Incomplete = fmt.Errorf("cannot determine what %s is generated from", strings.Join(generated, " and "))
	}
}

// hiddenInput returns an error if the command of a container may add settings from a source that is not visible here.
func (s *Start) hiddenInput(c corev1.Container, generated []string) error {
	script := s.script(c)
	for _, m := range c.VolumeMounts {
		if !strings.Contains(script, path.Clean(m.MountPath)) {
			continue
		}
		volume := volumeNamed(s.Spec, m.Name)
		if _, err := s.VolumeFiles(volume); err != nil {
			return err
		}
		if volume.CSI != nil || volume.HostPath != nil {
			return fmt.Errorf("the command of container %s uses volume %s, which is not a Secret or ConfigMap", c.Name, m.Name)
		}
	}
	for _, appended := range appendsTo.FindAllStringSubmatch(script, -1) {
		if slices.Contains(generated, appended[1]) || slices.Contains([]string{".hcl", ".json"}, path.Ext(appended[1])) {
			return fmt.Errorf("the command of container %s appends to %s", c.Name, appended[1])
		}
	}
	return nil
}

// checkConfigFiles reports files that Vault's command loads and that their Secret or ConfigMap lacks.
func (s *Start) checkConfigFiles(r *Report) {
	vault := s.Vault()
	command := strings.Join(slices.Concat(vault.Command, vault.Args), " ")
	named, _ := configPaths(command)
	if strings.Contains(command, "[ ") || strings.Contains(command, "test -") { // it may load a file only if that exists
		return
	}
	for _, at := range named {
		if f, err := s.open(at); errors.Is(err, errNoFile) && (path.Ext(at) == ".hcl" || path.Ext(at) == ".json") {
			r.failMissingFile(ConfigFiles, f.Source, at, "Vault's --config flag")
		}
	}
}
