package nextstart

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// setting is a setting of a stanza, with the variable that overrides it and its default.
type setting struct{ name, variable, fallback string }

// identities are the settings that select a Vault's data or key, by the kind of storage or seal. None is a credential.
// The key of awskms is not listed, because the ciphertext names it and Vault supports changing it.
var identities = map[string][]setting{
	"consul":        {{name: "path", fallback: "vault"}},
	"postgresql":    {{name: "table", fallback: "vault_kv_store"}},
	"mysql":         {{name: "database", fallback: "vault"}, {name: "table", fallback: "vault"}},
	"dynamodb":      {{name: "table", variable: "AWS_DYNAMODB_TABLE", fallback: "vault-dynamodb-backend"}},
	"s3":            {{name: "bucket", variable: "AWS_S3_BUCKET"}, {name: "path"}},
	"gcs":           {{name: "bucket", variable: "GOOGLE_STORAGE_BUCKET"}},
	"azure":         {{name: "container", variable: "AZURE_BLOB_CONTAINER"}},
	"etcd":          {{name: "path", fallback: "vault"}},
	"transit":       {{name: "key_name", variable: "VAULT_TRANSIT_SEAL_KEY_NAME"}, {name: "mount_path", variable: "VAULT_TRANSIT_SEAL_MOUNT_PATH"}},
	"gcpckms":       {{name: "key_ring", variable: "VAULT_GCPCKMS_SEAL_KEY_RING"}, {name: "crypto_key", variable: "VAULT_GCPCKMS_SEAL_CRYPTO_KEY"}, {name: "project", variable: "GOOGLE_PROJECT"}, {name: "region", variable: "GOOGLE_REGION"}},
	"azurekeyvault": {{name: "vault_name", variable: "VAULT_AZUREKEYVAULT_VAULT_NAME"}, {name: "key_name", variable: "VAULT_AZUREKEYVAULT_KEY_NAME"}},
}

// checkIdentity reports a storage or seal of the same kind that refers to other data or another key.
func (s *Start) checkIdentity(r *Report, topic assess.Topic, next vaulthcl.Block, current running, loaded vaulthcl.Blocks) {
	what := fmt.Sprintf("the settings of %s %q", topic, next.Type)
	for _, one := range identities[next.Type] {
		value, where := next.Attributes[one.name], next.File.Name
		before, known := current.setting(loaded, next.Type, one)
		if one.variable != "" {
			if v := s.Variable(one.variable); v.Err != nil {
				r.skip(topic, what, v.Err)
				continue
			} else if v.Value != "" {
				// An object may have changed since the pod started, and the pod's spec does not show the old value.
				_, observed := current.environment[v.Name]
				value, where, known = v.Value, v.Origin(), known && (v.Source.Name == "" || observed || current.declared && before != "")
			}
		}
		value, before = strings.Trim(cmp.Or(value, one.fallback), "/"), strings.Trim(cmp.Or(before, one.fallback), "/")
		switch {
		case value == before && known:
		case !known:
			r.skip(topic, what, fmt.Errorf("cannot read the values that pod %s started with", current.pod.Name))
		case !podspec.Literal(value):
			r.skip(topic, what, fmt.Errorf("%s may be filled in at startup", one.name))
		default:
			r.failWith("setting-changed/"+one.name, next.Type+":"+before+"-to-"+value, topic, where, "%s of %s %q is %q, but the pods run with %q", one.name, topic, next.Type, value, before)
		}
	}
}
