package nextstart

import (
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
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

// backend describes a type of storage or seal, as Vault's source defines it.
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

var sealBackends = map[string]backend{
	shamir:        {},
	"aead":        {},
	"pkcs11":      {},
	"alicloudkms": {required: []input{{"kms_key_id", "VAULT_ALICLOUDKMS_SEAL_KEY_ID", "ALICLOUDKMS_WRAPPER_KEY_ID"}}},
	"awskms":      {required: []input{{"kms_key_id", "VAULT_AWSKMS_SEAL_KEY_ID", "AWSKMS_WRAPPER_KEY_ID"}}},
	"azurekeyvault": {required: []input{
		{"vault_name", "VAULT_AZUREKEYVAULT_VAULT_NAME", "AZUREKEYVAULT_WRAPPER_VAULT_NAME"},
		{"key_name", "VAULT_AZUREKEYVAULT_KEY_NAME", "AZUREKEYVAULT_WRAPPER_KEY_NAME"},
	}},
	"gcpckms": {required: []input{
		{"project", "GOOGLE_PROJECT"},
		{"region", "GOOGLE_REGION"},
		{"key_ring", "VAULT_GCPCKMS_SEAL_KEY_RING", "GCPCKMS_WRAPPER_KEY_RING"},
		{"crypto_key", "VAULT_GCPCKMS_SEAL_CRYPTO_KEY", "GCPCKMS_WRAPPER_CRYPTO_KEY"},
	}},
	"ocikms": {required: []input{{"key_id", "VAULT_OCIKMS_SEAL_KEY_ID", "OCIKMS_WRAPPER_KEY_ID"}}},
	"transit": {required: []input{
		{"mount_path", "VAULT_TRANSIT_SEAL_MOUNT_PATH", "TRANSIT_WRAPPER_MOUNT_PATH"},
		{"key_name", "VAULT_TRANSIT_SEAL_KEY_NAME", "TRANSIT_WRAPPER_KEY_NAME"},
	}},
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
		if required == nil {
			required = sealBackends[b.Type].required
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
