package fill

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
)

// The peak memory of an active Vault, in bytes. Vault caches what it writes, and Go's heap grows to twice its contents.
const (
	baseMemory        = 150e6
	memoryPerMount    = 200e3
	memoryPerPKIMount = 1.3e6 // in addition
	memoryPerObject   = 10e3
	memoryPerDataByte = 2.5
)

// clusterMemory is for everything else on the kind cluster.
const clusterMemory = 2.5e9

// podMemory estimates the memory of the active pod.
func (p *Plan) podMemory() float64 {
	c := p.Counts
	objects := c[report.Policies] + c[report.Entities] + c[report.Aliases] + c[report.Groups] + c[report.Tokens]
	return baseMemory + memoryPerMount*float64(p.TotalMounts()) + memoryPerPKIMount*float64(p.Mounts["pki"]) +
		memoryPerObject*float64(objects) + memoryPerDataByte*float64(c[report.Data])
}

// CheckMemory refuses a size that exceeds the machine's memory or the limit of Vault's container. Both are in bytes,
// and 0 means that there is no known limit. Every pod counts, because each is active at some time.
func (p *Plan) CheckMemory(pods int, machine, limit int64) error {
	if needed := clusterMemory + float64(pods)*p.podMemory(); machine > 0 && needed > float64(machine) {
		return fmt.Errorf("this size requires about %.1f GB of memory (%.1f GB for each Vault pod), but Docker has %.1f GB: "+
			"reduce the size, or add memory", needed/1e9, p.podMemory()/1e9, float64(machine)/1e9)
	}
	if limit > 0 && p.podMemory() > float64(limit) {
		return fmt.Errorf("this size requires about %.1f GB of memory in each Vault pod, but its limit is %.1f GB: "+
			"reduce the size, or test your own manifests with a higher limit", p.podMemory()/1e9, float64(limit)/1e9)
	}
	return nil
}

// checkDisk counts the missing data twice for each pod, because Raft's log has a copy. The pods share Docker's disk.
func (p *Plan) checkDisk(pods int, disk size.Disk) error {
	if needed := 2 * int64(pods) * (p.Counts[report.Data] - disk.Data); needed > disk.Free {
		return fmt.Errorf("this size requires about %.1f GB on Docker's disk, but %.1f GB is free: "+
			"reduce the size, or free disk space", float64(needed)/1e9, float64(disk.Free)/1e9)
	}
	return nil
}
