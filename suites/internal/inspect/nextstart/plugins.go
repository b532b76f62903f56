package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// maxPlugins limits the external plugins that are read and hashed.
const maxPlugins = 30

var errTooManyPlugins = fmt.Errorf("only %d external plugins were checked", maxPlugins)

// Catalog has the external plugins that run as binaries in Vault's container.
type Catalog struct {
	plugins []plugin
	// err explains why there may be more.
	err error
}

type plugin struct {
	name, command, sha256 string
	// mounted is true if a secrets engine or an auth method uses the plugin. For a database plugin that is assumed.
	mounted bool
}

// Transient reports whether a request failed that a retry may fix.
func (c Catalog) Transient() bool {
	return errors.As(c.err, new(podspec.RequestError)) && !target.Denied(c.err)
}

// ReadCatalog reads the plugin catalog. It sends no request if no pod has or would get a plugin_directory.
func (s *Start) ReadCatalog(ctx context.Context, live *Running, read Reader) Catalog {
	var c Catalog
	current := live.current()
	next, _ := s.stanzas().Setting("plugin_directory")
	before, _ := current.config.Setting("plugin_directory")
	if current.err != nil || next == "" && before == "" && current.hasConfig() {
		return c
	}
	err := read(func(client *api.Client) (err error) {
		c.plugins, err = readPlugins(ctx, client)
		return err
	})
	c.err = err
	if err != nil && !errors.Is(err, errTooManyPlugins) {
		c.err = podspec.RequestError{Text: bounded.Sentence(err), Cause: err}
	}
	return c
}

func readPlugins(ctx context.Context, client *api.Client) ([]plugin, error) {
	list, err := client.Sys().ListPluginsWithContext(ctx, &api.ListPluginsInput{Type: api.PluginTypeUnknown})
	if err != nil {
		return nil, fmt.Errorf("reading sys/plugins/catalog: %w", err)
	}
	external := slices.DeleteFunc(list.Details, func(d api.PluginDetails) bool { return d.Builtin || d.OCIImage != "" })
	if len(external) == 0 {
		return nil, nil
	}
	secrets, err := client.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/mounts: %w", err)
	}
	auths, err := client.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/auth: %w", err)
	}
	var all []plugin
	for _, d := range external {
		if len(all) == maxPlugins {
			return all, fmt.Errorf("%w, of %d", errTooManyPlugins, len(external))
		}
		kind, err := api.ParsePluginType(d.Type)
		if err != nil {
			continue // Vault does not start a plugin without a type
		}
		entry, err := client.Sys().GetPluginWithContext(ctx, &api.GetPluginInput{Name: d.Name, Type: kind, Version: d.Version})
		if err != nil {
			return all, fmt.Errorf("reading plugin %s from the catalog: %w", d.Name, err)
		}
		p := plugin{name: d.Name, command: entry.Command, sha256: entry.SHA256, mounted: kind == api.PluginTypeDatabase}
		for _, mount := range map[api.PluginType]map[string]*api.MountOutput{api.PluginTypeSecrets: secrets, api.PluginTypeCredential: auths}[kind] {
			p.mounted = p.mounted || mount.Type == d.Name && cmp.Or(mount.RunningVersion, mount.PluginVersion) == d.Version
		}
		all = append(all, p)
	}
	return all, nil
}

// hashFiles prints a line for each argument: "missing", "denied", or the SHA-256 if sha256sum is available.
const hashFiles = `for f; do if [ ! -f "$f" ]; then echo missing; elif [ ! -x "$f" ]; then echo denied; else sha256sum <"$f" 2>/dev/null || echo; fi; done`

// pluginProblems returns, for each plugin, why a pod cannot run it from a directory; an empty string if it can.
func (r *running) pluginProblems(ctx context.Context, dir string, plugins []plugin) ([]string, error) {
	var files []string
	for _, p := range plugins {
		files = append(files, path.Join(dir, p.command))
	}
	out, err := r.shell(ctx, hashFiles, files...)
	lines := strings.Split(out, "\n")
	if err != nil || len(lines) != len(files)+1 {
		return nil, execFailed(r, err)
	}
	problems := make([]string, len(files))
	for i, file := range files {
		switch word, _, _ := strings.Cut(lines[i], " "); {
		case word == "missing":
			problems[i] = file + " does not exist"
		case word == "denied":
			problems[i] = file + " is not executable"
		case word != "" && plugins[i].sha256 != "" && !strings.EqualFold(word, plugins[i].sha256):
			problems[i] = file + " does not have the SHA-256 that the catalog requires"
		}
	}
	return problems, nil
}

// checkPluginDirectory verifies that a restarted pod would have the binaries of the external plugins.
func (s *Start) checkPluginDirectory(ctx context.Context, r *Report, next stanzas, current *running, c Catalog) {
	const what = "the plugin binaries"
	if c.err != nil {
		r.skip(Plugins, what, c.err)
	}
	if len(c.plugins) == 0 {
		return
	}
	problems := make([]string, len(c.plugins))
	dir, _ := next.Setting("plugin_directory")
	mount, _ := podspec.MountOf(s.Vault(), dir)
	admitted := podspec.Pod{Container: s.Container, Spec: current.pod.Spec} // with the containers that webhooks add
	ephemeral := mount != nil && podspec.VolumeNamed(s.Spec, mount.Name).EmptyDir != nil
	switch {
	case dir == "" && next.incomplete != nil:
		r.skip(Plugins, what, next.incomplete)
	case dir == "":
		problems = slices.Repeat([]string{"the configuration has no plugin_directory"}, len(problems))
	case !path.IsAbs(dir) || !podspec.Literal(dir):
		r.skip(Plugins, what, errors.New("plugin_directory is relative, or filled in at startup"))
	case ephemeral && !fills(s.Pod, *mount) && !(s.upToDate(current.pod) && fills(admitted, *mount)):
		problems = slices.Repeat([]string{fmt.Sprintf("%s is on emptyDir %s, which no container fills at startup", dir, mount.Name)}, len(problems))
	case !s.upToDate(current.pod):
		r.skip(Plugins, what, fmt.Errorf("pod %s was created from an older template", current.pod.Name))
	default:
		found, err := current.pluginProblems(ctx, dir, c.plugins)
		if err != nil {
			r.skip(Plugins, what, err)
			return
		}
		problems = found
	}
	for i, p := range c.plugins {
		if problems[i] != "" && p.mounted {
			r.fail("plugin-cannot-start/"+p.name, Plugins, "plugin "+p.name, "could not start in a restarted pod: %s", problems[i])
		} else if problems[i] != "" {
			r.Warn("plugin %s, which no mount uses, could not start in a restarted pod: %s", p.name, problems[i])
		}
	}
}

// fills reports whether anything in the pod may write to a volume of Vault's container at startup.
func fills(s podspec.Pod, mount corev1.VolumeMount) bool {
	vault := s.Vault()
	return strings.Contains(s.Script(vault), path.Clean(mount.MountPath)) || vault.Lifecycle != nil && vault.Lifecycle.PostStart != nil ||
		slices.ContainsFunc(slices.Concat(s.Spec.InitContainers, s.Spec.Containers), func(c corev1.Container) bool {
			return c.Name != s.Container && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == mount.Name })
		})
}
