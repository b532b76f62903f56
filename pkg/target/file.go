package target

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// File is a target file: the settings of a Vault that cannot be discovered from the labels of the common
// charts. Fields that are left empty are discovered. Paths are relative to the target file, and may start with ~/.
type File struct {
	// Namespace and StatefulSet identify the Vault. Container is the name of the Vault container.
	Namespace   string `json:"namespace"`
	StatefulSet string `json:"statefulSet"`
	Container   string `json:"container"`
	// Deployment replaces StatefulSet for a Vault that runs as a Deployment.
	Deployment string `json:"deployment"`

	Services FileServices  `json:"services"`
	TLS      FileTLS       `json:"tls"`
	Ingress  []FileIngress `json:"ingress"`
	// Port is the port of the Vault API in the pods.
	Port int `json:"port"`
	// ActiveLabel is the label that is "true" only on the active pod.
	ActiveLabel string `json:"activeLabel"`
	// Custody is the key store, if the run may read it.
	Custody *FileCustody `json:"custody"`
	// TokenFile is a file with an admin token: only the token, or the output of vault token create, vault login or
	// vault operator init.
	TokenFile string `json:"tokenFile"`
	// SharesFile is a file with unseal keys that are not in a key store: one key on each line, or the output of
	// vault operator init.
	SharesFile string `json:"sharesFile"`
	// Unsealer describes what unseals restarted pods, if it is not found in the cluster. "none", "nobody" and
	// "manual" mean that nothing does, whatever is found.
	Unsealer string `json:"unsealer"`
	// Fence names the component that corrects the active label of a failed pod, if it is not the vaultproof
	// sidecar. "none" is the same as leaving it empty.
	Fence string `json:"fence"`
	// Storage is the type of the storage stanza, PerformanceMultiplier is Raft's performance_multiplier, and
	// StandbyReads is whether standbys serve reads locally. Set them if Vault does not report them and its
	// configuration cannot be read.
	Storage               string `json:"storage"`
	PerformanceMultiplier int    `json:"performanceMultiplier"`
	StandbyReads          *bool  `json:"standbyReads"`
	// Outside is an external HOST:PORT that other pods can reach and Vault's pods must not. Without it, no
	// connection to the outside is attempted.
	Outside string `json:"outside"`
	// Probes are requests that must succeed, and must succeed again within ClientBudget (default 90s) after every
	// restart, fault and upgrade.
	Probes       []FileProbe  `json:"probes"`
	ClientBudget FileDuration `json:"clientBudget"`
	// Backup describes the backups of the Vault.
	Backup FileBackup `json:"backup"`
	// Helpers configures the helper pods of a run.
	Helpers FileHelpers `json:"helpers"`

	dir string // the directory of the target file
}

// FileServices names the Services of the Vault.
type FileServices struct {
	Active   string `json:"active"`
	Headless string `json:"headless"`
	// Clients adds to the Services that discovery finds.
	Clients []string `json:"clients"`
}

// FileTLS configures the connections to Vault.
type FileTLS struct {
	// Plaintext is true if TLS is disabled. If it is nil, a pod is probed.
	Plaintext *bool `json:"plaintext"`
	// ServerName is the name to verify in the certificate of every pod.
	ServerName string `json:"serverName"`
	// The CA is in CAFile, or under the key CAKey (default ca.crt) of a ConfigMap or Secret in Vault's namespace.
	CAFile      string `json:"caFile"`
	CAConfigMap string `json:"caConfigMap"`
	CASecret    string `json:"caSecret"`
	CAKey       string `json:"caKey"`
}

// FileIngress is a public host name of Vault and the address that serves it.
type FileIngress struct {
	Host    string `json:"host"`
	Address string `json:"address"`
}

// FileCustody locates the key store. Its fields are the keys of ConfigMap vault-custody.
type FileCustody struct {
	// ConfigMap ([namespace/]name) provides the fields that are not set here. By default vault-custody does, if it has
	// the same project.
	ConfigMap string `json:"configMap"`
	Project   string `json:"project"`
	Endpoint  string `json:"endpoint"`
	Audience  string `json:"audience"`
	Prefix    string `json:"prefix"`
	CAFile    string `json:"caFile"`
}

var fileFormat = bounded.Format[File]{
	Name:    "target file",
	Example: "namespace: vault",
	IfEmpty: "everything is discovered",
	Check:   checkFile,
}

// LoadFile reads and validates a target file. Its errors are one line that names the file, the line, the field and the
// fix.
func LoadFile(path string) (File, error) {
	f, err := fileFormat.Load(path)
	if err != nil {
		return File{}, err
	}
	f.dir = filepath.Dir(path)
	return f, nil
}

// largestMultiplier is the largest performance_multiplier that Raft allows.
const largestMultiplier = 10

// storageForm matches the name of a storage type.
var storageForm = regexp.MustCompile(`^[a-z0-9_-]+$`)

