package podspec

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// externalStorage lists the backends that keep the data outside Vault's pods.
var externalStorage = []string{
	"aerospike", "alicloudoss", "azure", "cassandra", "cockroachdb", "consul", "couchdb", "couchdb_transactional", "dynamodb",
	"etcd", "foundationdb", "gcs", "manta", "mssql", "mysql", "oci", "postgresql", "s3", "spanner", "swift", "zookeeper",
}

// UsesDirectory reports whether a storage backend may keep its data in a directory of the pod.
func UsesDirectory(backend string) bool {
	return !strings.HasPrefix(backend, "inmem") && !slices.Contains(externalStorage, backend)
}

// PossibleStorage returns every storage stanza that Vault may use. One that a script may write has no settings.
func (p *Pod) PossibleStorage() vaulthcl.Blocks {
	config := p.Config()
	loaded, _ := config.Parse()
	candidates, _ := Config{Files: config.Candidates}.Parse()
	all := slices.Concat(loaded.EffectiveStorage(), candidates.Storage)
	for _, c := range p.StartContainers() {
		if config.Generated && len(config.Scripted) == 0 {
			script := vaulthcl.File{Name: "a file that container " + c.Name + " writes"}
			all = append(all, vaulthcl.Outline(script, p.Script(c)).Named("storage", "backend")...)
		}
	}
	return all
}

// StoragePath returns the data directory of a storage in Vault's container. It is empty if the directory is unknown or
// the storage has none.
func (p *Pod) StoragePath(vault corev1.Container, storage vaulthcl.Block) string {
	at, env := storage.Attributes["path"], p.Environment(vault)
	if strings.Contains(at, ".Env.") { // bank-vaults expands these, but Vault itself expands nothing
		at = p.Expand(vault, at)
	}
	if storage.Type == "" || storage.Type == "raft" {
		at = cmp.Or(env["VAULT_RAFT_PATH"].Value, env["BAO_RAFT_PATH"].Value, at)
	}
	if at == "" || !UsesDirectory(storage.Type) || strings.Contains(at, "${") {
		return ""
	}
	return p.Absolute(vault, at)
}
