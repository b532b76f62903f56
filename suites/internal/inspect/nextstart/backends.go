package nextstart

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// haSupport is whether a storage backend provides the lock that elects the active pod.
type haSupport int

const (
	noHA haSupport = iota
	// optionalHA requires ha_enabled.
	optionalHA
	alwaysHA
)

// input is a setting, followed by the variables that can replace it.
type input []string

// backend describes a type of storage, as Vault's source defines it.
type backend struct {
	ha haSupport
	// haVariable overrides ha_enabled.
	haVariable string
	// required are the settings without which Vault exits.
	required []input
}

var storageBackends = map[string]backend{
	raft:                     {ha: alwaysHA, required: []input{{"path", "VAULT_RAFT_PATH"}}},
	"consul":                 {ha: alwaysHA},
	"zookeeper":              {ha: alwaysHA},
	"cockroachdb":            {ha: optionalHA, required: []input{{"connection_url"}}},
	"dynamodb":               {ha: optionalHA, haVariable: "DYNAMODB_HA_ENABLED"},
	"etcd":                   {ha: optionalHA, haVariable: "ETCD_HA_ENABLED"},
	"foundationdb":           {ha: optionalHA},
	"gcs":                    {ha: optionalHA, haVariable: "GOOGLE_STORAGE_HA_ENABLED", required: []input{{"bucket", "GOOGLE_STORAGE_BUCKET"}}},
	"mysql":                  {ha: optionalHA, haVariable: "MYSQL_HA_ENABLED", required: []input{{"username", "VAULT_MYSQL_USERNAME"}}},
	"oci":                    {ha: optionalHA, required: []input{{"bucket_name"}}},
	"postgresql":             {ha: optionalHA, required: []input{{"connection_url", "VAULT_PG_CONNECTION_URL", "PGHOST"}}},
	"spanner":                {ha: optionalHA, haVariable: "GOOGLE_SPANNER_HA_ENABLED", required: []input{{"database", "GOOGLE_SPANNER_DATABASE"}}},
	"aerospike":              {},
	"alicloudoss":            {required: []input{{"bucket", "ALICLOUD_OSS_BUCKET"}}},
	"azure":                  {required: []input{{"container", "AZURE_BLOB_CONTAINER"}}},
	"cassandra":              {},
	"couchdb":                {required: []input{{"endpoint", "COUCHDB_ENDPOINT"}}},
	"couchdb_transactional":  {required: []input{{"endpoint", "COUCHDB_ENDPOINT"}}},
	"file":                   {required: []input{{"path"}}},
	"file_transactional":     {required: []input{{"path"}}},
	"inmem":                  {},
	"inmem_transactional":    {},
	"inmem_ha":               {ha: alwaysHA},
	"inmem_transactional_ha": {ha: alwaysHA},
	"manta":                  {},
	"mssql":                  {required: []input{{"server"}}},
	"s3":                     {required: []input{{"bucket", "AWS_S3_BUCKET"}}},
	"swift":                  {},
}

// providesHA reports whether a storage stanza elects an active pod. known is false for an unknown type, and for a value
// that is set at startup.
func (s *Start) providesHA(storage vaulthcl.Block) (provides, known bool) {
	kind, known := storageBackends[storage.Type]
	if !known || kind.ha != optionalHA {
		return kind.ha != noHA, known
	}
	value := storage.Attributes["ha_enabled"]
	if kind.haVariable != "" {
		v := s.Variable(kind.haVariable)
		if v.Err != nil || v.ValueFrom != nil || s.scriptsMention(kind.haVariable) || s.loadsVariables() {
			return false, false
		} else if v.Value != "" {
			value = v.Value
		}
	}
	provides, err := strconv.ParseBool(value)
	return provides, err == nil || podspec.Literal(value) && !s.scriptsMention("ha_enabled")
}

// lockStorage returns the stanza that is responsible for the election. It returns false if that is unknown.
func (next stanzas) lockStorage() (vaulthcl.Block, bool) {
	if separate, found := next.HAStorage.Last(); found {
		return separate, true
	}
	return next.OnlyStorage()
}

// standalone reports whether the configuration is known to have no high availability.
func (s *Start) standalone(next stanzas) bool {
	storage, only := next.OnlyStorage()
	provides, known := s.providesHA(storage)
	// Another file may add ha_storage, but that is not done with the storage in the pod.
	local := strings.HasPrefix(storage.Type, "file") || storage.Type == "inmem"
	return only && known && !provides && !s.Configures("ha_storage") && len(next.HAStorage) == 0 && (next.incomplete == nil || local)
}

// HasOptionalHA reports whether a type of storage supports high availability with ha_enabled.
func HasOptionalHA(storage string) bool { return storageBackends[storage].ha == optionalHA }

