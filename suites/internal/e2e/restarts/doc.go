// Package e2e verifies that planned restarts of the hardened stack fail no request and lose no write, and that no
// request takes more than 2 s (4 s if Raft needs a second election). vault/api clients without retries send 25 requests
// per second each through the Service and the ingress, and kube-proxy has its default minSyncPeriod. The subtests are:
//
//   - older-release: deletions of the active pod on 1.21.4
//   - upgrade: to the default version
//   - deletions and drains: 3 each, or --restarts
//   - sidecar: a crash loop with the kubelet's default backoff, after which another pod must take over within 15 s
//
// The first two recreate the stack, which deletes Vault's data. With --kubeconfig, the test runs only the deletions on
// the existing stack of that cluster, which needs a node without Vault.
//
//	make e2e NAME=restarts ARGS="-test.run=TestRestarts/drains --restarts 10"
//	make e2e NAME=restarts ARGS="--kubeconfig /path/to/file"
package e2e
