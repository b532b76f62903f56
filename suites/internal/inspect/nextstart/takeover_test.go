package nextstart

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
)

// withDisks gives each pod a directory in place of /vault, with a plugin and a directory for audit files.
func (d *deployment) withDisks() (roots []string, catalog Catalog) {
	const binary = "#!/bin/sh\n"
	for i := range d.live.pods {
		root := d.t.TempDir()
		must(d.t, os.Mkdir(root+"/plugins", 0o700))
		must(d.t, os.Mkdir(root+"/audit", 0o700))
		must(d.t, os.WriteFile(root+"/plugins/custom", []byte(binary), 0o700))
		roots = append(roots, root)
		d.live.pods[i].shell = func(ctx context.Context, script string, args ...string) (string, error) {
			var local []string
			for _, arg := range args {
				local = append(local, strings.Replace(arg, "/vault", root, 1))
			}
			out, err := localShell(ctx, script, local...)
			return strings.ReplaceAll(out, root, "/vault"), err
		}
	}
	return roots, Catalog{plugins: []plugin{{name: "custom", command: "custom", sha256: fmt.Sprintf("%x", sha256.Sum256([]byte(binary))), mounted: true}}}
}

func (d *deployment) withPluginDirectory() {
	d.replace("disable_mlock", "plugin_directory = \"/vault/plugins\"\ndisable_mlock")
	d.start()
}

func TestCheckTakeover(t *testing.T) {
	var (
		roots   []string
		devices map[string]*api.Audit
	)
	blockAudit := func(d *deployment) {
		must(d.t, os.Remove(roots[1]+"/audit"))
		must(d.t, os.WriteFile(roots[1]+"/audit", nil, 0o600)) // permissions would not stop root
	}
	withoutDirectory := func(uid, mode string) func(*deployment) {
		return func(d *deployment) {
			must(d.t, os.Remove(roots[1]+"/audit"))
			devices["file/"].Options["mode"] = mode
			shell := d.live.pods[1].shell
			d.live.pods[1].shell = func(ctx context.Context, script string, args ...string) (string, error) {
				return shell(ctx, "id() { echo "+uid+"; }\n"+script, args...)
			}
		}
	}
	for name, c := range (cases{
		"sound":                         {func(*deployment) {}, nil},
		"no audit directory":            {withoutDirectory("100", ""), []string{"fail cannot open /vault/audit/audit.log, because /vault/audit does not exist"}},
		"root creates the directory":    {withoutDirectory("0", ""), nil},
		"a mode that suits a directory": {withoutDirectory("100", "0750"), nil},
		"the only audit device":         {blockAudit, []string{"fail pod vault-1: could not become active, because Vault requires one working audit device: audit device file/ cannot open /vault/audit/audit.log, because /vault/audit is"}},
		"one of two audit devices": {func(d *deployment) {
			blockAudit(d)
			devices["out/"] = &api.Audit{Type: "file", Options: map[string]string{"file_path": "stdout"}}
		}, []string{"fail would lose audit records"}},
		"a missing plugin": {func(d *deployment) { must(d.t, os.Remove(roots[2]+"/plugins/custom")) }, []string{"fail pod vault-2: could not start plugin custom"}},
		"another binary":   {func(d *deployment) { must(d.t, os.WriteFile(roots[2]+"/plugins/custom", nil, 0o700)) }, []string{"fail SHA-256"}},
		"no exec":          {func(d *deployment) { d.files, d.live.pods[1].shell = nil, d.current.shell }, []string{"gap the audit files", "gap the plugin binaries"}},
		"an older standby": {func(d *deployment) { d.live.pods[1].status.Version = "1.20.0" }, []string{"fail (version)"}},
		"a newer standby":  {func(d *deployment) { d.live.pods[1].status.Version = "2.0.1" }, []string{"warn upgrades Vault"}},
		"another seal":     {func(d *deployment) { d.live.pods[1].status.Type = "awskms" }, []string{`fail seal "awskms"`}},
		"a sealed standby": {func(d *deployment) { d.live.pods[1].status.Sealed = true }, []string{"warn is sealed"}},
		"other settings":   {func(d *deployment) { d.live.pods[1].config.Files[0].Attributes["ui"] = "true" }, []string{`warn a failover to pod vault-1 changes settings: ui from unset to "true"`}},
		"a non-voter":      {func(d *deployment) { d.live.traits.Servers[2].Voter = false }, []string{"fail pod vault-2: is not a Raft voter"}},
		"a new non-voter": {func(d *deployment) {
			d.live.traits.Servers[2].Voter, d.now = false, d.live.pods[2].started()
		}, []string{"warn until it is promoted"}},
		"only manifests": {(*deployment).manifestsOnly, []string{"gap the standbys"}},
	}) {
		t.Run(name, func(t *testing.T) {
			d := newDeployment(t)
			d.withPluginDirectory()
			var catalog Catalog
			roots, catalog = d.withDisks()
			devices = map[string]*api.Audit{"file/": {Type: "file", Options: map[string]string{"file_path": "/vault/audit/audit.log"}}}
			c.edit(d)
			var r Report
			d.checkStandbys(t.Context(), &r, d.live, devices, catalog, d.now)
			expectReport(t, r, c.want...)
		})
	}
}

func TestCheckPluginDirectory(t *testing.T) {
	var (
		roots   []string
		catalog Catalog
	)
	remove := func(d *deployment) { must(d.t, os.Remove(filepath.Join(roots[0], "plugins/custom"))) }
	onEmptyDir := func(d *deployment) {
		d.Spec.Volumes = append(d.Spec.Volumes, corev1.Volume{Name: "plugins", EmptyDir: &corev1.EmptyDirVolumeSource{}})
		d.Spec.Containers[0].VolumeMounts = append(d.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: "plugins", MountPath: "/vault/plugins"})
	}
	for name, c := range (cases{
		"sound":            {func(*deployment) {}, nil},
		"a deleted binary": {remove, []string{"fail plugin custom: could not start in a restarted pod: /vault/plugins/custom does not exist"}},
		"an unused plugin": {func(d *deployment) { remove(d); catalog.plugins[0].mounted = false }, []string{"warn which no mount uses"}},
		"no directory":     {func(d *deployment) { d.replace("plugin_directory", "unknown") }, []string{"fail has no plugin_directory"}},
		"copied manually":  {onEmptyDir, []string{"fail no container fills"}},
		"copied by an init container": {func(d *deployment) {
			onEmptyDir(d)
			d.Spec.InitContainers = []corev1.Container{{Name: "download", VolumeMounts: []corev1.VolumeMount{{Name: "plugins", MountPath: "/out"}}}}
		}, nil},
	}) {
		t.Run(name, func(t *testing.T) {
			d := newDeployment(t)
			d.withPluginDirectory()
			roots, catalog = d.withDisks()
			c.edit(d)
			expectReport(t, d.CheckFiles(t.Context(), d.cluster, d.live, catalog, d.now), c.want...)
		})
	}
}
