package podspec

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var (
	appendsTo = regexp.MustCompile(`>>\s*["']?([^\s"';&|]+)`)
	// literalServer matches a start of Vault without variables, so that all of its flags are visible.
	literalServer = regexp.MustCompile(`(?m)\b(vault|bao) +server\b[^$` + "`" + `\\\n]*$`)
	branches      = regexp.MustCompile(`\b(then|esac)\b`)
	// writesStanza matches a script that contains, or sets by variable, a storage or a seal.
	writesStanza = regexp.MustCompile(`\b(storage|ha_storage|backend|seal)(\s+\\?"\w+\\?"\s*\{|\\?"\s*:)|_SEAL_TYPE=`)

	// OfficialImage matches the images, also in a mirror, that set no working directory and none of Vault's variables.
	OfficialImage = regexp.MustCompile(`(^|/)(vault|vault-enterprise|openbao)[:@]`)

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
	// Candidates are other mounted files that Vault may load, where the commands do not show what it loads.
	Candidates []File
	// Varies is true if a script chooses among Files of the same Order.
	Varies bool
	// Generated is true if a script or an init container processes some of them.
	Generated bool
	// Incomplete explains why Files may lack settings; nil if it is complete.
	Incomplete error
	// OwnEntrypoint is true if the image cannot have the official entrypoint.
	OwnEntrypoint bool
}

// Parse merges the files. With an error, the result may lack settings.
func (c Config) Parse() (all vaulthcl.Config, incomplete error) {
	incomplete = c.Incomplete
	for _, f := range slices.Concat(c.Files, c.Scripted) {
		if root, err := vaulthcl.Parse(vaulthcl.File{Name: f.Name(), Path: f.Path, Order: f.Order}, string(f.Data)); err == nil {
			all.Add(root)
		} else if f.Writer == "" {
			incomplete = fmt.Errorf("%s is not valid HCL or JSON", f.Name())
		}
	}
	return all, incomplete
}

// IsConfig reports whether a file looks like the configuration of a Vault server, whatever its name.
func (f File) IsConfig() bool {
	return vaulthcl.IsServerConfig(string(f.Data)) && !strings.HasPrefix(string(f.Data), "#!")
}

// Script returns the command of a container and those of other triggers, followed by the mounted scripts that they name.
func (p *Pod) Script(c corev1.Container, others ...Trigger) string {
	var command string
	for _, trigger := range append([]Trigger{Main}, others...) {
		command += strings.Join(trigger.Command(c), " ") + "\n"
	}
	script := command
	files, _ := p.MountedFiles(c)
	for _, f := range files {
		if strings.Contains(command, f.Path) && f.IsScript() {
			script += string(f.Data) + "\n"
		}
	}
	return script
}

// ScriptsStorageOrSeal reports whether the command of a container configures a storage or a seal by itself.
func (p *Pod) ScriptsStorageOrSeal(c corev1.Container) bool {
	return writesStanza.MatchString(p.Script(c))
}

// Generators returns the init containers that generate Vault's configuration: they mount a template of it, and share a
// writable volume with Vault's container.
func (p *Pod) Generators() []corev1.Container {
	var all []corev1.Container
	for _, c := range p.Spec.InitContainers {
		shares := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return VolumeNamed(p.Spec, m.Name).EmptyDir != nil &&
				slices.ContainsFunc(p.Vault().VolumeMounts, func(own corev1.VolumeMount) bool { return own.Name == m.Name })
		})
		if templates, _ := p.templatesOf(c); shares && c.RestartPolicy == nil && len(templates) > 0 && !p.loadsOnlyMountedFiles() {
			all = append(all, c)
		}
	}
	return all
}

// loadsOnlyMountedFiles reports whether Vault loads nothing that an init container could have written.
func (p *Pod) loadsOnlyMountedFiles() bool {
	script := p.Script(p.Vault())
	named, implied, _ := ConfigPaths(script)
	return len(named)+len(implied) > 0 && !slices.ContainsFunc(p.Vault().VolumeMounts, func(m corev1.VolumeMount) bool {
		dir := path.Clean(m.MountPath)
		return VolumeNamed(p.Spec, m.Name).EmptyDir != nil && (strings.Contains(script, dir) || slices.Contains(implied, dir))
	})
}

// templatesOf returns the configuration files that a container mounts: those that its command names, or else all.
func (p *Pod) templatesOf(c corev1.Container) ([]File, error) {
	files, err := p.MountedFiles(c)
	files = slices.DeleteFunc(files, func(f File) bool { return !f.IsConfig() })
	script := p.Script(c)
	if named := slices.DeleteFunc(slices.Clone(files), func(f File) bool { return !strings.Contains(script, f.Path) }); len(named) > 0 {
		return named, err
	}
	return files, err
}

