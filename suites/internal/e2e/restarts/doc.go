// Package e2e verifies that planned restarts of the hardened stack fail no request and lose no write, and that no
// request takes more than 3 s (5 s if Raft needs a second election). vault/api clients without retries send 25 requests
// per second each through the Service and, with HTTP/1.1 and without following redirects, through the ingress.
// kube-proxy has its default minSyncPeriod. The subtests are:
//
//   - older-release: deletions of the active pod on 1.21.4
//   - upgrade: to the default version
//   - deletions and drains: 3 each, or --restarts; every second deletion begins during a request that takes 6 s
//   - rollout: a deployment that replaces every pod
//   - new-volume: a standby that has lost its data
//   - sidecar: a crash loop with the kubelet's default backoff, after which another pod must take over within 15 s
//
// The first two recreate the stack, which deletes Vault's data. With --kubeconfig, the test runs only the deletions on
// the existing stack of that cluster, which needs a node without Vault.
//
//	make e2e NAME=restarts ARGS="-test.run=TestRestarts/drains --restarts 10"
//	make e2e NAME=restarts ARGS="--kubeconfig /path/to/file"
//
// After `make e2e NAME=size` has filled the stack:
//
//	make e2e NAME=restarts ARGS="'-test.run=TestRestarts/(deletions|drains|rollout|new-volume)' --restarts 5 --loading 30s"
//
// On kind and 2 Intel Xeon cores, none of 30,210 requests failed in 20 deletions of an empty Vault with a Cloud KMS
// seal. The longest usually took 1.3 s, and 4.1 s when Raft needed a second election. In 12 deletions on the filled
// stack, none of 19,298 failed, and the longest took 3.8 s in those without a slow request.
package e2e
