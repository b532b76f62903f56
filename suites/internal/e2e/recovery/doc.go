// Package recovery follows the runbooks for a lost quorum and for replacing the CA, on the stack of `make up` with
// either seal. It extracts the commands from the pages, and runs `vaultproof up` in place of `vaultproof deploy`.
package recovery
