package target

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/bounded"
)

// File is what somebody says of a Vault that cannot be found, or not wholly, by the
// labels of the common charts. What is left empty is looked for.
type File struct {
	// Namespace and StatefulSet of the Vault, and the name of Vault's container.
	Namespace   string `json:"namespace"`
	StatefulSet string `json:"statefulSet"`
	Container   string `json:"container"`
	// Deployment replaces StatefulSet for a Vault that runs as a Deployment.
	Deployment string `json:"deployment"`

	Services FileServices  `json:"services"`
	TLS      FileTLS       `json:"tls"`
	Ingress  []FileIngress `json:"ingress"`
	// Port is where Vault's API listens in the pods.
	Port int `json:"port"`
	// ActiveLabel is the label that is "true" on the active pod alone.
	ActiveLabel string `json:"activeLabel"`
	// Custody is where keys are kept, if the runner may read there.
	Custody *FileCustody `json:"custody"`
	// TokenFile holds a token of an admin, if one may be used.
	TokenFile string `json:"tokenFile"`
	// SharesFile holds shares of the seal, one on each line, if they are not in custody.
	SharesFile string `json:"sharesFile"`
	// Unsealer describes what unseals restarted pods, if it is not found in the cluster. "none", "nobody" and
	// "manual" mean that nothing does, whatever is found.
	Unsealer string `json:"unsealer"`
	// Fence is who corrects the label of a pod that can no longer do so itself, if that is not our
	// sidecar.
	Fence string `json:"fence"`
	// Storage, by its name in Vault's configuration, PerformanceMultiplier of raft, and StandbyReads,
	// whether standbys answer reads by themselves, are for a Vault that does not tell them and whose
	// configuration may not be read.
	Storage               string `json:"storage"`
	PerformanceMultiplier int    `json:"performanceMultiplier"`
	StandbyReads          *bool  `json:"standbyReads"`
	// Outside is a HOST:PORT beyond the cluster that answers its pods. Vault's pods must not
	// reach it; without it no connection out of the cluster is tried.
	Outside string `json:"outside"`

	dir string // of the file itself: paths in it are relative to that
}

// FileServices names the Services of the Vault.
type FileServices struct {
	Active   string   `json:"active"`
	Headless string   `json:"headless"`
	Clients  []string `json:"clients"`
}

// FileTLS says how Vault is spoken with.
type FileTLS struct {
	// Plaintext means that TLS is off; nil means: ask a pod.
	Plaintext *bool `json:"plaintext"`
	// ServerName is verified in the certificate of every pod.
	ServerName string `json:"serverName"`
	// The CA is in a file, or under Key (ca.crt) of a ConfigMap or a Secret in the
	// Vault's namespace.
	CAFile      string `json:"caFile"`
	CAConfigMap string `json:"caConfigMap"`
	CASecret    string `json:"caSecret"`
	CAKey       string `json:"caKey"`
}

// FileIngress is a public name of Vault, and the address that serves it.
type FileIngress struct {
	Host    string `json:"host"`
	Address string `json:"address"`
}

// FileCustody is a custody, in the words of ConfigMap vault-custody.
type FileCustody struct {
	// ConfigMap ([namespace/]name) has all that is not said here.
	ConfigMap string `json:"configMap"`
	Project   string `json:"project"`
	Endpoint  string `json:"endpoint"`
	Audience  string `json:"audience"`
	Prefix    string `json:"prefix"`
	CAFile    string `json:"caFile"`
}

// largestFile is the limit of a target file, and of each file that it names, in bytes: tokens and
// CAs. The bundle of all public CAs has 220 KiB.
const largestFile = 1 << 20

// LoadFile reads a target file. Its errors are one sentence each, with the file, the
// field and how to mend it.
func LoadFile(path string) (File, error) {
	raw, err := bounded.ReadFile(path, largestFile)
	if err != nil {
		return File{}, fmt.Errorf("the target file cannot be read (%w): check the path given with -target", err)
	}
	return parseFile(path, raw)
}

// parseFile reads the text of the target file at path.
func parseFile(path string, raw []byte) (File, error) {
	asJSON, err := yaml.YAMLToJSONStrict(raw)
	if err != nil {
		return File{}, fmt.Errorf("the target file %s is not YAML, or says a thing twice (%s): mend that line", path, bounded.Sentence(err))
	}
	f := File{dir: filepath.Dir(path)}
	decoder := json.NewDecoder(bytes.NewReader(asJSON))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&f); err != nil {
		return File{}, fmt.Errorf("the target file %s: %w", path, clearly(raw, err))
	}
	if err := f.check(); err != nil {
		return File{}, fmt.Errorf("the target file %s: %w", path, err)
	}
	return f, nil
}

// largestMultiplier is that of raft.
const largestMultiplier = 10

// storageForm is what storages are called.
var storageForm = regexp.MustCompile(`^[a-z0-9_-]+$`)

