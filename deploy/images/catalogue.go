package images

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// catalogue is everything that can be built, by name.
type catalogue struct {
	base, certificates, busybox, nettools      *component
	kubernetes, containerd, cni, etcd, coredns *component
	pause, localPath, traefik                  *component
	chaosController, chaosDaemon, chaosPause   *component
	nsexec                                     *component
	bootstrap, supervisor                      *component
	secretManager, prober, networkBin          *component
	// release is the version of the programs in kubernetes.
	release kubernetesRelease
	loader  *component
}

const nested = "deploy/images/"

// The import paths below which other modules have their programs.
const (
	chaosCommands      = "github.com/chaos-mesh/chaos-mesh/cmd/"
	containerdCommands = "github.com/containerd/containerd/v2/cmd/"
	cniPlugins         = "github.com/containernetworking/plugins/plugins/"
)

// newCatalogue lists what can be built. The compile time of each program assumes that the programs before it have
// already compiled their shared libraries.
func newCatalogue(root string) catalogue {
	c := catalogue{
		base: base(), release: compiledKubernetes,
		kubernetes: goBinary{
			name: "kubernetes", usual: 440 * time.Second, version: KubernetesVersion, module: "cluster", packages: []string{"./kubernetes"},
			ldflags: "-X k8s.io/component-base/version.gitVersion=" + KubernetesVersion, install: bin("kubernetes"),
			optimized: true,
		}.component(root),
		containerd: goBinary{
			name: "containerd", usual: 100 * time.Second, version: ContainerdVersion, module: "containerd", packages: []string{
				containerdCommands + "containerd", containerdCommands + "containerd-shim-runc-v2", containerdCommands + "ctr",
			},
			// A node needs none of these parts. The WebAssembly runtime alone is a seventh of the code to compile.
			tags:    "no_btrfs,no_zfs,no_devmapper,no_aufs,no_rdt,no_tracing,nri_no_wasm",
			install: bin("containerd", "containerd-shim-runc-v2", "ctr"), keep: true,
		}.component(root),
		cni: goBinary{
			name: "cni", version: CNIVersion, module: "cluster", packages: []string{
				cniPlugins + "ipam/host-local", cniPlugins + "main/loopback", cniPlugins + "main/ptp", cniPlugins + "meta/portmap",
			},
			install: map[string]string{
				"host-local": "/opt/cni/bin/host-local", "loopback": "/opt/cni/bin/loopback",
				"portmap": "/opt/cni/bin/portmap", "ptp": "/opt/cni/bin/ptp",
			},
		}.component(root),
		etcd: goBinary{name: "etcd", usual: 15 * time.Second, version: EtcdTag, module: "cluster", packages: []string{"./etcd"}, install: bin("etcd")}.component(root),
		coredns: goBinary{
			name: "coredns", usual: 17 * time.Second, version: CoreDNSVersion, module: "cluster", packages: []string{"./coredns"}, install: map[string]string{"coredns": "/coredns"},
		}.component(root),
		localPath: goBinary{
			name: "local-path", version: LocalPathVersion, module: "cluster",
			packages: []string{"github.com/rancher/local-path-provisioner"},
			install:  map[string]string{"local-path-provisioner": "/usr/local/bin/local-path-provisioner"},
		}.component(root),
		traefik: condaProgram(condaTraefik, "/usr/local/bin/traefik"),
		chaosController: goBinary{
			name: "chaos-controller", usual: 70 * time.Second, version: chaosMeshBase, module: "chaos-mesh",
			packages: []string{chaosCommands + "chaos-controller-manager"}, install: bin("chaos-controller-manager"),
		}.component(root),
		chaosDaemon: goBinary{
			name: "chaos-daemon", usual: 10 * time.Second, version: chaosMeshBase, module: "chaos-mesh",
			packages: []string{chaosCommands + "chaos-daemon", chaosCommands + "chaos-daemon-helper"},
			install:  map[string]string{"chaos-daemon": "/usr/local/bin/chaos-daemon", "chaos-daemon-helper": "/usr/local/bin/cdh"},
		}.component(root),
		nsexec: ownBinary(root, "nsexec", "deploy/images/nsexec"),
		bootstrap: goBinary{
			name: "bootstrap", version: OwnVersion, packages: []string{"./bootstrap"}, own: true, stamp: true,
			install: bin("bootstrap"), optimized: true,
		}.component(root),
		// The sidecar's image provides the supervisor for Vault's container.
		supervisor: goBinary{
			name: "supervisor", version: OwnVersion, packages: []string{"./bootstrap/cmd/supervisor"}, own: true,
			install: bin("supervisor"), optimized: true,
		}.component(root),
		prober: goBinary{
			name: "prober", version: OwnVersion, packages: []string{"./pkg/probe/cmd/prober"}, own: true,
			install: bin("prober"), optimized: true,
		}.component(root),
		secretManager: ownBinary(root, "secretmanager", "fixtures/secretmanager/cmd/secretmanager"),
		networkBin:    ownBinary(root, "network", "fixtures/network/cmd/network"),
	}
	pauseSource := filepath.Join(root, nested+"pause/pause.c")
	c.pause = cBinary(toolGCC, "pause", PauseTag, pauseSource, "/pause")
	c.pause.files = []string{pauseSource}
	c.pause.published = func(arch string) *component {
		if arch == runtime.GOARCH {
			return c.pause
		}
		return crossPause(pauseSource, arch)
	}
	c.chaosPause = chaosPause(root)
	c.loader = loader(c.base)
	c.certificates = certificates()
	c.busybox = &component{
		name: "busybox", verb: "linking", needs: []*component{c.base}, salt: busyboxApplets, published: debianBusybox,
		build: func(_ context.Context, dir string) error { return writeBusybox(dir, c.base.file(busyboxFile)) },
	}
	c.nettools = &component{
		name: "nettools", verb: "collecting", needs: []*component{c.base}, salt: netTools,
		build: func(_ context.Context, dir string) error {
			files, err := netToolFiles(c.base.dir)
			if err != nil {
				return err
			}
			return writeLayer(dir, files)
		},
	}
	return c
}

