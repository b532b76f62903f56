package vaultcopy

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

func received(t testing.TB, content io.Reader) *Archive {
	t.Helper()
	file, err := snapshotfile.Stream(t.Context(), func() (io.ReadCloser, error) { return io.NopCloser(content), nil })
	a, err := NewArchive("standard input", file, err)
	must(t, err)
	t.Cleanup(a.Close)
	return a
}

// drillOn is a drill in a copy that runs as local processes.
func drillOn(t testing.TB, c *raftCopy, o *original, a *Archive) (*Result, error) {
	must(t, a.openWith(t.Context(), o))
	r := &session{original: o, past: a.past(), result: newResult("", Options{Archive: a, MaxAge: time.Hour})}
	r.backup = r.past
	err := r.exercise(t.Context(), c, &r.result.Back, 0, forRollback)
	return r.result, err
}

func TestDrill(t *testing.T) {
	t.Parallel()
	o, root := startOriginal(t, launch{})
	const secret = "a-value-that-no-report-may-have"
	_, err := root.Logical().Write("kv/data/db", map[string]any{"data": map[string]any{"password": secret}})
	must(t, err)
	_, content := saveBackup(t, root)
	key := o.unseal[0]
	otherKey := []byte(base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32)))
	emptyCopy := launch{count: 1, edit: adding(t, allowRootGeneration)}

	t.Run("only the keys are known", func(t *testing.T) {
		g := NewWithT(t)
		decoded, err := base64.StdEncoding.DecodeString(string(key))
		must(t, err)
		// The Vault in a sandbox has other numbers of keys, and the user's file may have those of an earlier rekey.
		standIn := &original{shares: 5, threshold: 3, unseal: [][]byte{otherKey, hex.AppendEncode(nil, decoded)}}
		var result *Result
		emptyCopy.use(t, func(c *raftCopy) (err error) {
			result, err = drillOn(t, c, standIn, received(t, bytes.NewReader(content)))
			return err
		})
		g.Expect(result.Report().Answer()).To(Equal(report.Go), "%+v", result)
		g.Expect(result.Compared).To(HaveKeyWithValue(string(partVersions), 2))
		g.Expect(result.Compared).To(HaveKeyWithValue(string(behavior.KV), BeNumerically(">=", 2)))
		g.Expect(result.Compared).To(HaveKey(string(behavior.PKI)))
		stored, err := json.Marshal(result.Report())
		must(t, err)
		g.Expect(string(stored)).NotTo(Or(ContainSubstring(secret), ContainSubstring(string(key)), ContainSubstring("hvs.")))
	})

	t.Run("another Vault with the same keys", func(t *testing.T) {
		other := &original{clusterID: "another", unseal: o.unseal}
		_, err := drillOn(t, emptyCopy.start(t), other, received(t, bytes.NewReader(content)))
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("belongs to the Vault with cluster ID " + o.clusterID)))
	})

	for cause, c := range map[string]struct {
		content []byte
		keys    [][]byte
	}{
		"it is empty":                {nil, o.unseal},
		"it is truncated after 1000": {content[:1000], o.unseal},
		"it is truncated after":      {content[:len(content)-1], o.unseal},
		"an error response":          {[]byte("<Error>AccessDenied</Error>"), o.unseal},
		"the keys do not unseal":     {content, [][]byte{otherKey}},
		"requires 1 unseal key":      {content, nil},
	} {
		t.Run(cause, func(t *testing.T) {
			g := NewWithT(t)
			result := Precheck(t.Context(), Options{Archive: received(t, bytes.NewReader(c.content)), Keys: c.keys})
			g.Expect(result).NotTo(BeNil())
			g.Expect(result.Report().Answer()).To(Equal(report.No))
			g.Expect(result.Back.Refused).To(ConsistOf(HaveField("What", ContainSubstring(cause))))
		})
	}

	t.Run("the gate has the keys of several rekeys", func(t *testing.T) {
		several := *o
		several.unseal = [][]byte{otherKey, key}
		p, err := several.takeSnapshot(t.Context(), time.Minute)
		must(t, err)
		defer p.snapshot.Close()
		NewWithT(t).Expect(several.unseal[0]).To(Equal(key))
	})

	t.Run("another seal", func(t *testing.T) {
		err := received(t, bytes.NewReader(content)).openWith(t.Context(), &original{seal: &sealAccess{}})
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("belongs to another Vault")))
	})

	t.Run("a newer version", func(t *testing.T) {
		err := received(t, bytes.NewReader(content)).openWith(t.Context(), &original{version: "1.12.0", unseal: o.unseal})
		NewWithT(t).Expect(err).To(And(MatchError(errUnusable), MatchError(ContainSubstring("drill with that version"))))
	})

	t.Run("an audit device that logs plaintext", func(t *testing.T) {
		g := NewWithT(t)
		device := &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": "discard", "log_raw": "true"}}
		must(t, root.Sys().EnableAuditWithOptions("raw", device))
		path, _ := saveBackup(t, root)
		result := Precheck(t.Context(), Options{Archive: openBackup(t, path), Keys: o.unseal})
		g.Expect(result.Report().Answer()).To(Equal(report.CannotTell))
		g.Expect(result.Back.Untried).To(ContainSubstring("raw/ without log_raw"))
		g.Expect(o.withRoot(t.Context(), verifyToken)).To(MatchError(ContainSubstring("raw/ without log_raw")), "the gate")
	})
}

