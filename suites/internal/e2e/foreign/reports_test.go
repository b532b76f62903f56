//go:build e2e

package e2e

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// TestReports reproduces problems that operators have reported. The suites must name each cause.
func TestReports(t *testing.T) {
	config := prepare(t)
	// Deleting a namespace is slow, so the removal of a scene overlaps the next scene.
	var removals errgroup.Group
	t.Cleanup(func() { harness.Must(t, removals.Wait()) })
	for _, s := range reports.Scenes {
		if selection(*setups).includes(reported, reported+"/"+s.Name) {
			t.Run(s.Name, func(t *testing.T) { testScene(t, config, s, &removals) })
		}
	}
}

func testScene(t *testing.T, config *rest.Config, s reports.Scene, removals *errgroup.Group) {
	if !s.Exclusive {
		t.Parallel()
	}
	lab, err := s.New(config)
	harness.Must(t, err)
	t.Cleanup(func() { removals.Go(func() error { return lab.Remove(context.Background()) }) })
	harness.Must(t, s.Install(t.Context(), lab))
	verify := func(when string, want []expect.Result, unselected string) {
		checks := slices.DeleteFunc(expect.Checks(want), func(id string) bool { return id == unselected })
		artifacts := harness.Reports(t, reported, s.Name, when)
		run := certify(t, artifacts, lab.WriteTargetFile(t), "--run-checks", strings.Join(checks, ","))
		if err := expect.Verify(run.Run().Report(artifacts), want...); err != nil {
			t.Errorf("%s the problems were reproduced: %v", when, err)
		}
	}

	if len(s.Before()) > 0 {
		verify("before", s.Before(), "")
	}
	harness.Must(t, s.Reproduce(t.Context(), lab))
	before, err := lab.Instances(t.Context())
	harness.Must(t, err)
	verify("after", s.After(), s.Unselected)
	after, err := lab.Instances(t.Context())
	harness.Must(t, err)
	if slices.ContainsFunc(s.After(), expect.Result.Blocked) && !maps.Equal(before, after) {
		t.Errorf("a restart precondition failed, but the pods changed from %q to %q", before, after)
	}
}