// check refuses what contradicts itself.
func (f File) check() error {
	places := 0
	for _, place := range []string{f.TLS.CAFile, f.TLS.CAConfigMap, f.TLS.CASecret} {
		if place != "" {
			places++
		}
	}
	switch {
	case f.StatefulSet != "" && f.Deployment != "":
		return errors.New("statefulSet and deployment are both set: keep the one that runs Vault")
	case places > 1:
		return errors.New("tls names more than one CA: keep one of caFile, caConfigMap and caSecret")
	case places > 0 && f.TLS.Plaintext != nil && *f.TLS.Plaintext:
		return errors.New("tls.plaintext is true and tls names a CA: take one of them away")
	case f.TLS.CAKey != "" && f.TLS.CAConfigMap == "" && f.TLS.CASecret == "":
		return errors.New("tls.caKey is a key of nothing: name caConfigMap or caSecret beside it")
	case f.Custody != nil && f.Custody.ConfigMap == "" && f.Custody.Project == "":
		return errors.New("custody says not where it is: give its project, or a configMap such as vault/vault-custody")
	case f.Port < 0 || f.Port > 65535:
		return fmt.Errorf("port is %d, which is none: give the one in the listener's address, such as 8200", f.Port)
	case f.PerformanceMultiplier < 0 || f.PerformanceMultiplier > largestMultiplier:
		return fmt.Errorf("performanceMultiplier is %d, want the number in the block storage \"raft\", from 1 to %d; where that has none, it is %d", f.PerformanceMultiplier, largestMultiplier, defaultMultiplier)
	case f.ActiveLabel != "" && len(validation.IsQualifiedName(f.ActiveLabel)) > 0:
		return fmt.Errorf("activeLabel is %q, which is no label: give its name alone, such as %s", f.ActiveLabel, ActiveLabel)
	case f.Storage != "" && !storageForm.MatchString(f.Storage):
		return fmt.Errorf("storage is %q, want the word behind storage in Vault's configuration, such as raft or consul", f.Storage)
	}
	for i, in := range f.Ingress {
		if in.Host == "" || in.Address == "" {
			return fmt.Errorf("ingress[%d] lacks its host or its address: give both", i)
		}
	}
	return checkOutside(f.Outside)
}

// checkOutside refuses what is no HOST:PORT, and hosts that are never beyond the cluster.
func checkOutside(place string) error {
	if place == "" {
		return nil
	}
	const mend = "give one that answers the cluster's pods, such as probe.example.org:443 or [2001:db8::7]:443"
	host, port, err := net.SplitHostPort(place)
	if err != nil {
		return fmt.Errorf("outside is %q, which is no HOST:PORT: %s", place, mend)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("outside is %q, whose port is no number from 1 to 65535: %s", place, mend)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip = ip.Unmap(); ip.Zone() != "" || ip.IsUnspecified() || ip.IsLoopback() || ip.IsLinkLocalUnicast() || ip.IsMulticast() {
			return fmt.Errorf("outside is %q, an address that leads nowhere beyond the node: %s", place, mend)
		}
		return nil
	}
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	last := name[strings.LastIndex(name, ".")+1:]
	// A name that ends in a number is a mistyped address.
	if _, err := strconv.Atoi(last); err == nil || len(validation.IsDNS1123Subdomain(name)) > 0 || last == "localhost" {
		return fmt.Errorf("outside is %q, whose host is neither an address nor a name beyond the cluster: %s", place, mend)
	}
	return nil
}

// path is one that the file names.
func (f File) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(f.dir, name)
}

// read reads a file that the target file names in a field.
func (f File) read(field, name string) ([]byte, error) {
	content, err := bounded.ReadFile(f.path(name), largestFile)
	if err != nil {
		return nil, fmt.Errorf("%s of the target file cannot be read (%w): check the path, which is relative to the target file", field, err)
	}
	return content, nil
}

// clearly says what a decoder found wrong in the words of the file.
func clearly(raw []byte, err error) error {
	var kind *json.UnmarshalTypeError
	if errors.As(err, &kind) {
		field := kind.Field
		if field == "" {
			field = "what it holds"
		}
		return fmt.Errorf("%s is %s, want %s", field, given(kind.Value), wanted(kind.Type))
	}
	if name, ok := strings.CutPrefix(err.Error(), `json: unknown field "`); ok {
		name = strings.TrimSuffix(name, `"`)
		return fmt.Errorf("line %d: there is no field %s, known are %s", lineOf(raw, name), name, strings.Join(fieldsOf(reflect.TypeFor[File](), ""), ", "))
	}
	return err
}

// given is a word for a value, by encoding/json's.
func given(value string) string {
	word, _, _ := strings.Cut(value, " ")
	switch word {
	case "string":
		return "text"
	case "bool":
		return "true or false"
	case "array":
		return "a list"
	case "object":
		return "a group of fields"
	default:
		return "a number"
	}
}

func wanted(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "text (in quotes, if it looks like something else)"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Int:
		return "a whole number"
	default:
		return "fields below it"
	}
}

// fieldsOf names all fields, those of groups with the group before them.
func fieldsOf(t reflect.Type, within string) []string {
	var names []string
	for i := range t.NumField() {
		name := t.Field(i).Tag.Get("json")
		if name == "" {
			continue
		}
		inner := t.Field(i).Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		if inner.Kind() == reflect.Struct {
			names = append(names, fieldsOf(inner, within+name+".")...)
		} else {
			names = append(names, within+name)
		}
	}
	return names
}

// lineOf is the number of the first line that has the field.
func lineOf(raw []byte, field string) int {
	line := 0
	for text := range strings.Lines(string(raw)) {
		line++
		name, _, found := strings.Cut(text, ":")
		if found && strings.Trim(name, " \t-'\"{") == field {
			return line
		}
	}
	return 1
}
