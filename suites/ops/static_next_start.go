package ops

import (
	"context"
	"errors"
	"maps"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

var (
	_ = conformance.Lint(ops18, conformance.Static{Body: staticSyntax, Remaining: "whether Vault accepts every setting"})
	_ = conformance.Lint(ops19, conformance.Static{Body: staticUnsealer, Remaining: "whether the keys are available, and the objects that the pods mount exist", Settings: []string{"storage"}})
)

func staticSyntax(ctx context.Context, r *conformance.Case) error {
	files, err := r.Target.ConfigFiles(ctx)
	if err != nil {
		return r.CannotTell(err)
	}
	maps.DeleteFunc(files, func(name, text string) bool { return !startsWith(name, text) })
	if len(files) == 0 {
		return r.Skip("the manifests contain no configuration that Vault loads unchanged")
	}
	have, unknown := version.ParseGeneric(r.Traits.Version)
	strict := r.Traits.Product != target.ProductOpenBao && (unknown != nil || have.AtLeast(refusesTwice))
	if err = readable(files, strict); errors.Is(err, nextstart.ErrRepeated) && !strict {
		r.Warn("%v: Vault %s and later fails to start with this configuration", err, refusesTwice)
		return nil
	}
	return err
}

func staticUnsealer(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.CannotTell(err)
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
