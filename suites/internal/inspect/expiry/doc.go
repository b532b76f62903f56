// Package expiry finds the tokens, certificates and limits that Vault's clients depend on, and evaluates how soon they
// run out. An item that has expired and is in use is a defect. Everything else is at most a warning.
package expiry
