// Package size has the end-to-end test of a large Vault. It requires an empty stack, and leaves it filled.
//
// vaultproof's peak memory in one run of each step:
//
//	size                                 fill     audit    quick
//	1,000 mounts, 20,000 leases, 300 MB  255 MiB  208 MiB  246 MiB
//	a tenth of that                      336 MiB  181 MiB  206 MiB
//
// # The duration of each job
//
// BenchmarkJobs times each job on an empty stack, fills it, and times them again. --sizes selects one size, and
// -test.bench=Jobs//gate one job. The figures are under "Benchmarks" in fixtures/README.md.
//
//	make e2e NAME=size E2E_TIMEOUT=2h ARGS='-test.run=NONE -test.bench=Jobs'
//
// # The measured outages
//
// BenchmarkFigures runs the stack and HashiCorp's hardened chart on the same nodes, and injects each fault into them
// in alternation. It fills both, measures them, recreates them empty, and measures them again. This deletes the
// stack's data. VAULT_CHART is the absolute path of a checkout of the chart.
//
//	make figures VAULT_CHART=$PWD/../vault-helm
//
// It prints a line for each trial, and saves the table and the pods' logs of each trial in artifacts/size/figures.
// These flags in ARGS shorten a run:
//
//	--sizes in-use,empty                        only "empty" recreates a Vault, and only a filled one
//	--vaults stack,chart
//	--faults delete,drain,kill,partition,crash,stall,block
//	--trials 5
//	--keep-sandbox                              the next run reuses the chart's Vault and its data
package size
