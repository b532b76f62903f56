package e2eframework_test

import (
	"context"
	"os"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"
	"sigs.k8s.io/e2e-framework/pkg/features"

	"example.org/vault-tests/shop"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

var testenv = env.New()

func TestMain(m *testing.M) {
	os.Exit(testenv.Setup(vaulttest.Setup(vaulttest.Options{})).Finish(vaulttest.Finish()).Run(m))
}

func TestShop(t *testing.T) {
	survives := func(ctx context.Context, t *testing.T, _ *envconf.Config) context.Context {
		vault := vaulttest.FromContext(ctx, t)
		request := shop.Deploy(t, vault, vault.ServiceAddress)
		NewWithT(t).Expect(vault.Inject(t, vaulttest.KillActive, request)).To(vaulttest.ResumeWithin(5 * time.Second))
		return ctx
	}
	testenv.Test(t, features.New("shop").Assess("survives a failover", survives).Feature())
}
