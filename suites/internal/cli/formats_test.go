package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// releasedRuns are the releases of which testdata has a run, each with the word that its rejudge printed for a
// guarantee that held. The code of the release wrote the run; judgement.txt is the output of its rejudge.
var releasedRuns = map[string]string{
	"587d857": "kept", "994a0ac": "passed", "56bb42a": "passed", "632afa0": "passed", "1455cd5": "passed", "2a22b93b": "passed",
	"f58192fb": "passed", "86b15dfc": "passed",
}

// releasedRun returns a copy of the files of a release.
func releasedRun(t *testing.T, release string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", release))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestAReleasedRunGetsTheSameJudgment compares the verdict and, for each guarantee, the result and the number of
// operations that it is based on. The wording is not compared.
func TestAReleasedRunGetsTheSameJudgment(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	judgment := func(text, passed string) (results []string) {
		for _, match := range regexp.MustCompile(`(?m)^(verdict: .*)|  `+passed+` +(\d+) `).FindAllStringSubmatch(text, -1) {
			results = append(results, match[1]+match[2])
		}
		return results
	}
	for release, passed := range releasedRuns {
		dir := releasedRun(t, release)
		out, _, err := execute(t, "rejudge", dir)
		if err != nil {
			t.Fatalf("%s: %v", release, err)
		}
		want := judgment(string(readFile(t, dir, "judgement.txt")), passed)
		if got := judgment(out, "passed"); len(want) < 10 || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q in:\n%s", release, got, want, out)
		}
	}
}

// TestAReleasedRunLosesNoField reads each file, writes it again, and compares the values.
func TestAReleasedRunLosesNoField(t *testing.T) {
	for release := range releasedRuns {
		then, now := releasedRun(t, release), t.TempDir()
		ops, err := history.Load(filepath.Join(then, history.File))
		testutil.Must(t, err)
		testutil.Must(t, history.Save(filepath.Join(now, history.File), ops))
		final, err := history.LoadFinal(filepath.Join(then, history.FinalFile))
		testutil.Must(t, err)
		testutil.Must(t, history.SaveFinal(filepath.Join(now, history.FinalFile), final))

		var events bytes.Buffer
		log := timeline.New(&events)
		testutil.Must(t, timeline.Scan(bytes.NewReader(readFile(t, then, timeline.File)), log.Append))
		testutil.Must(t, os.WriteFile(filepath.Join(now, timeline.File), events.Bytes(), 0o600))

		r, err := report.Load(then)
		testutil.Must(t, err)
		requireFields(t, then, report.JSONFile, r)
		testutil.Must(t, report.Write(now, r, log.Events())) // also renders the HTML page

		files := []string{history.File, history.FinalFile, timeline.File}
		if len(r.Categories) == 0 { // Write computes their text again, and its wording may change
			files = append(files, report.JSONFile)
		}
		for _, name := range files {
			before, after := values(t, readFile(t, then, name)), values(t, readFile(t, now, name))
			if len(before) == 0 || !holds(after, before) {
				t.Errorf("%s of release %s has %d values, which changed when it was read and written:\n%s", name, release, len(before), readFile(t, now, name))
			}
		}
	}
}

// requireFields requires that the JSON of value has every field of a released JSON or YAML file, with the same value.
func requireFields[T any](t *testing.T, dir, name string, value T) {
	t.Helper()
	before, err := readFile(t, dir, name), error(nil)
	if filepath.Ext(name) == ".yaml" {
		before, err = yaml.YAMLToJSON(before)
	}
	var after bytes.Buffer
	if err := errors.Join(err, printJSON(&after, value)); err != nil {
		t.Fatal(err)
	}
	if !holds(values(t, after.Bytes()), values(t, before)) {
		t.Errorf("a field of the released %s was removed, renamed or changed; the file is now read as:\n%s", name, &after)
	}
}

// TestReleasedJournalListsOpenFaults reads the journal of a run that was killed during a fault.
func TestReleasedJournalListsOpenFaults(t *testing.T) {
	open, broken, err := fault.Open(bytes.NewReader(readFile(t, releasedRun(t, "587d857"), fault.JournalFile)))
	want := fault.Ref{Kind: "PodChaos", Namespace: "vault", Name: "vaultproof-res-01"}
	if err != nil || len(broken) > 0 || len(open) != 1 || open[0].Ref != want || open[0].Run != "20261123-091240-7f3a" || open[0].Cluster == "" {
		t.Errorf("open is %+v, broken %q (%v); want %s with its run and cluster", open, broken, err, want)
	}
}

func readFile(t *testing.T, dir, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// values decodes JSON values that follow each other.
func values(t *testing.T, text []byte) []any {
	t.Helper()
	var all []any
	for in := json.NewDecoder(bytes.NewReader(text)); ; {
		in.UseNumber() // a float64 cannot hold Unix nanoseconds exactly
		var value any
		if err := in.Decode(&value); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, value)
	}
}

// holds reports whether after contains everything in before. It may have additional fields.
func holds(after, before any) bool {
	switch before := before.(type) {
	case map[string]any:
		fields, ok := after.(map[string]any)
		for name := range before {
			ok = ok && holds(fields[name], before[name])
		}
		return ok
	case []any:
		items, ok := after.([]any)
		ok = ok && len(items) == len(before)
		for i := range before {
			ok = ok && holds(items[i], before[i])
		}
		return ok
	default:
		return reflect.DeepEqual(after, before)
	}
}

func TestHistoryPageShowsReleasedRuns(t *testing.T) {
	dir := t.TempDir()
	for release := range releasedRuns {
		if err := os.Rename(releasedRun(t, release), filepath.Join(dir, release)); err != nil {
			t.Fatal(err)
		}
	}
	if err := report.WriteHistory(dir); err != nil {
		t.Fatal(err)
	}
	page := readFile(t, dir, report.HistoryFile)
	if got := bytes.Count(page, []byte(`<th scope="col"`)); got != len(releasedRuns) {
		t.Errorf("the page shows %d runs, want %d", got, len(releasedRuns))
	}
	if !bytes.Contains(page, []byte("Vault 1.21.4 → 2.0.1")) {
		t.Error("the page lacks the change of Vault's version")
	}
}
