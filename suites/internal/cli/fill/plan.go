// Package fill adds synthetic data to a test Vault until it has a given size.
package fill

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
)

const (
	example = "mounts=100,policies=100,entities=200,leases=2000,data=30MB"
	// maxCount is beyond any machine, and keeps sums from overflowing.
	maxCount = 1e15
)

// mountTypes are in every build of Vault, and contact no other service while they are not configured.
var mountTypes = strings.Fields(`kv kv-v2 pki transit database ssh totp
	auth/approle auth/cert auth/jwt auth/kubernetes auth/oidc auth/userpass`)

// defaultMix is the percentage of each type among mounts whose type is not specified. The rest is kv-v2.
var defaultMix = map[string]int64{"pki": 10, "transit": 10, "database": 10, "auth/approle": 10}

// Plan is the size that a Vault must reach. Synthetic states what the data does not imitate.
type Plan struct{ report.Size }

// Parse reads a comma-separated list of counts, such as mounts=100,data=30MB. Its first item may instead be a
// report.json or its directory, whose size the counts then override.
func Parse(input string) (*Plan, error) {
	p := &Plan{report.Size{Mounts: map[string]int64{}, Counts: map[report.Quantity]int64{}}}
	items := splitItems(input)
	if _, err := os.Stat(input); err == nil {
		items = []string{input}
	}
	if _, err := os.Stat(items[0]); err == nil || !strings.Contains(items[0], "=") {
		err := p.readReport(items[0])
		if err != nil {
			return nil, fmt.Errorf("%w: pass the report.json of an audit with a Vault token, or counts such as %s", err, example)
		}
		items = items[1:]
	}
	err := p.readCounts(items)
	if err != nil {
		return nil, err
	}
	p.complete()
	return p, nil
}

// digitGroup matches what follows a comma within a number.
var digitGroup = regexp.MustCompile(`^\d[^=]*$`)

// splitItems splits at the commas that are not within a number, and drops empty items after the first.
func splitItems(input string) (items []string) {
	for part := range strings.SplitSeq(input, ",") {
		switch last := len(items) - 1; {
		case last >= 0 && strings.Contains(items[last], "=") && digitGroup.MatchString(part):
			items[last] += "," + part
		case last < 0 || strings.TrimSpace(part) != "":
			items = append(items, strings.TrimSpace(part))
		}
	}
	return items
}

func (p *Plan) readReport(path string) error {
	read := report.Read
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		read = report.Load
	}
	r, err := read(path)
	if err != nil {
		return err
	}
	if r.Target.Size == nil || r.Target.Size.Mounts == nil {
		return fmt.Errorf("the report %s does not state Vault's size", path)
	}
	maps.Copy(p.Mounts, r.Target.Size.Mounts)
	maps.Copy(p.Counts, r.Target.Size.Counts)
	for _, n := range slices.AppendSeq(slices.Collect(maps.Values(p.Mounts)), maps.Values(p.Counts)) {
		if n < 0 || n > maxCount {
			return fmt.Errorf("the report %s has the invalid count %d in target.size", path, n)
		}
	}
	return nil
}

func (p *Plan) readCounts(items []string) error {
	reported, given := maps.Clone(p.Counts), map[string]bool{}
	var mounts int64
	for _, item := range items {
		name, n, err := parseItem(item)
		switch {
		case err != nil:
			return fmt.Errorf("%q: %w", item, err)
		case given[name]:
			return fmt.Errorf("%q: specify %s only once", item, name)
		case name == "mounts":
			mounts = n
		case slices.Contains(mountTypes, name):
			p.Mounts[name] = n
		default:
			p.Counts[report.Quantity(name)] = n
		}
		given[name] = true
	}
	p.adjustDependentCounts(reported, given)
	if !given["mounts"] {
		return nil
	}
	return p.setTotalMounts(mounts, given)
}

