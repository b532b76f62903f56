//go:build e2e

package oracle

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// shapeRow is a Vault with three pods, which is upgraded under load.
type shapeRow struct {
	name string
	route
	shape         shape.Shape
	rehearseFlags []string
}

var shapeRows = []shapeRow{
	{
		name: "chart-kms", route: bare2, rehearseFlags: []string{"--allow-seal-access"},
		shape: shape.Shape{Replicas: 3, Storage: shape.Raft, Unsealer: shape.Transit, Ingress: true},
	},
	{
		name: "chart-script", route: bare2,
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.PostStart, SelfHeal: true},
	},
	{
		name: "operator", route: bare2,
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar, TLS: true, Operator: true},
	},
}

func (r shapeRow) test(t *testing.T, l *lab, got *line) {
	v := l.deploy(t, r.shape, r.route)
	v.addApplication("")
	// The budget is generous because other rows share the machine. The test of the shapes measures outages.
	load := []string{"--output", "json", "--outage", "30s", "--artifacts", v.file("artifacts")}
	if r.shape.Operator {
		r.watch(v, got, load)
	} else {
		r.run(v, got, load)
	}
	v.requireVersion(r.to)
	harness.Must(t, v.serve())
}

func (r shapeRow) run(v *vault, got *line, load []string) {
	// The row defect/file-capability shows that this image does not start with the chart's security context.
	check := v.command("check", images.PackagedVault.Image(r.to))
	if answer := check.run(); answer != answerNo || matching(fileCapability, check.findings()) == "" {
		v.t.Errorf("check says %s to an image that cannot start, with the findings:\n%s", answer, check.findings())
	}
	got.check, got.rehearse = v.command("check", r.image()).run(), v.command("rehearse", r.image(), r.rehearseFlags...).run()
	if got.check != answerGo || got.rehearse != answerGo {
		v.t.Errorf("check says %s and rehearse says %s, want GO", got.check, got.rehearse)
	}
	if r.shape.SelfHeal {
		v.merge(r.image())
	}
	run := v.command("run", r.image(), append(load, "--snapshot", v.file("before.snap"))...)
	got.reality = "run: " + run.verifyLoad(run.run())
}

func (r shapeRow) watch(v *vault, got *line, load []string) {
	before, err := v.Restarts(v.t.Context())
	harness.Must(v.t, err)
	run := v.command("run", r.image(), load...)
	if answer := run.run(); answer == answerGo || !strings.Contains(run.Output(), "upgrade watch") {
		v.t.Fatalf("run says %s, want a refusal that recommends upgrade watch", answer)
	}
	if after, err := v.Restarts(v.t.Context()); err != nil || !maps.Equal(before, after) {
		v.t.Fatalf("run replaced a pod before it refused: restarts by UID were %v and are %v (%v)", before, after, err)
	}

	watch := v.command("watch", r.image(), append(load, "--timeout", "6m")...)
	log := watch.Cmd.Stderr
	watch.Cmd.Stderr = nil
	progress, err := watch.Cmd.StderrPipe()
	harness.Must(v.t, err)
	watch.Start()
	for lines := bufio.NewScanner(io.TeeReader(progress, log)); lines.Scan(); {
		if strings.Contains(lines.Text(), "start the upgrade now") {
			v.merge(r.image()) // RollingUpdate replaces the first pod, which is active, last
		}
	}
	watch.Wait()
	got.reality = "run refuses; watch: " + watch.verifyLoad(watch.answer())
}

// verifyLoad requires GO and no lost write from run or watch, and returns a summary.
func (c *command) verifyLoad(answer string) string {
	var result struct {
		Reasons []string
		Clients *rollout.Clients
	}
	if err := json.Unmarshal([]byte(c.Stdout()), &result); err != nil || result.Clients == nil {
		c.v.t.Fatalf("the answer is %s and no clients were measured: %v %v", answer, result.Reasons, err)
	}
	longest := 0.0
	for _, outage := range result.Clients.Outages {
		longest = max(longest, outage.Took)
	}
	summary := fmt.Sprintf("%s, %d of %d writes lost, longest outage %.1fs", answer, len(result.Clients.Lost), result.Clients.Acknowledged, longest)
	if answer != answerGo || result.Clients.Acknowledged == 0 || len(result.Clients.Lost) > 0 {
		c.v.t.Errorf("got %s, want GO and no lost write: %v", summary, result.Reasons)
	}
	return summary
}
