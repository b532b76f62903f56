package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/static"
)

var (
	_ = conformance.Lint(ops18, conformance.Static{
		Body: staticConfig, Remaining: "the differences from the running configuration",
		Settings: []string{"tls_min_version", "tls_max_version", "default_lease_ttl", "max_lease_ttl", "max_request_duration", "node_id", "ha_storage", "listener", "storage", "seal", "service_registration", "retry_join"},
	})
	_ = conformance.Lint(ops19, conformance.Static{Body: staticUnsealer, Remaining: "whether the keys are available, and the objects that the pods mount exist", Settings: []string{"storage"}})
	_ = conformance.Lint(ops23, conformance.Static{
		Remaining: "objects that are not in the manifests, and plugins",
		Body: ofNextStart(func(ctx context.Context, start *nextstart.Start, c nextstart.Cluster) nextstart.Report {
			return start.CheckFiles(ctx, c, &nextstart.Running{}, nextstart.Catalog{}, time.Now())
		}),
	})
	_ = conformance.Lint(ops26, conformance.Static{
		Remaining: "the StorageClass, and the certificates that the pods serve", Settings: []string{"retry_join", "storage"},
		Body: ofNextStart(func(_ context.Context, start *nextstart.Start, c nextstart.Cluster) nextstart.Report {
			return start.CheckJoin(c, &nextstart.Running{}, time.Now())
		}),
	})
)

// ofNextStart evaluates the first start of a Vault that does not run yet. Gaps are no warnings, because the result
// already states that a part requires a cluster.
func ofNextStart(check func(context.Context, *nextstart.Start, nextstart.Cluster) nextstart.Report) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		return static.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
			found := check(ctx, start, nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace))
			for _, warning := range found.Warnings {
				if !strings.Contains(warning, "cannot be verified") {
					r.Warn("%s", warning)
				}
			}
			var defects []error
			for _, d := range found.Defects {
				if d.Topic != nextstart.ServiceAccount && d.Topic != nextstart.Volumes { // they may be created elsewhere
					defects = append(defects, fmt.Errorf("%s: %s", d.Where, d.What))
				}
			}
			return errors.Join(defects...)
		})(ctx, r)
	}
}

func staticConfig(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	files, err := r.Target.ConfigFiles(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	config := start.Config()
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) || !mayLoad(config, name) })
	strict := start.RejectsDuplicates(r.Traits.Product, r.Traits.Version)
	if err := checkSyntax(r, start, files, strict); err != nil {
		return err
	}
	return ofNextStart(func(ctx context.Context, start *nextstart.Start, c nextstart.Cluster) nextstart.Report {
		return start.CheckConfig(ctx, c, &nextstart.Running{}, strict)
	})(ctx, r)
}

func staticUnsealer(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	switch _, hidden := start.DeclaredSeal(); {
	case start.DevMode():
		return r.NotApplicable("Vault runs in dev mode, which unseals itself")
	case r.Traits.Unsealer != "":
		return nil
	case hidden != nil:
		return r.Skip("%v", hidden)
	}
	return withoutUnsealer(r, target.ErrNoUnsealer)
}
