package switches

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// fakeKindCluster sets up a cache that records a kind cluster named vp, and a PATH without docker.
func fakeKindCluster(t *testing.T) {
	t.Helper()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	dir, err := cluster.StateDir("vp")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "cluster.json"), []byte(`{"name":"vp"}`), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestUserClusterHasNoSwitches(t *testing.T) {
	fakeKindCluster(t)
	o := conformance.Options{ClusterName: "production"}
	clients, err := Connect(t.Context(), o)
	if err != nil || clients.Power != nil || clients.CustodySwitch != nil {
		t.Errorf("power %v, custody %v (%v); want none", clients.Power, clients.CustodySwitch, err)
	}
}

func TestKindClusterHasSwitches(t *testing.T) {
	fakeKindCluster(t)
	t.Setenv(adminTokenEnv, "s3cret")
	o := conformance.Options{ClusterName: "vp", CustodyAdmin: "http://127.0.0.1:1"}
	clients, err := Connect(t.Context(), o)
	if err != nil || clients.Power == nil {
		t.Fatalf("power %v (%v)", clients.Power, err)
	}
	s, ok := clients.CustodySwitch.(*secretmanager.Switch)
	if !ok || s.Principal != "system:serviceaccount:vault:vault" || s.Admin.URL != "http://127.0.0.1:1" {
		t.Errorf("custody switch %+v", clients.CustodySwitch)
	}
}

// The external listener of the kind cluster is used for every Vault in that cluster.
func TestKindClusterOutsideAddress(t *testing.T) {
	fakeKindCluster(t)
	o := conformance.Options{ClusterName: "vp", Namespace: "vault-plain"}
	clients, err := Connect(t.Context(), o)
	if err != nil || clients.Outside != "" {
		t.Errorf("without docker it is %q (%v), want none and no error", clients.Outside, err)
	}
	bin := t.TempDir()
	script := `#!/bin/sh
[ "$*" = "container inspect vaultproof-outside" ] || exit 1
echo '[{"State":{"Running":true},"NetworkSettings":{"Networks":{"kind":{"IPAddress":"172.18.0.9"}}}}]'
`
	if err := os.WriteFile(filepath.Join(bin, "docker"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	for given, want := range map[string]string{"": "172.18.0.9:443", "10.1.2.3:443": "10.1.2.3:443"} {
		o := conformance.Options{ClusterName: "vp", Namespace: "vault-plain", Outside: given}
		clients, err := Connect(t.Context(), o)
		if err != nil || clients.Outside != want {
			t.Errorf("given %q it is %q (%v), want %q", given, clients.Outside, err, want)
		}
	}
	foreign := conformance.Options{ClusterName: "production"}
	clients, err = Connect(t.Context(), foreign)
	if err != nil || clients.Outside != "" {
		t.Errorf("of a foreign cluster it is %q (%v), want none", clients.Outside, err)
	}
}

func TestOtherVaultOnKindHasNoKeyStoreSwitch(t *testing.T) {
	fakeKindCluster(t) // docker is not available to find the server
	o := conformance.Options{ClusterName: "vp", Namespace: "vault-plain"}
	clients, err := Connect(t.Context(), o)
	if err != nil || clients.Power == nil || clients.CustodySwitch != nil {
		t.Errorf("power %v, custody %v (%v); want only power", clients.Power, clients.CustodySwitch, err)
	}
}

func TestRequestedSwitchMustExist(t *testing.T) {
	fakeKindCluster(t)
	t.Setenv(adminTokenEnv, "")
	for want, o := range map[string]conformance.Options{
		"did not create a kind cluster named other": {KindCluster: "other"},
		"$" + adminTokenEnv:                         {CustodyAdmin: "http://127.0.0.1:1"},
		"finding the Secret Manager server":         {KindCluster: "vp"}, // docker is not available
	} {
		_, err := Connect(t.Context(), o)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("-kind-cluster %q -custody-admin %q: %v, want %q", o.KindCluster, o.CustodyAdmin, err, want)
		}
	}
}

func TestTenantOptionsAreValidated(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	file, missing := filepath.Join(dir, "file"), filepath.Join(dir, "missing")
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for want, tenants := range map[string]conformance.Tenants{
		"check --tenant-kubeconfig":   {Kubeconfig: missing},
		"-terraform-mirror":           {Kubeconfig: file, Terraform: file, Mirror: file},
		"cannot run":                  {Kubeconfig: file, Terraform: missing},
		"require --tenant-kubeconfig": {Terraform: file},
	} {
		if err := checkTenants(tenants); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", tenants, err, want)
		}
	}
	for name, tenants := range map[string]conformance.Tenants{
		"no tenants":                   {},
		"Terraform is looked up later": {Kubeconfig: file},
		"all":                          {Kubeconfig: file, Terraform: file, Mirror: dir},
	} {
		if err := checkTenants(tenants); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
