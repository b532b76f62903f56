// Package oracle is the end-to-end test that compares the answers of the upgrade gate with real upgrades. For
// each row it deploys a Vault on the kind cluster, runs the gate or only its check, and then
// upgrades the Vault. After GO, Vault must serve its clients. After NO, it must fail as predicted.
//
// The upgrades go from 1.19.0 to 1.21.4 to 2.0.1, and require a conda client. The rows are grouped as
// sound, defect and shape:
//
//	make e2e NAME=oracle
//	make e2e NAME=oracle ARGS=-test.run=TestOracle/defect/tls
package oracle
