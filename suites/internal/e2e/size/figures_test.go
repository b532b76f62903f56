//go:build e2e

package size

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

type (
	sizeName  string
	vaultName string
	faultName string
)

const (
	inUse sizeName = "in-use"
	empty sizeName = "empty"

	stackVault vaultName = "stack"
	chartVault vaultName = "chart"

	deletion  faultName = "delete"
	drain     faultName = "drain"
	kill      faultName = "kill"
	partition faultName = "partition"
	crash     faultName = "crash"
	stall     faultName = "stall"
	block     faultName = "block"
)

var (
	// The filled Vaults come first, so that a complete run leaves no data behind.
	sizes  = listFlag("sizes", inUse, empty)
	vaults = listFlag("vaults", stackVault, chartVault)
	faults = listFlag("faults", deletion, drain, kill, partition, crash, stall, block)

	trials      = flag.Int("trials", 5, "trials of each fault, for each Vault and size")
	keepSandbox = flag.Bool("keep-sandbox", false, "leave the chart's Vault running, so that the next run reuses it")
)

// listFlag defines a flag that selects some of the values, and keeps their order.
func listFlag[Name ~string](name string, all ...Name) *[]Name {
	selected := all
	flag.Func(name, fmt.Sprintf("comma-separated selection of %s (default all)", all), func(list string) error {
		given := strings.Split(list, ",")
		for _, item := range given {
			if !slices.Contains(all, Name(item)) {
				return fmt.Errorf("unknown name %q: use %s", item, all)
			}
		}
		selected = slices.DeleteFunc(slices.Clone(all), func(n Name) bool { return !slices.Contains(given, string(n)) })
		return nil
	})
	return &selected
}

// BenchmarkFigures prints the manual's table of outages. It fails if a fault has no witness, a Vault does not recover,
// or a write is lost. It does not assert any duration, because those depend on the machine.
func BenchmarkFigures(b *testing.B) {
	if *trials < 1 {
		b.Fatalf("--trials is %d: set at least 1", *trials)
	}
	// Without this, an interrupt would leave a node cordoned or a zone partitioned.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	b.Cleanup(stop)
	artifacts := harness.Reports(b, "figures")
	run := &figuresRun{
		b: b, cluster: newKindCluster(ctx, b), table: newTable(),
		journals: filepath.Join(artifacts, "journals"),
		dir:      filepath.Join(artifacts, time.Now().UTC().Format("20060102t150405")),
	}
	if slices.Contains(*vaults, chartVault) {
		run.cluster.renderChart(ctx)
	}
	harness.Must(b, os.MkdirAll(run.dir, 0o755))
	progress("saving the logs and the table in %s", run.dir)
	for _, size := range *sizes {
		run.measure(ctx, size)
		if ctx.Err() != nil {
			b.Fatal("the run was interrupted")
		}
	}
}

// figuresRun is one run of BenchmarkFigures.
type figuresRun struct {
	b       *testing.B
	cluster *kindCluster
	table   *table
	// journals is the same in every run, so that a run can undo the faults of a killed one.
	journals string
	// dir receives the logs and the table.
	dir string

	// size and subjects are what is being measured.
	size     sizeName
	subjects []*subject
}

// measure runs all trials of one size, and prints the table so far.
func (r *figuresRun) measure(ctx context.Context, size sizeName) {
	r.size, r.subjects = size, nil
	for _, name := range *vaults {
		progress("%s %s: preparing Vault", size, name)
		s := &subject{name: name, vault: r.cluster.prepare(ctx, name, size)}
		defer closeKeyStore(s.vault)
		r.subjects = append(r.subjects, s)
	}
	for _, s := range r.subjects {
		active, err := s.settle(ctx)
		harness.Must(r.b, err)
		progress("%s %s: Vault %s is ready", size, s.name, active.Version)
	}
	r.measureIdleLoading(ctx)
	for _, s := range r.subjects {
		harness.Must(r.b, s.startLoad(ctx, r.b, filepath.Join(r.journals, string(s.name))))
	}
	order := slices.Clone(r.subjects)
	for n := 1; n <= *trials; n++ {
		for _, f := range *faults {
			for _, s := range order {
				if ctx.Err() == nil {
					r.record(r.trial(ctx, s, f, n))
				}
			}
		}
		slices.Reverse(order)
	}
	text := r.table.String()
	fmt.Printf("\n%s\n", text)
	r.save("figures.md", text)
	for _, s := range r.subjects {
		r.verifyWrites(context.WithoutCancel(ctx), s)
	}
}

// measureIdleLoading must run before the load starts. Only the ratios of SIGKILL and the partition need it.
func (r *figuresRun) measureIdleLoading(ctx context.Context) {
	s := r.subjects[0]
	if r.size != inUse || s.name != stackVault || !slices.ContainsFunc(*faults, hasFloor) {
		return
	}
	for range stepDowns {
		loading, err := s.idleLoading(ctx)
		if err != nil {
			r.b.Errorf("measuring the idle loading of the stack: %v", err)
			continue
		}
		progress("%s %s: idle loading took %.2f s", r.size, s.name, loading.Seconds())
		r.table.idleLoading = append(r.table.idleLoading, loading.Seconds())
	}
}

// record reports a trial. One that failed fails the benchmark, but does not end it.
func (r *figuresRun) record(m measurement) {
	progress("%s", m)
	r.table.add(m)
	if len(m.log) > 0 {
		r.save(fmt.Sprintf("%s-%s-%s-%d.log", m.size, m.vault, m.fault, m.n), m.log.String())
	}
	if m.err != nil {
		r.b.Errorf("%s does not count: %v", m.name(), m.err)
	}
}

func (r *figuresRun) save(name, text string) {
	err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644)
	if err != nil {
		r.b.Error(err)
	}
}

// verifyWrites stops the load, and requires that Vault has every write that it acknowledged.
func (r *figuresRun) verifyWrites(ctx context.Context, s *subject) {
	recreated := r.size == inUse && slices.Contains(*sizes, empty)
	removed := s.name == chartVault && !*keepSandbox
	if recreated || removed {
		s.load.Abandon() // Vault would delete the load's keys one by one
	}
	result, err := s.load.Stop(ctx)
	switch {
	case len(result.Lost) > 0:
		r.b.Errorf("%s %s lost %d acknowledged writes, first %s", r.size, s.name, len(result.Lost), result.Lost[0])
	case result.Acknowledged == 0:
		r.b.Errorf("%s %s: no write was verified", r.size, s.name)
	default:
		progress("%s %s: none of %d acknowledged writes was lost", r.size, s.name, result.Acknowledged)
	}
	if err != nil {
		r.b.Errorf("%s %s: stopping the load: %v", r.size, s.name, err)
	}
}

// progress prints a line at once, with the time.
func progress(format string, args ...any) {
	fmt.Println(time.Now().UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// clock formats a time as in the saved logs.
func clock(t time.Time) string { return t.UTC().Format("15:04:05.000Z") }
