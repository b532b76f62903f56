// Package recovery follows the runbooks for a lost quorum, the CA and the keys, on the stack of `make up` with
// either seal. It extracts the commands from the pages, and runs `vaultproof up` in place of `vaultproof deploy`.
// It also tests what the stack does unattended: it renews its certificate, and keeps its audit records.
package recovery