func parseItem(item string) (name string, n int64, err error) {
	name, value, found := strings.Cut(item, "=")
	name = strings.ToLower(strings.TrimSpace(name))
	parse := bounded.ParseCount
	switch {
	case !found:
		return "", 0, errors.New("only the first item can be a report; the others must be counts such as " + example)
	case report.Quantity(name) == report.Data:
		parse = bounded.ParseSize
	case name != "mounts" && !slices.Contains(mountTypes, name) && !slices.Contains(report.Quantities(), report.Quantity(name)):
		names := "mounts"
		for _, quantity := range report.Quantities() {
			names += ", " + string(quantity)
		}
		return "", 0, fmt.Errorf("unknown name: use %s, or a type of mount (%s)", names, strings.Join(mountTypes, ", "))
	}
	n, err = parse(value)
	switch {
	case err != nil:
		return "", 0, fmt.Errorf("%s %w", name, err)
	case n > maxCount:
		return "", 0, fmt.Errorf("%s is more than any machine can hold: reduce it", name)
	}
	return name, n, nil
}

// adjustDependentCounts keeps the other counts of a report from undoing one that was given. Every token has a lease,
// and every alias has an entity.
func (p *Plan) adjustDependentCounts(reported map[report.Quantity]int64, given map[string]bool) {
	follows := func(dependent, q report.Quantity) bool {
		return given[string(q)] && !given[string(dependent)] && reported[dependent] > 0
	}
	if follows(report.Tokens, report.Leases) {
		p.Counts[report.Tokens] = min(reported[report.Tokens], p.Counts[report.Leases])
	}
	if follows(report.Leases, report.Tokens) {
		p.Counts[report.Leases] = p.Counts[report.Tokens] + max(0, reported[report.Leases]-reported[report.Tokens])
	}
	if follows(report.Aliases, report.Entities) && p.Counts[report.Entities] < reported[report.Entities] {
		p.Counts[report.Aliases] = scaled(reported[report.Aliases], p.Counts[report.Entities], reported[report.Entities])
	}
}

// setTotalMounts adds or removes mounts of the types that were not given. A report's types keep their proportions.
func (p *Plan) setTotalMounts(total int64, given map[string]bool) error {
	var fixed int64
	for mountType, n := range p.Mounts {
		if given[mountType] {
			fixed += n
		}
	}
	if total < fixed {
		return fmt.Errorf("mounts=%d is less than the %d mounts whose type is specified: raise or omit it", total, fixed)
	}
	current := p.TotalMounts()
	for mountType, n := range p.Mounts {
		if total < current && !given[mountType] {
			p.Mounts[mountType] = scaled(n, total-fixed, current-fixed)
		}
	}
	for mountType, percent := range defaultMix {
		if total > current && !given[mountType] {
			p.Mounts[mountType] += (total - current) * percent / 100
		}
	}
	rest := "kv-v2"
	if given[rest] {
		rest = "kv"
	}
	p.Mounts[rest] += total - p.TotalMounts()
	return nil
}

// scaled returns n*part/total, whose product can overflow an integer.
func scaled(n, part, total int64) int64 { return int64(float64(n) * float64(part) / float64(total)) }

// complete replaces what cannot be created with the closest equivalent, and describes the differences.
func (p *Plan) complete() {
	p.Synthetic = "Vault's data is synthetic, and every lease is a token. It does not imitate the contents of mounts, " +
		"external systems, namespaces, expiring leases, client traffic or hardware."
	var replaced int64
	for mountType, n := range maps.Clone(p.Mounts) {
		if slices.Contains(mountTypes, mountType) {
			continue
		}
		substitute := "database"
		if strings.HasPrefix(mountType, "auth/") {
			substitute = "auth/approle"
		}
		delete(p.Mounts, mountType)
		p.Mounts[substitute] += n
		replaced += n
	}
	if replaced > 0 {
		p.Synthetic += fmt.Sprintf(" Database and AppRole mounts replace %d of other types.", replaced)
	}
	if leases := max(p.Counts[report.Leases], p.Counts[report.Tokens]); leases > 0 {
		p.Counts[report.Leases], p.Counts[report.Tokens] = leases, leases
	}
	if _, known := p.Counts[report.Aliases]; !known && p.Counts[report.Entities] > 0 {
		p.Counts[report.Aliases] = p.Counts[report.Entities] // as after logins
	}
	if unknown := p.Unknown(); len(unknown) > 0 {
		p.Synthetic += " Not specified, so not filled: " + strings.Join(unknown, ", ") + "."
	}
}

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