// Config follows Vault's command to the files that it loads. Other mounted files, such as an older configuration in the
// same ConfigMap, are not part of the result.
func (p *Pod) Config() Config {
	vault := p.Vault()
	mounted, _ := p.MountedFiles(vault)
	named, implied, varies := ConfigPaths(p.Script(vault))
	c := Config{Varies: varies}
	for i, at := range named {
		named[i] = p.Absolute(vault, p.Expand(vault, at))
	}
	// The official entrypoint would load such a file twice, so a custom image that is started like this has another one.
	if len(vault.Command) == 0 && !OfficialImage.MatchString(vault.Image+":") &&
		slices.ContainsFunc(named, func(at string) bool {
			_, err := p.FileAt(at)
			return slices.Contains(implied, at) || err == nil && slices.Contains(implied, path.Dir(at))
		}) {
		implied, c.OwnEntrypoint = nil, true
	}
	var generated []string
	var localOrder, generatedOrder int
	c.Paths = slices.Concat(implied, named)
	for order, at := range c.Paths {
		if order < len(implied) || varies {
			order = 0 // an image has only one of these directories, and no alternative overrides another
		}
		if slices.Contains(entrypointDirs, strings.TrimSuffix(at, "/local.json")) { // where the entrypoint writes VAULT_LOCAL_CONFIG
			localOrder = order
		}
		before := len(c.Files)
		for _, f := range mounted {
			if f.Path == at || path.Dir(f.Path) == at && HasConfigExtension(f.Path) {
				f.Order = order
				c.Files = append(c.Files, f)
			}
		}
		mount, _ := MountOf(vault, at)
		switch _, err := p.FileAt(at); {
		case errors.Is(err, errUnreadable):
			c.Incomplete = err
		case err == nil, errors.Is(err, ErrNoFile):
		case mount != nil && VolumeNamed(p.Spec, mount.Name).EmptyDir == nil && Literal(at):
			c.Incomplete = fmt.Errorf("Vault loads configuration from volume %s, which is not a Secret or ConfigMap", mount.Name)
		case mount != nil || len(c.Files) == before && slices.Contains(named, at):
			generated, generatedOrder = append(generated, at), order
		}
	}
	switch v := p.Variable("VAULT_LOCAL_CONFIG", "BAO_LOCAL_CONFIG"); {
	case len(vault.Command) > 0 && isVault(vault.Command[0]) && len(c.Files) > 0: // only the entrypoint reads the variable
	case v.Err != nil:
		c.Incomplete = v.Err
	case v.Value != "":
		c.Files = append(c.Files, File{Key: v.Name, Data: []byte(v.Value), Order: localOrder, secret: v.Source.Kind == Secret})
		generated = slices.DeleteFunc(generated, func(at string) bool { return slices.Contains(entrypointDirs, at) && len(p.Generators()) == 0 })
	}
	loadsNothing := len(named)+len(implied) == 0 && literalServer.MatchString(p.Script(vault))
	if len(generated) > 0 || len(c.Files) == 0 && len(named) == 0 && !loadsNothing {
		first := len(c.Files)
		p.addTemplates(&c, generated)
		for i := first; i < len(c.Files); i++ {
			c.Files[i].Order = generatedOrder
		}
		if len(c.Files)-first < max(len(generated), 1) || strings.Contains(strings.Join(generated, ""), "$") {
			p.addCandidates(&c, p.StartContainers()...)
		}
	}
	c.Scripted = p.scriptedFiles(c.Paths)
	if len(c.Scripted) > 0 {
		c.Generated, c.Incomplete = true, fmt.Errorf("the command of container %s writes %s at startup", c.Scripted[0].Writer, c.Scripted[0].Path)
		p.addCandidates(&c, p.StartContainers()...)
	}
	slices.SortStableFunc(c.Files, func(a, b File) int { return cmp.Compare(a.Order, b.Order) })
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
func (p *Pod) addTemplates(c *Config, generated []string) {
	containers := p.Generators()
	c.Generated = true
	if len(containers) == 0 {
		containers = []corev1.Container{p.Vault()}
		own, _ := p.templatesOf(p.Vault())
		if writer, found := p.writerOf(generated); found && len(own) == 0 && p.hiddenInput(p.Vault(), generated) == nil {
			_, err := p.MountedFiles(writer) // its template may be in an object that could not be read
			c.Incomplete = cmp.Or(err, fmt.Errorf("init container %s writes %s at startup", writer.Name, strings.Join(generated, " and ")))
			return
		}
	}
	added := 0
	for _, container := range containers {
		templates, err := p.templatesOf(container)
		templates = slices.DeleteFunc(templates, c.has)
		switch {
		case p.ScriptsStorageOrSeal(container):
			c.Incomplete = fmt.Errorf("the command of container %s configures the storage or the seal", container.Name)
		case len(templates) > 1 && !strings.Contains(p.Script(container), templates[0].Path):
			c.Incomplete = fmt.Errorf("cannot determine which of its configuration files container %s uses", container.Name)
		case len(templates) == 0 && err != nil:
			c.Incomplete = err
		default:
			c.Files, added = append(c.Files, templates...), added+len(templates)
			c.Incomplete = cmp.Or(c.Incomplete, p.hiddenInput(container, generated))
			c.Varies = c.Varies || len(templates) > 1 && branches.MatchString(p.Script(container))
		}
		if len(templates) > 0 && !strings.Contains(p.Script(container), templates[0].Path) {
			p.addCandidates(c, container)
		}
	}
	if c.Incomplete == nil && added < len(generated) {
		c.Incomplete = fmt.Errorf("cannot determine what %s is generated from", strings.Join(generated, " and "))
	}
}

// addCandidates adds the files of the containers that may be configuration, or a script that contains it.
func (p *Pod) addCandidates(c *Config, containers ...corev1.Container) {
	for _, container := range containers {
		files, _ := p.MountedFiles(container)
		for _, f := range files {
			if !c.has(f) && (vaulthcl.IsServerConfig(string(f.Data)) || HasConfigExtension(f.Key) && !f.InSecret()) {
				c.Candidates = append(c.Candidates, f)
			}
		}
	}
}

func (c *Config) has(f File) bool {
	return slices.ContainsFunc(slices.Concat(c.Files, c.Candidates), func(other File) bool { return other.Name() == f.Name() })
}

// hiddenInput returns an error if the command of a container may add settings from a source that is not visible here.
func (p *Pod) hiddenInput(c corev1.Container, generated []string) error {
	script := p.Script(c)
	for _, m := range c.VolumeMounts {
		if !strings.Contains(script, path.Clean(m.MountPath)) {
			continue
		}
		volume := VolumeNamed(p.Spec, m.Name)
		if _, err := p.VolumeFiles(volume); err != nil {
			return err
		}
		if volume.CSI != nil || volume.HostPath != nil {
			return fmt.Errorf("the command of container %s uses volume %s, which is not a Secret or ConfigMap", c.Name, m.Name)
		}
	}
	for _, appended := range appendsTo.FindAllStringSubmatch(script, -1) {
		if slices.Contains(generated, appended[1]) || HasConfigExtension(appended[1]) {
			return fmt.Errorf("the command of container %s appends to %s", c.Name, appended[1])
		}
	}
	return nil
}

var (
	configFlag = regexp.MustCompile(`[\s"']--?config[= ]\s*["']?([^\s"';&|]+)`)
	// copiedAtStart matches a copy directly before the start of Vault, which therefore loads it unchanged.
	copiedAtStart = regexp.MustCompile(`(?m)^\s*cp (/[\w./-]+) (/[\w./-]+)(?: \|\| exit 1)?\n\s*exec \S*vault server\b`)
	// viaEntrypoint matches the commands to which the official entrypoint adds its configuration directory.
	viaEntrypoint = regexp.MustCompile(`^\s*(server\s|$)|entrypoint\.sh\s+server\s`)
	comment       = regexp.MustCompile(`(?m)(^|\s)#(\s.*|\w.*)`)
	// otherProgram matches a command whose -config flag does not configure the server.
	otherProgram = regexp.MustCompile(`\b(vault|bao) +(operator|agent|proxy)\b|(^|\s)(echo|printf|log\w*)\s`)
)

// ConfigPaths returns the files and directories that a start command passes to Vault, and those that the entrypoint
// adds. For an unchanged copy of a file, it returns the original. varies is true if the script has several commands
// with different flags, so that Vault may load only some of the paths.
func ConfigPaths(script string) (named, implied []string, varies bool) {
	originals := map[string]string{}
	for _, match := range copiedAtStart.FindAllStringSubmatch(script, -1) {
		originals[match[2]] = match[1]
	}
	code := comment.ReplaceAllString(strings.ReplaceAll(script, "\\\n", " "), "$1")
	for command := range strings.FieldsFuncSeq(code, func(r rune) bool { return strings.ContainsRune(";&|\n", r) }) {
		var paths []string
		for _, match := range configFlag.FindAllStringSubmatch(" "+command, -1) {
			paths = append(paths, path.Clean(cmp.Or(originals[match[1]], match[1])))
		}
		if len(paths) == 0 || otherProgram.MatchString(command) {
			continue
		}
		varies = varies || len(named) > 0 && !slices.Equal(named, paths)
		named = append(named, slices.DeleteFunc(paths, func(at string) bool { return slices.Contains(named, at) })...)
	}
	if viaEntrypoint.MatchString(script) {
		implied = entrypointDirs
	}
	return named, implied, varies
}

// HasConfigExtension reports whether Vault loads a file with this name from a -config directory.
func HasConfigExtension(name string) bool {
	return path.Ext(name) == ".hcl" || path.Ext(name) == ".json"
}
