// Package e2e runs the nightly CronJob three times with only its own roles, and breaks the active Service before the
// third. The webhook's message must name the cause, the alert must fire, and the retrieved page must show the change.
// A second test runs the CronJob once against a Vault like that of HashiCorp's chart, to which it logs in.
// Two more apply and revoke the output of `vaultproof setup`, and two run its CronJobs: those for a chart's Vault, whose
// truncated backup must reach the webhook and a real Prometheus, and those for the stack.
// The tests require a local Docker daemon, and Debian's packages prometheus and prometheus-pushgateway.
package e2e
