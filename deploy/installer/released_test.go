package installer

import (
	"reflect"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// TestReleasedStackFile reads the output of a release's `deploy --example`, with every optional field enabled.
func TestReleasedStackFile(t *testing.T) {
	for release, vaultVersion := range map[string]string{"994a0ac": "1.21.4", "632afa0": "2.0.4", "1455cd5": "2.0.4"} {
		t.Run(release, func(t *testing.T) { readStackFile(t, "testdata/"+release, vaultVersion) })
	}
}

func readStackFile(t *testing.T, dir, vaultVersion string) {
	got, _, err := read(dir + "/stack.yaml")
	if err != nil {
		t.Fatal(err)
	}
	got.Patches = nil // see TestReleasedPatches
	want := Settings{
		Host: "vault.example.com", Snapshots: "gs://my-bucket/vault", Registry: "europe-west1-docker.pkg.dev/my-project/vault",
		Digests: dir + "/images.lock", VaultVersion: vaultVersion, Namespace: "vault", Zones: 3, StorageClass: "premium-rwo",
		Custody: Custody{
			Project: "my-project", Region: "europe-west1", Prefix: "vault", Networks: []string{"199.36.153.8/30"},
			Endpoint: "203.0.113.7:443", Audience: "https://secretmanager.example.com", CAFile: dir + "/custody-ca.pem",
		},
		NodeSelector: map[string]string{"dedicated": "vault"},
		Tolerations:  []Toleration{{Key: "dedicated", Value: "vault", Effect: "NoSchedule"}},
		With:         []string{WithIngress, WithChaos, WithMonitoring},
		AllowFrom:    []string{"10.0.0.0/8"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if err := got.check(); err != nil {
		t.Error(err)
	}
}

func TestReleasedPatches(t *testing.T) {
	const dir = "testdata/1455cd5"
	got, source, err := read(dir + "/stack.yaml")
	testutil.Must(t, err)
	testutil.Must(t, got.loadPatches(dir, source))
	g := gomega.NewWithT(t)
	g.Expect(got.Patches).To(gomega.HaveLen(2))
	g.Expect(got.Patches[0].loaded.Text).To(gomega.ContainSubstring("team: sre"))
	g.Expect(got.Patches[1].loaded.Text).To(gomega.ContainSubstring("50Gi"))
	g.Expect(got.Patches[1].loaded.Target).To(gomega.Equal(stack.PatchTarget{
		Group: "apps", Version: "v1", Kind: "StatefulSet", Name: "vault", Namespace: "vault", LabelSelector: "team=sre",
	}))
}

func TestReleasedOfflineSettings(t *testing.T) {
	got, _, err := read("testdata/2a22b93b/stack.yaml")
	testutil.Must(t, err)
	g := gomega.NewWithT(t)
	g.Expect(got.Platform).To(gomega.Equal("gke"))
	g.Expect(got.APIServer).To(gomega.Equal([]string{"34.118.224.1:443", "10.0.0.2:443"}))
	g.Expect(got.check()).To(gomega.Succeed())
}

// The file is the output of the release's `deploy --example`, with the field seal enabled.
func TestReleasedSealSetting(t *testing.T) {
	got, _, err := read("testdata/86b15dfc/stack.yaml")
	testutil.Must(t, err)
	g := gomega.NewWithT(t)
	const key = "projects/my-project/locations/europe-west1/keyRings/vault/cryptoKeys/seal"
	g.Expect(got.Seal).To(gomega.Equal(stack.CloudKMS(key)))
	g.Expect(got.check()).To(gomega.Succeed())
}