// checkFile rejects invalid values and fields that contradict each other.
func checkFile(s *bounded.Source, f *File) error {
	if err := s.CheckSelectors("namespace", "statefulSet", "deployment"); err != nil {
		return err
	}
	f.Storage = strings.ToLower(f.Storage)
	caSources := 0
	for _, location := range []string{f.TLS.CAFile, f.TLS.CAConfigMap, f.TLS.CASecret} {
		if location != "" {
			caSources++
		}
	}
	switch {
	case f.StatefulSet != "" && f.Deployment != "":
		return s.Errorf("deployment", "statefulSet and deployment are both set: keep the one that runs Vault")
	case caSources > 1:
		return s.Errorf("tls", "tls specifies more than one CA: keep one of caFile, caConfigMap and caSecret")
	case caSources > 0 && f.TLS.Plaintext != nil && *f.TLS.Plaintext:
		return s.Errorf("tls.plaintext", "tls.plaintext is true, but tls also specifies a CA: remove one of them")
	case f.TLS.CAKey != "" && f.TLS.CAConfigMap == "" && f.TLS.CASecret == "":
		return s.Errorf("tls.caKey", "tls.caKey requires tls.caConfigMap or tls.caSecret")
	case f.Custody != nil && f.Custody.ConfigMap == "" && f.Custody.Project == "":
		return s.Errorf("custody", "custody requires project, or a configMap such as vault/vault-custody")
	case f.Port < 0 || f.Port > 65535:
		return s.Errorf("port", "invalid port %d: use the port in the listener's address, such as 8200", f.Port)
	case f.PerformanceMultiplier < 0 || f.PerformanceMultiplier > largestMultiplier:
		return s.Errorf("performanceMultiplier", "invalid performanceMultiplier %d: use the value in the storage \"raft\" stanza, "+
			"from 1 to %d, or %d if it is not set there", f.PerformanceMultiplier, largestMultiplier, DefaultMultiplier)
	case f.ActiveLabel != "" && len(validation.IsQualifiedName(f.ActiveLabel)) > 0:
		return s.Errorf("activeLabel", "invalid activeLabel %q: use only the label key, such as %s", f.ActiveLabel, ActiveLabel)
	case f.Storage != "" && !storageForm.MatchString(f.Storage):
		return s.Errorf("storage",
			"invalid storage %q: use the type of the storage stanza in Vault's configuration, such as raft or consul", f.Storage)
	}
	for _, object := range [][2]string{
		{"namespace", f.Namespace}, {"statefulSet", f.StatefulSet}, {"deployment", f.Deployment}, {"container", f.Container},
	} {
		if field, name := object[0], object[1]; name != "" && len(validation.IsDNS1123Subdomain(name)) > 0 {
			return s.Errorf(field, "invalid %s %q: use lowercase letters, digits and dashes", field, name)
		}
	}
	for i, in := range f.Ingress {
		if in.Host == "" || in.Address == "" {
			return s.Errorf(fmt.Sprintf("ingress[%d]", i), "ingress[%d] requires both host and address", i)
		}
	}
	if err := checkOutside(f.Outside); err != nil {
		return s.Errorf("outside", "%v", err)
	}
	return cmp.Or(checkClients(s, f), f.Helpers.check(s), f.Backup.check(s))
}

// checkOutside rejects a value that is not HOST:PORT, and hosts that cannot be external.
func checkOutside(location string) error {
	if location == "" {
		return nil
	}
	const fix = "use an external host that the cluster's pods can reach, such as probe.example.org:443 or [2001:db8::7]:443"
	host, port, err := net.SplitHostPort(location)
	if err != nil {
		return fmt.Errorf("outside is %q, which is not HOST:PORT: %s", location, fix)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("outside is %q, whose port is not a number from 1 to 65535: %s", location, fix)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		ip = ip.Unmap()
		if ip.Zone() != "" || ip.IsUnspecified() || ip.IsLoopback() || ip.IsLinkLocalUnicast() || ip.IsMulticast() {
			return fmt.Errorf("outside is %q, an address that is not routed beyond the node: %s", location, fix)
		}
		return nil
	}
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	last := name[strings.LastIndex(name, ".")+1:]
	// A name that ends in a number is a mistyped address.
	if _, err := strconv.Atoi(last); err == nil || len(validation.IsDNS1123Subdomain(name)) > 0 || last == "localhost" {
		return fmt.Errorf("outside is %q, whose host is neither an IP address nor an external DNS name: %s", location, fix)
	}
	return nil
}

// FileBackup describes the backups of the Vault.
type FileBackup struct {
	// External describes a backup that is made outside the cluster, and so cannot be discovered.
	External string `json:"external"`
	// MaxAge is the maximum age of the newest backup.
	MaxAge FileDuration `json:"maxAge"`
}

// Backup returns the backup settings of the target file.
func (t *Target) Backup() FileBackup { return t.explicit.Backup }

func (b FileBackup) check(s *bounded.Source) error {
	if b.External != "" && meansNone(b.External) {
		return s.Errorf("backup.external",
			"backup.external is %q: describe the backup, such as \"nightly RDS snapshots\", or remove the field",
			b.External)
	}
	return b.MaxAge.check(s, "backup.maxAge", "26h or 7d")
}

// FileDuration is a duration in a target file, such as 90s, 26h or 7d.
type FileDuration string

// Or returns the duration, or fallback if it is not set.
func (d FileDuration) Or(fallback time.Duration) time.Duration {
	if value, ok := bounded.ParseDuration(string(d)); ok {
		return value
	}
	return fallback
}

func (d FileDuration) check(s *bounded.Source, field, example string) error {
	if _, ok := bounded.ParseDuration(string(d)); d != "" && !ok {
		return s.Errorf(field, "invalid %s %.40q: use a positive duration with a unit, such as %s", field, d, example)
	}
	return nil
}