// bin maps binaries to their paths in /usr/local/bin.
func bin(names ...string) map[string]string {
	m := map[string]string{}
	for _, n := range names {
		m[n] = "/usr/local/bin/" + n
	}
	return m
}

// ownBinary is a program of the project.
func ownBinary(root, name, pkg string) *component {
	return goBinary{name: name, version: OwnVersion, packages: []string{"./" + pkg}, own: true, install: bin(name)}.component(root)
}

// busyboxApplets are the commands an image with busybox has under /bin.
var busyboxApplets = []string{
	"awk", "basename", "cat", "chmod", "chown", "cp", "cut", "date", "dd", "df", "dirname", "du", "echo", "env", "expr", "false",
	"find", "grep", "head", "hostname", "id", "kill", "ln", "ls", "mkdir", "mktemp", "mv", "nc", "nslookup", "printf", "ps", "pwd",
	"readlink", "realpath", "rm", "rmdir", "sed", "seq", "sh", "sleep", "sort", "stat", "sync", "tail", "tar", "tee", "test", "touch",
	"tr", "true", "uname", "uniq", "vi", "wc", "wget", "which", "whoami", "xargs",
}

// writeBusybox writes a layer with the busybox binary and links for its applets.
func writeBusybox(dir, program string, more ...File) error {
	files := append([]File{{Path: "/bin/busybox", Mode: 0o755, From: program}, {Path: "/tmp", Dir: true, Mode: 0o1777}}, more...)
	for _, a := range busyboxApplets {
		files = append(files, File{Path: "/bin/" + a, Link: "busybox"})
	}
	return writeLayer(dir, files)
}

// certificateFiles are where Linux distributions keep the public CAs.
var certificateFiles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}

// certificates are this machine's public CAs, so that images trust what the
// machine that runs them trusts.
func certificates() *component {
	c := &component{name: "certificates", verb: "copying"}
	c.published = func(string) *component { return c }
	for _, f := range certificateFiles {
		raw, err := os.ReadFile(f)
		if err != nil {
			continue
		}
		c.salt = []string{string(raw)}
		c.build = func(_ context.Context, dir string) error {
			return writeLayer(dir, []File{{Path: certificateFiles[0], Data: raw}})
		}
		return c
	}
	c.missing = fmt.Errorf("this machine has no public CA certificates: run `apt-get install ca-certificates`")
	return c
}

// chaosPause is the helper through which Chaos Mesh starts commands. Its source is in the Chaos Mesh module.
func chaosPause(root string) *component {
	module := filepath.Join(root, modulesDir, "chaos-mesh")
	c := cBinary(toolGCC, "chaos-pause", chaosMeshBase, "", "/usr/local/bin/pause")
	c.files = []string{filepath.Join(module, "go.mod"+renamed)}
	c.tools = append(c.tools, toolGo)
	c.build = func(ctx context.Context, out string) error {
		work := filepath.Join(out, "module")
		if err := unpackAsIs(module, work); err != nil {
			return err
		}
		defer os.RemoveAll(work)
		mod, err := ModuleDir(ctx, work, "github.com/chaos-mesh/chaos-mesh")
		if err != nil {
			return err
		}
		return cBinary(toolGCC, "", "", filepath.Join(mod, "hack/pause.c"), "/usr/local/bin/pause").build(ctx, out)
	}
	return c
}

// spec describes how an image is assembled.
type spec struct {
	ref    string
	arch   string // empty: this machine's
	layers []*component
	extra  []File // a small layer on top
	config v1.Config
	pulled *component // the image from a registry, which replaces the other fields
}

func (s spec) image() (Image, error) {
	if s.pulled != nil {
		return readPulled(s.ref, s.pulled)
	}
	var layers []v1.Layer
	for _, c := range s.layers {
		l, err := c.layer()
		if err != nil {
			return Image{}, fmt.Errorf("assembling %s: %w", s.ref, err)
		}
		layers = append(layers, l)
	}
	if len(s.extra) > 0 {
		l, err := smallLayer(s.extra...)
		if err != nil {
			return Image{}, fmt.Errorf("assembling %s: %w", s.ref, err)
		}
		layers = append(layers, l)
	}
	return assembleFor(cmp.Or(s.arch, runtime.GOARCH), s.ref, s.config, layers...)
}

func entrypoint(args ...string) v1.Config { return v1.Config{Entrypoint: args} }

// kubernetesName links the one Kubernetes binary under a component's name.
func kubernetesName(name string) File {
	return File{Path: path.Join("/usr/local/bin", name), Link: "kubernetes"}
}
