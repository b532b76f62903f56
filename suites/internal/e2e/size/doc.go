// Package size has the end-to-end test of a large Vault. It requires an empty stack, and leaves it filled.
//
// One run of each step on kind and 2 Intel Xeon cores, with vaultproof's peak memory:
//
//	size                                 fill            audit           quick
//	1,000 mounts, 20,000 leases, 300 MB  267 s, 255 MiB  189 s, 208 MiB  243 s, 246 MiB
//	a tenth of that                      22 s, 336 MiB   25 s, 181 MiB   189 s, 206 MiB
//
// At the full size, the active pod used 870 MiB of memory and 600 MiB of disk. A standby used 160 MiB, and 1.4 GiB
// after it joined.
package size
