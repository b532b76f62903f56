package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/base/child"
)

// Engine is a program that runs Terraform modules, by the name of its command.
type Engine string

// The two engines.
const (
	HashiCorp Engine = "terraform"
	OpenTofu  Engine = "tofu"
)

// ParseEngine parses the name of an engine's command. The empty string means Terraform.
func ParseEngine(s string) (Engine, error) {
	switch e := Engine(s); e {
	case "":
		return HashiCorp, nil
	case HashiCorp, OpenTofu:
		return e, nil
	}
	return "", fmt.Errorf("unknown Terraform engine %q: use %s or %s", s, HashiCorp, OpenTofu)
}

// engine describes the sources of an Engine and of its providers.
type engine struct {
	registry       string       // its default host for providers
	conda          condaPackage // its released build
	image, program string       // the official image of the same release, and the program's path in it
}

var engines = map[Engine]engine{
	HashiCorp: {
		"registry.terraform.io",
		condaPackage{"terraform", "1.15.5", "h76a2195_0", "d44ba975db5801a2e841c0aebfc1d6743c7010450ab38d196a259102e9cb7c1e"},
		"docker.io/hashicorp/terraform:1.15.5", "/bin/terraform",
	},
	OpenTofu: {
		"registry.opentofu.org",
		condaPackage{"opentofu", "1.11.5", "ha770c72_0", "e960bb0f76a530a78c50a36f9e4cbfc69c64dcf2162382a1d250afa7f8dca27b"},
		"ghcr.io/opentofu/opentofu:1.11.5-minimal", "/usr/local/bin/tofu",
	},
}

// oldestEngine is the first version that the modules are written for.
var oldestEngine = version.MustParseGeneric("1.5.0")

// Terraform is an engine on this machine, with the source of its Vault provider.
type Terraform struct {
	// Path is the path of the program.
	Path string
	// Mirror is the directory of a filesystem mirror with the provider, under the default hosts of both engines. Empty
	// means that the engine's registry is used.
	Mirror string
}

// Terraform supplies an engine and the provider for Vault. In mode Auto, the engine comes from the PATH, conda-forge
// or, on Linux, its official image, and the provider from the engine's registry, if that responds, or conda-forge.
// Build uses only conda-forge, and Pull does not use it.
func (b *Builder) Terraform(ctx context.Context, mode Mode, name Engine) (Terraform, error) {
	r, err := b.startWithoutSource(ctx)
	if err != nil {
		return Terraform{}, err
	}
	defer r.unlock()
	return r.terraform(ctx, mode, name, r.usesRegistry(ctx, mode, name))
}

// usesRegistry reports whether the provider comes from the engine's registry.
func (r *run) usesRegistry(ctx context.Context, mode Mode, name Engine) bool {
	if mode != Auto {
		return mode != Build
	}
	return r.reach(ctx, http.DefaultClient, []string{engines[name].discovery()}, time.Now()).Silent == ""
}

func (r *run) terraform(ctx context.Context, mode Mode, name Engine, registry bool) (out Terraform, err error) {
	if mode != Build {
		out.Path = r.onPath(ctx, name)
	}
	if out.Path == "" {
		program, err := r.engine(ctx, mode, name)
		if err != nil {
			return Terraform{}, err
		}
		out.Path = program.file("bin", string(name))
	}
	if !registry {
		mirror := condaMirror(condaProvider)
		if err := r.supply(ctx, mirror.String(), mirror); err != nil {
			return Terraform{}, fmt.Errorf("supplying the provider for Vault without %s: %w", engines[name].registry, err)
		}
		out.Mirror = mirror.file(mirrorDir)
	}
	return out, nil
}

// engine makes the first that is available of conda-forge's build and the official image's program.
func (r *run) engine(ctx context.Context, mode Mode, name Engine) (*component, error) {
	e := engines[name]
	conda, unavailable := e.condaComponent(name), errors.New("--images pull does not use it")
	if mode != Pull {
		unavailable = r.released(ctx, conda)
	}
	if unavailable == nil {
		return conda, r.supply(ctx, conda.String(), conda)
	}
	if child.HostIsLinux() {
		image := pulledFrom(r.registry, e.image)
		pulled, err := r.tryPull(ctx, mode, image)
		if err != nil {
			return nil, err
		}
		if pulled {
			program := extracted(image, e.program)
			return program, r.supply(ctx, program.String(), program)
		}
	}
	return nil, fmt.Errorf("%s is not available from its image or from conda-forge (%w); "+
		"except with --images build, you can install %[1]s %[3]s or later on the PATH", name, unavailable, oldestEngine)
}

// condaOr makes and returns conda-forge's build if the mode allows it and it is available, and the
// fallback otherwise.
func (r *run) condaOr(ctx context.Context, mode Mode, conda, fallback *component) (*component, error) {
	chosen := fallback
	if mode != Pull {
		switch err := simplifyError(r.released(ctx, conda)); {
		case err == nil:
			chosen = conda
		case failsEverySource(ctx, err):
			return nil, err
		default:
			r.log.Info("using "+fallback.String()+" instead of conda-forge's build", "reason", err)
		}
	}
	return chosen, r.supply(ctx, chosen.String(), chosen)
}

// discovery returns the service discovery URL of the engine's registry.
func (e engine) discovery() string { return "https://" + e.registry + "/.well-known/terraform.json" }

// onPath returns the path of the engine on the PATH, or "" if it is missing or too old.
func (r *run) onPath(ctx context.Context, name Engine) string {
	path, err := exec.LookPath(string(name))
	if err != nil {
		return ""
	}
	if path, err = filepath.Abs(path); err != nil {
		return ""
	}
	has, err := versionOf(ctx, path)
	if err == nil && has.LessThan(oldestEngine) {
		err = fmt.Errorf("it is version %s, older than %s", has, oldestEngine)
	}
	if err != nil {
		r.log.Warn("ignoring the "+string(name)+" on the PATH", "path", path, "reason", err)
		return ""
	}
	return path
}

// versionOf returns the version that an engine reports.
func versionOf(ctx context.Context, path string) (*version.Version, error) {
	out, err := command{args: []string{path, "version", "-json"}, env: []string{"CHECKPOINT_DISABLE=1"}}.run(ctx)
	if err != nil {
		return nil, err
	}
	var toolOutput struct {
		Version string `json:"terraform_version"`
	}
	if err := json.Unmarshal([]byte(out), &toolOutput); err != nil {
		return nil, fmt.Errorf("reading its version: %w", err)
	}
	return version.ParseGeneric(toolOutput.Version)
}

// condaComponent is conda-forge's build of the engine.
func (e engine) condaComponent(name Engine) *component {
	return e.conda.component(func(prefix, out string) error {
		return linkInto(filepath.Join(out, "bin", string(name)), filepath.Join(prefix, "bin", string(name)))
	})
}

// linkInto creates a hard link and its directory. The cache is one file system, so nothing is copied.
func linkInto(link, file string) error {
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return err
	}
	return os.Link(file, link)
}
