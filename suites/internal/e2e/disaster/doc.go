// Package disaster follows the runbooks in bootstrap/README.md, with the commands that it extracts from that page.
//
// It deploys a Vault next to the stack, with its own key store. The subtest "serving" runs a drill, a refused restore and
// a copy next to it. The subtest "lost" stops all nodes of the kind cluster. While the key store's first region is down, it
// recovers that Vault in a second cluster, and logs the recovery time. It then certifies the Vault, restores snapshots in
// place, and retires the old Vault, which must stay sealed when the first cluster returns.
//
// TestMigration migrates a Vault like that of HashiCorp's chart to a stack in another namespace.
//
//	make e2e NAME=disaster
//	make e2e NAME=disaster ARGS="--seal gcpckms --size in-use"
//
// The test requires Linux and a local Docker daemon. With gcpckms it also requires root, to listen on port 443.
package disaster
