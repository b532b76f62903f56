package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func (c *Call) rejudgeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rejudge RUN",
		Short: "Evaluate the promises of a stored run again",
		Long: `Evaluate routing, re-unseal, custody and writes over the record of a stored run. No cluster is required.

Exit codes: 0 no promise is violated and the client history is consistent, 1 a violation is not accepted or the history
is inconsistent, 2 the files are incomplete.`,
		Example: "  vaultproof rejudge artifacts/latest",
		Args:    oneArg("run directory", "artifacts/latest"),
		RunE:    c.action(c.rejudge),
	}
}

func (c *Call) rejudge(ctx context.Context) error {
	dir := c.args[0]
	run, err := promisecheck.Read(dir)
	stored, storedErr := report.Load(dir)
	if err != nil { // a run without load has no history, but it may have a record
		promises, violated := rejudgePromises(dir, stored, nil)
		if promises != "" {
			err = errors.Join(err, c.printValue(promises, nil))
		}
		if violated {
			return coded{fmt.Errorf("the record of %s is %s", dir, report.NotCertified), report.ExitCode(report.NotCertified)}
		}
		return coded{err, exitInconclusive}
	}
	if storedErr == nil {
		if err := (history.Final{Operations: evaluatedOperations(stored)}).CheckComplete(run.Ops); err != nil {
			return coded{err, exitInconclusive}
		}
	}
	j := promisecheck.Judge(ctx, run)
	promises, violated := rejudgePromises(dir, stored, &j)
	if violated {
		j.Verdict = report.NotCertified
	}
	picture, drawErr := j.Draw(dir)
	errs := []error{drawErr, c.printResult(j.Verdict, string(j.Verdict), func(w io.Writer) error { return promisecheck.Print(w, j) })}
	note := func(format string, args ...any) { errs = append(errs, c.printValue(fmt.Sprintf(format, args...), nil)) }
	if promises != "" {
		note("%s", promises)
	}
	switch {
	case errors.Is(storedErr, fs.ErrNotExist):
	case storedErr != nil:
		note("The verdict above covers only the record. The run's own verdict is unknown, because its report cannot be read: %v", storedErr)
	case j.Verdict == report.Certified && stored.Verdict != report.Certified:
		note("The client history is consistent. The run itself was %s: see %s", stored.Verdict, filepath.Join(dir, report.HTMLFile))
	}
	if picture != "" && drawErr == nil {
		note("picture: %s", picture)
	}
	if err := errors.Join(errs...); err != nil {
		return coded{err, exitInconclusive}
	}
	if j.Verdict == report.Certified {
		return nil
	}
	return coded{fmt.Errorf("the record of %s is %s", dir, j.Verdict), report.ExitCode(j.Verdict)}
}

// rejudgePromises returns a line for each promise, or "" for a run of a release that stored only the client history.
// violated ignores the promises whose violations the stored report accepts.
func rejudgePromises(dir string, stored *report.Report, j *promisecheck.Judgement) (text string, violated bool) {
	file, err := os.Open(filepath.Join(dir, timeline.File))
	if err != nil {
		return "", false // promisecheck.Read reports it
	}
	defer file.Close()
	events, _ := timeline.Read(file)
	if !slices.ContainsFunc(events, func(e timeline.Event) bool { return e.Kind == timeline.Bound || e.Kind == timeline.End }) {
		return "", false
	}
	promises := promisecheck.Promises(events, j)
	if stored != nil {
		promisecheck.AgreeWith(promises, stored.Checks)
	}
	for _, p := range promises {
		text += fmt.Sprintf("\n%-9s  %s", p.Name, oneLine(p.String()))
		accepted := stored != nil && slices.ContainsFunc(stored.Promises, func(own report.Promise) bool {
			return own.Name == p.Name && own.Status == report.Violated && len(stored.Unaccepted(own)) == 0
		})
		violated = violated || p.Status == report.Violated && !accepted
	}
	return text, violated
}

// evaluatedOperations is the length of the history that RES-10 evaluated, or 0. Older runs have no count in final.json.
func evaluatedOperations(r *report.Report) int {
	for _, check := range r.Checks {
		if check.ID == "RES-10" {
			return int(check.Measurements["operations_total"])
		}
	}
	return 0
}
