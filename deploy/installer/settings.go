package installer

import (
	"cmp"
	_ "embed"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Example is a settings file that documents every field.
//
//go:embed example.yaml
var Example string

// Settings are the contents of stack.yaml. Example documents each field.
type Settings struct {
	Host         string            `yaml:"host"`
	Custody      Custody           `yaml:"custody"`
	Seal         stack.Seal        `yaml:"seal"`
	Snapshots    string            `yaml:"snapshots"`
	Registry     string            `yaml:"registry"`
	Digests      string            `yaml:"digests"`
	VaultVersion string            `yaml:"vaultVersion"`
	Namespace    string            `yaml:"namespace"`
	Zones        int               `yaml:"zones"`
	NodeSelector map[string]string `yaml:"nodeSelector"` // nil is the default, and not the same as empty
	Tolerations  []Toleration      `yaml:"tolerations"`
	Autoscaled   bool              `yaml:"autoscaled"`
	Copy         bool              `yaml:"copy"`
	StorageClass string            `yaml:"storageClass"`
	With         []string          `yaml:"with" example:"[ingress, monitoring]"`
	AllowFrom    []string          `yaml:"allowFrom" example:"[CIDR, CIDR]"`
	Platform     string            `yaml:"platform"`
	APIServer    []string          `yaml:"apiServer" example:"[IP:PORT, IP:PORT]"`
	Patches      []Patch           `yaml:"patches"`
}

// Custody configures the key store.
type Custody struct {
	Project  string   `yaml:"project"`
	Region   string   `yaml:"region"`
	Prefix   string   `yaml:"prefix"`
	Networks []string `yaml:"networks" example:"[CIDR, CIDR]"`
	Endpoint string   `yaml:"endpoint"`
	Audience string   `yaml:"audience"`
	CAFile   string   `yaml:"caFile"`
}

// Toleration is a pod toleration.
type Toleration struct {
	Key      string `yaml:"key"`
	Operator string `yaml:"operator"`
	Value    string `yaml:"value"`
	Effect   string `yaml:"effect"`
}

// The available add-ons.
const (
	WithIngress    = "ingress"
	WithChaos      = "chaos"
	WithMonitoring = "monitoring"
)

var knownAddOns = []string{WithIngress, WithChaos, WithMonitoring}

// Defaults for unspecified settings.
const (
	defaultZones = 3
	// googleAudience is the token audience of Google's API, and googleNetwork is the CIDR at which pods reach it.
	googleAudience = "https://secretmanager.googleapis.com"
	googleNetwork  = "199.36.153.8/30"
)

// largestFile is the size limit of the CA file and of a patch, in bytes.
const largestFile = bounded.LargestText

// settingsFormat does not validate the settings, because flags may complete or override the file.
var settingsFormat = bounded.Format[Settings]{Name: "stack file", Example: "host: vault.example.com"}

// read reads a stack file. The Source locates its fields, for errors that are found later.
func read(path string) (s Settings, source *bounded.Source, err error) {
	format := settingsFormat
	format.Check = func(parsed *bounded.Source, _ *Settings) error {
		source = parsed
		return parsed.CheckSelectors("namespace")
	}
	if s, err = format.Load(path); err != nil {
		return s, nil, err
	}
	for _, file := range []*string{&s.Custody.CAFile, &s.Digests} {
		if *file != "" {
			*file = bounded.Resolve(filepath.Dir(path), *file)
		}
	}
	return s, source, s.loadPatches(filepath.Dir(path), source)
}

// fieldError is an invalid setting, with the path of its field in a stack file.
type fieldError struct {
	error
	field string
}

func invalid(field, format string, args ...any) error {
	return fieldError{fmt.Errorf(format, args...), field}
}

// check rejects settings that are invalid for any cluster.
func (s Settings) check() error {
	if err := images.CheckVaultVersion(s.VaultVersion); s.VaultVersion != "" && err != nil {
		return invalid("vaultVersion", "vaultVersion: %w", err)
	}
	if err := s.Seal.Check(); err != nil {
		return invalid("seal", "seal: %w", err)
	}
	if s.Custody.Project == "" {
		return invalid("custody.project", "the project that stores the keys is required: set custody.project or --custody-project")
	}
	if s.Custody.Endpoint != "" && s.Custody.Audience == "" {
		return invalid("custody.endpoint", "custody.endpoint requires custody.audience, the audience of the tokens that the server accepts")
	}
	if s.Host == "" {
		return invalid("host", "the public DNS name of Vault is required: set host or --host, such as vault.example.com")
	}
	if bad := validation.IsDNS1123Subdomain(s.Host); len(bad) > 0 {
		return invalid("host", "invalid host %q: must be a DNS name such as vault.example.com", s.Host)
	}
	if bad := validation.IsDNS1123Label(s.namespace()); len(bad) > 0 {
		return invalid("namespace", "invalid namespace %q: must consist of lowercase letters, digits and dashes", s.Namespace)
	}
	if err := s.checkLocations(); err != nil {
		return err
	}
	if s.Platform != "" && s.Platform != platformGKE && s.Platform != "other" {
		return invalid("platform", "invalid platform %q: must be gke or other", s.Platform)
	}
	if _, err := s.apiServer(); err != nil {
		return err
	}
	if s.Zones < 0 || s.Zones > stack.Pods {
		return invalid("zones", "invalid zones %d: must be from 1 to %d", s.Zones, stack.Pods)
	}
	for i, one := range s.With {
		if !slices.Contains(knownAddOns, one) {
			return invalid(fmt.Sprintf("with[%d]", i), "unknown add-on %q in with: use %s", one, strings.Join(knownAddOns, ", "))
		}
	}
	for i, t := range s.Tolerations {
		if err := kube.CheckToleration(t.toleration()); err != nil {
			return fieldError{err, fmt.Sprintf("tolerations[%d]", i)}
		}
	}
	for field, networks := range map[string][]string{"custody.networks": s.Custody.Networks, "allowFrom": s.AllowFrom} {
		for i, n := range networks {
			if _, err := netip.ParsePrefix(n); err != nil {
				return invalid(fmt.Sprintf("%s[%d]", field, i), "%s contains %q, which is not a CIDR such as 10.0.0.0/8", field, n)
			}
		}
	}
	return nil
}

// secretName matches a valid Secret Manager secret name.
var secretName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,255}$`)

// checkLocations rejects values that would otherwise fail only in the sidecars or on the nodes. By then, a running
// Vault would have lost a pod that cannot restart.
func (s Settings) checkLocations() error {
	if !regexp.MustCompile(`^[\w.:-]+$`).MatchString(s.Custody.Project) { // another server may permit more than Google
		return invalid("custody.project", "invalid custody.project %q: must be a project ID such as my-project", s.Custody.Project)
	}
	if !regexp.MustCompile(`^([a-z0-9-]*[a-z0-9]{2})?$`).MatchString(s.Custody.Region) { // a zone ends in one letter
		return invalid("custody.region", "invalid custody.region %q: must be one region such as europe-west1", s.Custody.Region)
	}
	ring := keys.Ring{Prefix: s.Custody.Prefix}
	if ring.Prefix != "" && slices.ContainsFunc(ring.Secrets(), func(id string) bool { return !secretName.MatchString(id) }) {
		return invalid("custody.prefix", "invalid custody.prefix %q: must consist of at most 200 letters, digits, dashes and underscores", s.Custody.Prefix)
	}
	if err := kube.CheckRegistry(s.Registry); err != nil {
		return invalid("registry", "registry: %w", err)
	}
	if s.Snapshots != "" && s.Snapshots != stack.NoSnapshots {
		if _, err := objectstore.Open(objectstore.Options{URL: s.Snapshots}); err != nil {
			return invalid("snapshots", "snapshots: %w, or none to run without backups", err)
		}
	}
	return nil
}

func (t Toleration) toleration() corev1.Toleration {
	return corev1.Toleration{Key: t.Key, Operator: corev1.TolerationOperator(t.Operator), Value: t.Value, Effect: corev1.TaintEffect(t.Effect)}
}

func (s Settings) namespace() string {
	return cmp.Or(s.Namespace, stack.DefaultNamespace)
}
