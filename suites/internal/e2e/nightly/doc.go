// Package e2e runs the nightly CronJob three times with only its own roles, and breaks the active Service before the
// third. The webhook's message must name the cause, the alert must fire, and the retrieved page must show the change.
// A second test runs the CronJob once against a Vault like that of HashiCorp's chart, to which it logs in.
// Two more apply and revoke the output of `vaultproof setup`. The tests require a local Docker daemon.
package e2e
