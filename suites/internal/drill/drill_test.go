package drill

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

var must = testutil.Must

// withoutCluster runs a drill that must end before it needs a cluster.
func withoutCluster(ctx context.Context, t *testing.T, backup string, keys ...[]byte) *report.Report {
	opts := Options{Backup: backup, Copy: vaultcopy.Options{Timeout: time.Minute, Keys: keys}}
	if backup == soundFile {
		opts.Copy.MaxAge = math.MaxInt64 // it ages
	}
	return FromManifests(ctx, opts, report.Target{Context: "kind-test", Namespace: "team"}, func(func(*target.Target)) error {
		t.Error("the manifests were deployed")
		return errors.ErrUnsupported
	})
}

func TestTheStoredReportIdentifiesTheDrill(t *testing.T) {
	g, artifacts := NewWithT(t), t.TempDir()
	must(t, report.WriteUpgrade(artifacts, withoutCluster(t.Context(), t, os.DevNull), ""))
	g.Expect(artifacts + "/" + report.LatestUpgrade).NotTo(BeAnExistingFile())
	r, err := report.Load(artifacts + "/" + report.LatestDrill)
	must(t, err)
	g.Expect(r.Drill).To(Equal(&report.Drill{Backup: os.DevNull, MaxAgeMS: 48 * 3600e3, FromManifests: true}))
	g.Expect(r.Profile).To(Equal("restore drill"))
	g.Expect(r.Verdict).To(Equal(report.NotCertified))
	g.Expect(r.Started).To(BeTemporally("~", time.Now(), time.Hour))
	g.Expect(r.Target).To(And(HaveField("Context", "kind-test"), HaveField("Namespace", "team")))
	var printed strings.Builder
	must(t, report.Summary(&printed, r))
	g.Expect(printed.String()).To(And(ContainSubstring("Restore drill for Vault: NO"), ContainSubstring("it is empty")))
}

func TestAnInterruptEndsTheWaitForAPipe(t *testing.T) {
	blocked, in, err := os.Pipe()
	must(t, err)
	defer blocked.Close()
	defer in.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := withoutCluster(ctx, t, fmt.Sprint("/dev/fd/", blocked.Fd()))
	g := NewWithT(t)
	g.Expect(r.Upgrade.Answer).To(Equal("cannot tell"))
	g.Expect(r.Interrupted).NotTo(BeEmpty())
}

func TestOnlyTheStackNeedsNoArgument(t *testing.T) {
	g, d := NewWithT(t), &drill{}
	settings := &corev1.ConfigMap{Name: "vault-custody", Namespace: "vault", Data: map[string]string{"prefix": "a"}}
	fromStack := func(namespace string) (*vaultcopy.Archive, error) {
		return d.fromStack(t.Context(), &target.Target{Client: fake.NewClientset(settings), Namespace: namespace})
	}
	resultOf := func() *vaultcopy.Result {
		archive, err := fromStack("vault")
		must(t, err)
		defer archive.Close()
		return vaultcopy.Precheck(t.Context(), vaultcopy.Options{Archive: archive})
	}
	_, err := fromStack("other")
	g.Expect(err).To(MatchError(ContainSubstring("pass a snapshot file")))
	g.Expect(resultOf().Back.Refused).To(ConsistOf(HaveField("What", ContainSubstring("set snapshots"))))

	startCloudStorage(t, "prod/vault-1.snap", "prod/vault-2.snap", "prod/drill.json", "prod-2/vault-3.snap")
	settings.Data["snapshots"] = "gs://backups/prod"
	g.Expect(resultOf().Backup.File).To(Equal("gs://backups/prod/vault-2.snap"))
}
