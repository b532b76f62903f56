//go:build e2e

package size

import (
	"fmt"
	"slices"
	"strings"
)

// The limits of the stack's median outage, as multiples of the chart's or of the floor.
const (
	emptyCrashLimit    = 0.9
	inUseCrashLimit    = 1.0
	emptyElectionLimit = 0.7
	inUseElectionLimit = 1.0
	otherLimit         = 1.1
	floorLimit         = 1.5
)

var rowTitles = map[faultName]string{
	deletion:  "deletion of the active pod",
	drain:     "drain of its node",
	kill:      "SIGKILL",
	partition: "partition of its zone",
	crash:     "crash of all pods",
	stall:     "stalled disk, for up to 30 s",
	block:     "blocked port, for up to 30 s",
}

// hasFloor reports whether a fault's outage is also compared with its floor: the sum of election and idle loading.
func hasFloor(f faultName) bool { return f == kill || f == partition }

type cell struct {
	size  sizeName
	vault vaultName
	fault faultName
}

// samples has the values of a cell's trials that count. Times are in seconds.
type samples struct {
	attempts                   int
	outages, failed, elections []float64
}

// table collects the trials, and prints them as Markdown.
type table struct {
	cells       map[cell]samples
	idleLoading []float64
}

func newTable() *table { return &table{cells: map[cell]samples{}} }

func (t *table) add(m measurement) {
	s := t.cells[m.cell]
	s.attempts++
	if m.err == nil {
		s.outages = append(s.outages, m.Outage.Length().Seconds())
		s.failed = append(s.failed, float64(m.failed()))
		if seconds, known := m.election(); known {
			s.elections = append(s.elections, seconds)
		}
	}
	t.cells[m.cell] = s
}

func (t *table) String() string {
	lines := []string{
		fmt.Sprintf("Median outage (range) and median failed requests of %d trials:", *trials),
		"",
		"| fault | hardened stack: empty | in use | HashiCorp's chart, [hardened](../deploy/chart/README.md): empty | in use |",
		"| --- | --: | --: | --: | --: |",
	}
	for _, f := range *faults {
		row := "| " + rowTitles[f] + " |"
		for _, vault := range []vaultName{stackVault, chartVault} {
			row += fmt.Sprintf(" %s | %s |", t.cells[cell{empty, vault, f}], t.cells[cell{inUse, vault, f}])
		}
		lines = append(lines, row)
	}
	if ratios := t.ratios(); len(ratios) > 0 {
		lines = append(lines, "", "| size | fault | stack | compared with | ratio | limit | |",
			"| --- | --- | --: | --- | --: | --: | --- |")
		lines = append(lines, ratios...)
	}
	return strings.Join(lines, "\n") + "\n"
}

func (s samples) String() string {
	if s.attempts == 0 {
		return "–"
	}
	if len(s.outages) == 0 {
		return fmt.Sprintf("0 of %d trials", *trials)
	}
	text := fmt.Sprintf("%.1f s (%.1f–%.1f), %.0f failed",
		median(s.outages), slices.Min(s.outages), slices.Max(s.outages), median(s.failed))
	if len(s.outages) < *trials {
		text += fmt.Sprintf(", %d of %d trials", len(s.outages), *trials)
	}
	return text
}

// ratios returns a row for each comparison that has samples.
func (t *table) ratios() (rows []string) {
	for _, size := range *sizes {
		for _, f := range *faults {
			stack, chart := t.cells[cell{size, stackVault, f}], t.cells[cell{size, chartVault, f}]
			if len(stack.outages) == 0 {
				continue
			}
			outage := median(stack.outages)
			compare := func(with string, reference, limit float64) {
				ratio, verdict := "–", "met"
				if reference > 0 {
					ratio = fmt.Sprintf("%.2f", outage/reference)
				}
				if outage > limit*reference {
					verdict = "missed"
				}
				rows = append(rows, fmt.Sprintf("| %s | %s | %.2f s | %s | %s | %.1f | %s |",
					size, rowTitles[f], outage, with, ratio, limit, verdict))
			}
			if len(chart.outages) > 0 {
				compare(fmt.Sprintf("chart %.2f s", median(chart.outages)), median(chart.outages), chartLimit(size, f))
			}
			if size == inUse && hasFloor(f) && len(stack.elections) > 0 && len(t.idleLoading) > 0 {
				election, loading := median(stack.elections), median(t.idleLoading)
				compare(fmt.Sprintf("election %.2f s (median of %d) + idle loading %.2f s (of %d)",
					election, len(stack.elections), loading, len(t.idleLoading)), election+loading, floorLimit)
			}
		}
	}
	return rows
}

func chartLimit(size sizeName, f faultName) float64 {
	switch {
	case hasFloor(f) && size == empty:
		return emptyElectionLimit
	case hasFloor(f):
		return inUseElectionLimit
	case f != crash:
		return otherLimit
	case size == empty:
		return emptyCrashLimit
	default:
		return inUseCrashLimit
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