func TestAnOutdatedBackupFailsTheDrill(t *testing.T) {
	for maxAge, want := range map[time.Duration]report.Answer{0: report.Go, 10 * time.Hour: report.Go, 8 * time.Hour: report.No} {
		g := NewWithT(t)
		r := newResult("1.21.4", Options{Archive: &Archive{name: "a.snap", taken: time.Now().Add(-9 * time.Hour)}, MaxAge: maxAge})
		summary := r.Report()
		g.Expect(summary.Answer()).To(Equal(want))
		g.Expect(summary.Upgrade.Answer).To(BeEquivalentTo(want))
		var printed strings.Builder
		must(t, report.Summary(&printed, summary))
		g.Expect(strings.Contains(printed.String(), "The backup is outdated")).To(Equal(want == report.No), printed.String())
	}
}

func TestADrillShowsOneCountOfEachKind(t *testing.T) {
	g, r := NewWithT(t), newResult("1.21.4", Options{Archive: &Archive{name: "a.snap"}})
	r.noteAutoUnseal(&keyService{host: "kms", port: 443})
	r.SnapshotBytes, r.Compared = 1000, map[string]int{string(partEngines): 7, string(partLogins): 2, string(partTokens): 7}
	r.addRequests(&behavior.Result{
		Compared: map[behavior.Area]int{behavior.KV: 20, behavior.PathForms: 3},
		Omitted:  []behavior.Omission{{What: behavior.Unsampled, Why: "the sample has 6 of 8 tokens"}},
		Coverage: report.UpgradeCoverage{Mounts: report.ComparedObjects{Compared: 4, NotCompared: []string{"ldap/"}}},
	}, true, &r.Back)
	var printed strings.Builder
	must(t, report.VerboseSummary(&printed, r.Report()))
	g.Expect(printed.String()).To(MatchRegexp(`(?s)4 of 5 mounts used.*Contents: 5 mounts, 7 tokens\..*20 kv requests\..*probes a sample`))
	g.Expect(printed.String()).NotTo(MatchRegexp(`8 tokens|unusual paths|cluster-wide|etwork isolation|NetworkPolicy|leader change`))
}

func TestADrillRecordsUnverifiedIsolation(t *testing.T) {
	g, r := NewWithT(t), newResult("1.21.4", Options{Archive: &Archive{name: "a.snap"}})
	r.noteUnprobed(map[string]string{"the Kubernetes API server": "the probe proves nothing"})
	stored := r.Report()
	g.Expect(stored.Drill).NotTo(BeNil())
	g.Expect(stored.Upgrade.NotChecked).To(ContainElement("isolation from the Kubernetes API server: the probe proves nothing"))
	g.Expect(stored.Answer()).To(Equal(report.Go))
}

func TestADrillWithoutARootTokenIsInconclusive(t *testing.T) {
	for accepted, want := range map[string]report.Answer{DrillID: report.CannotTell, report.RehearseKeysID: report.Go} {
		r := newResult("1.21.4", Options{Archive: &Archive{}, Accepted: []report.Acceptance{{Check: accepted, Until: "2999-01-01"}}})
		r.OmitRootProbes(io.EOF)
		g := NewWithT(t)
		g.Expect(r.Report().Answer()).To(Equal(want))
	}
}

var backupMiB = flag.Int("backup-mib", 10, "size of the smaller backup in BenchmarkDrill")

// BenchmarkDrill streams a backup, and one of ten times its size, into a copy with three Vault processes. live-MiB is the
// peak of this process's live heap.
//
//	go test ./suites/internal/vaultcopy -run '^$' -bench Drill -benchtime 1x
func BenchmarkDrill(b *testing.B) {
	o, root := startOriginal(b, launch{})
	must(b, root.Sys().Mount("large", &api.MountInput{Type: "kv"}))
	root.SetClientTimeout(0)
	asInACopy := func(config string) string {
		files := map[string]string{"config": adding(b, allowRootGeneration)(config)}
		must(b, setTimeouts(files))
		return files["config"]
	}
	written := 0
	for _, mib := range []int{*backupMiB, 10 * *backupMiB} {
		for value := make([]byte, 192<<10); written < 4*mib; written++ { // 256 KiB in base64
			_, _ = rand.Read(value) // it never fails
			_, err := root.Logical().Write(fmt.Sprint("large/", written), map[string]any{"value": value})
			must(b, err)
		}
		file, err := os.CreateTemp(b.TempDir(), "")
		must(b, err)
		defer file.Close()
		must(b, root.Sys().RaftSnapshot(file))
		b.Run(fmt.Sprint(mib, "MiB"), func(b *testing.B) {
			peak := watchHeap()
			for b.Loop() {
				_, err := file.Seek(0, io.SeekStart)
				must(b, err)
				c := launch{count: copyReplicas, edit: asInACopy}.start(b)
				result, err := drillOn(b, c, &original{unseal: o.unseal}, received(b, file))
				must(b, err)
				NewWithT(b).Expect(result.Report().Answer()).To(Equal(report.Go))
			}
			b.ReportMetric(float64(peak())/(1<<20), "live-MiB")
		})
	}
}

// watchHeap samples the live heap until its result is called.
func watchHeap() (peak func() uint64) {
	var most uint64
	var sampling sync.WaitGroup
	stop := make(chan struct{})
	sampling.Go(func() {
		for ticks := time.Tick(200 * time.Millisecond); ; {
			select {
			case <-stop:
				return
			case <-ticks:
				var stats runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&stats)
				most = max(most, stats.HeapAlloc)
			}
		}
	})
	return func() uint64 {
		close(stop)
		sampling.Wait()
		return most
	}
}
