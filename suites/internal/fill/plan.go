// Package fill adds synthetic data to a test Vault until it has a given size.
package fill

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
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
	items := strings.Split(input, ",")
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
	given := map[string]int64{}
	for _, item := range items {
		name, value, _ := strings.Cut(strings.TrimSpace(item), "=")
		n, err := parseCount(name, value)
		_, repeated := given[name]
		switch {
		case err != nil:
			return fmt.Errorf("%q: %w, as in %s", item, err, example)
		case repeated:
			return fmt.Errorf("%q: specify %s only once", item, name)
		case slices.Contains(report.Quantities(), report.Quantity(name)):
			p.Counts[report.Quantity(name)] = n
		case slices.Contains(mountTypes, name):
			p.Mounts[name] = n
		case name != "mounts":
			return fmt.Errorf("%q: unknown name: use mounts, one of %v, or a type of mount %v", item, report.Quantities(), mountTypes)
		}
		given[name] = n
	}
	total, hasTotal := given["mounts"]
	if !hasTotal {
		return nil
	}
	rest := total - p.TotalMounts()
	if rest < 0 {
		return fmt.Errorf("mounts=%d is less than the %d mounts whose type is specified: raise or omit it", total, p.TotalMounts())
	}
	for mountType, percent := range defaultMix {
		if _, fixed := given[mountType]; !fixed {
			p.Mounts[mountType] += rest * percent / 100
		}
	}
	p.Mounts["kv-v2"] += total - p.TotalMounts()
	return nil
}

func parseCount(name, value string) (int64, error) {
	if report.Quantity(name) != report.Data {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n < 0 || n > maxCount {
			return 0, errors.New("expected a name and a count without separators")
		}
		return n, nil
	}
	for unit, bytes := range map[string]float64{"MB": 1e6, "GB": 1e9, "MiB": 1 << 20, "GiB": 1 << 30} {
		number, hasUnit := strings.CutSuffix(value, unit)
		if n, err := strconv.ParseFloat(number, 64); hasUnit && err == nil && n >= 0 && n*bytes <= maxCount {
			return int64(n * bytes), nil
		}
	}
	return 0, errors.New("expected a size in MB, GB, MiB or GiB")
}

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