// checkRequiredSettings reports the settings that a storage or a seal lacks.
func (s *Start) checkRequiredSettings(r *Report, next stanzas, current running) {
	storage, _ := next.OnlyStorage()
	for _, b := range slices.Concat(vaulthcl.Blocks{storage}, next.HAStorage, next.Seals) {
		required := storageBackends[b.Type].required
		for _, one := range sealSettings[b.Type] {
			if one.Required {
				required = append(required, append(input{one.Name}, one.Variables...))
			}
		}
		var missing []string
		for _, in := range required {
			if b.Attributes[in[0]] == "" && s.provenUnset(next, current, in) {
				missing = append(missing, in[0])
			}
		}
		if len(missing) > 0 {
			r.failFor(missingSetting.Of(b.Type).With(strings.Join(missing, ",")), Settings, b.File.Name, "%s has no %s, and no variable replaces that, so Vault would not start", b, strings.Join(missing, ", "))
		}
	}
}

// sealSetting is an entry of seals.yaml, which explains the fields.
type sealSetting struct {
	Name, Valid, Usual, File        string
	Variables, Needs                []string
	Required, IsDefault, Credential bool
}

var (
	//go:embed seals.yaml
	sealsYAML    []byte
	sealSettings = func() (all map[string][]sealSetting) {
		_ = yaml.Unmarshal(sealsYAML, &all) // a test verifies the file
		return all
	}()
	// substitutedLater matches a value that a GitOps tool or a template may replace. JSON is not such a value.
	substitutedLater = regexp.MustCompile(`[$<#]|\{[{%\w]|\[\[`)
	localAgent       = regexp.MustCompile(`^unix:|//(127\.|localhost|\[::1)`)
)

// sealValue returns a setting of a seal. Its value is empty unless Vault is known to get it as it is written.
func (s *Start) sealValue(seal vaulthcl.Block, one sealSetting) Setting {
	v := s.SettingOf(seal, one.Name)
	if s.loadsVariables() || substitutedLater.MatchString(v.Value) || !s.isCredential(v.Value) || !one.Credential && !podspec.Literal(v.Value) {
		v.Value = ""
	}
	return v
}

// checkSealValues reports the settings with which a seal cannot reach its key. Vault tests the key at startup.
func (s *Start) checkSealValues(r *Report, seal vaulthcl.Block, next stanzas, current running) {
	for _, one := range sealSettings[seal.Type] {
		v := s.sealValue(seal, one)
		violates := func(rule string) bool {
			return v.Value != "" && rule != "" && !regexp.MustCompile(`^(?:`+rule+`)$`).MatchString(v.Value)
		}
		shown := fmt.Sprintf("%.40q", v.Value)
		if v.Secret || one.Credential || strings.Contains(v.Value, "@") {
			shown = "its value"
		}
		mount, _ := podspec.MountOf(s.Vault(), v.Value)
		switch _, err := s.FileAt(v.Value); {
		case violates(one.Valid):
			r.failFor(invalidValue.Of(one.Name).With(one.Name+"="+shown), Settings, v.Where,
				"%s is not a valid value for %s of %s, so Vault would not start", shown, one.Name, seal)
		case violates(one.Usual):
			r.Warn("%s: %s does not have the usual form for %s of %s, so Vault may not start", v.Where, shown, one.Name, seal)
		case one.File == "optional" && v.Value != "" && (errors.Is(err, podspec.ErrNoFile) || mount == nil && !injectedFile.MatchString(v.Value)):
			r.Warn("%s: no volume provides %s, so %s may get no credentials", v.Where, shown, seal)
		}
		byAgent := one.Name == "address" && (len(s.Sidecars()) > 0 || localAgent.MatchString(v.Value)) // it adds the token
		for _, other := range sealSettings[seal.Type] {
			needed := v.Value+v.Variable != "" && !byAgent && slices.Contains(one.Needs, other.Name) && !seal.Has(other.Name)
			if needed && s.provenUnset(next, current, append(input{other.Name}, other.Variables...)) {
				r.Warn("%s: %s has %s, but neither %s nor %s, so Vault may not start", v.Where, seal, one.Name, other.Name, other.Variables[0])
			}
		}
	}
}

// startupFile is a path that Vault must read, with the setting that names it and the place of that setting.
type startupFile struct{ path, setting, where string }

func (s *Start) sealFiles() (files []startupFile) {
	for _, seal := range s.Seals() {
		for _, one := range sealSettings[seal.Type] {
			if v := s.sealValue(seal, one); one.File == "required" && strings.HasPrefix(v.Value, "/") {
				files = append(files, startupFile{v.Value, cmp.Or(v.Variable, one.Name), v.Where})
			}
		}
	}
	return files
}
