//go:build e2e

package oracle

import (
	"bufio"
	"encoding/json"
	"io"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// shapeRow is a Vault with three pods, which is upgraded under load.
type shapeRow struct {
	name string
	route
	shape shape.Shape
}

var shapeRows = []shapeRow{
	{
		name: "chart-kms", route: bare2,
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

func (r shapeRow) test(t *testing.T, l *lab) {
	v := l.deploy(t, r.shape, r.route)
	v.addApplication("")
	// The budget is generous because other rows share the machine. The test of the shapes measures outages.
	load := []string{"--output", "json", "--outage", "30s", "--artifacts", v.file("artifacts")}
	if r.shape.Operator {
		r.watch(v, load)
	} else {
		r.run(v, load)
	}
	v.requireVersion(r.to)
	harness.Must(t, v.serve())
}

func (r shapeRow) run(v *vault, load []string) {
	if r.shape.Unsealer == shape.Transit { // the end-to-end test rehearse covers the unseal script
		v.command("gate", r.image(), "--allow-seal-access").expect(answerGo)
	}
	if r.shape.SelfHeal {
		v.merge(r.image())
	}
	// The command runs the check first, and continues only after GO.
	run := v.command("run", r.image(), append(load, "--snapshot", v.file("before.snap"))...)
	run.Run()
	run.verifyLoad()
	rollback := filepath.Join(v.file("artifacts"), report.LatestUpgrade, report.RollbackFile)
	NewWithT(v.t).Expect(rollback).To(BeARegularFile())
}

func (r shapeRow) watch(v *vault, load []string) {
	before, err := v.Restarts(v.t.Context())
	harness.Must(v.t, err)
	run := v.command("run", r.image(), load...).Run()
	if run.ExitCode() == answerGo || !strings.Contains(run.Output(), "upgrade watch") {
		v.t.Fatalf("run exited with code %d, want a refusal that recommends upgrade watch", run.ExitCode())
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
	watch.verifyLoad()
}

// verifyLoad requires GO and no lost write from run or watch, in the output and in the report.
func (c *command) verifyLoad() {
	g := NewWithT(c.v.t)
	var result struct{ Clients rollout.Clients }
	g.Expect(c.ExitCode()).To(Equal(answerGo))
	g.Expect(json.Unmarshal([]byte(c.Stdout()), &result)).To(Succeed())
	g.Expect(result.Clients.Acknowledged).NotTo(BeZero())
	g.Expect(result.Clients.Lost).To(BeEmpty())

	saved, err := report.Load(filepath.Join(c.v.file("artifacts"), report.LatestUpgrade))
	harness.Must(c.v.t, err)
	g.Expect(saved.Verdict).To(Equal(report.Certified), "%q", saved.Reasons)
	g.Expect(saved.Target.Namespace).To(Equal(c.v.Namespace()))
	g.Expect(saved.Upgrade.Writes).To(Equal(result.Clients.Acknowledged))
}
