package target

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const tcpListener = `
listener "tcp" {
  tls_disable = 1
  address = "[::]:8200"
}
`

// helmRaft and the following functions return minimal versions of common Vault installations.
func helmRaft() setup {
	s := setup{
		name: "v", container: "vault", labels: map[string]string{NameLabel: "vault", "component": "server"}, active: ActiveLabel, replicas: 3,
		addresses: []string{"10.0.0.N"}, health: vaultHealth, seal: sealOf("raft"), leader: haEnabled,
		config: map[string]string{"extraconfig-from-values.hcl": tcpListener + `storage "raft" { path = "/vault/data" }` + "\n" + `service_registration "kubernetes" {}`},
	}
	return s.withServices()
}

func (s setup) withServices() setup {
	s.objects = nil
	if s.active != "" {
		s.objects = append(s.objects, s.service(s.name+"-active", true))
	}
	s.objects = append(s.objects, s.service(s.name, false), serviceOf("secrets", s.name+"-internal", corev1.ClusterIPNone, s.labels))
	return s
}

func helmConsul() setup {
	s := helmRaft()
	s.seal = sealOf("consul")
	s.config = map[string]string{"extraconfig-from-values.hcl": tcpListener + `storage "consul" {
  path    = "vault"
  address = "HOST_IP:8500"
}`}
	return s
}

func helmStandalone() setup {
	s := helmRaft()
	s.replicas, s.active, s.seal, s.leader = 1, "", sealOf("file"), standalone
	s.config = map[string]string{"extraconfig-from-values.hcl": tcpListener + `storage "file" { path = "/vault/data" }`}
	return s.withServices()
}

func bankVaults() setup {
	s := helmRaft()
	s.labels, s.active, s.config = map[string]string{NameLabel: "vault", "vault_cr": "v"}, "", nil
	s.secret = map[string]string{
		"vault-config.json": `{"storage": {"raft": {"path": "/vault/file", "performance_multiplier": 2}}, "listener": [{"tcp": {"address": "0.0.0.0:8200", "tls_disable": true}}]}`,
		"account.json":      `{"type": "service_account", "private_key": "none"}`,
	}
	s.edit = func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.Containers = append(set.Spec.Template.Spec.Containers, corev1.Container{Name: operatorsUnsealer})
	}
	return s.withServices()
}

func openBao() setup {
	s := helmRaft()
	s.container, s.labels, s.active, s.health = "openbao", map[string]string{NameLabel: "openbao", "component": "server"}, "openbao-active", baoHealth
	return s.withServices()
}

func TestTraits(t *testing.T) {
	five := helmRaft()
	five.replicas = 5
	five.raft = `{"data":{"config":{"servers":[{"node_id":"v-0","address":"v-0.v-internal:8201","voter":true},{"node_id":"v-1","address":"v-1.v-internal:8201","voter":false}]}}}`
	dual := helmRaft()
	dual.addresses = []string{"fd00::N", "10.0.0.N"}
	elsewhere := helmRaft()
	elsewhere.port = 8443
	elsewhere.config = map[string]string{"vault.hcl": strings.Replace(tcpListener, "8200", "8443", 1) + `storage "raft" { performance_multiplier = "1" }`}
	elsewhere.header = http.Header{hostnameHeader: {"v-0"}}
	readable := openBao() // the configuration is readable with a token, but not from its files
	readable.config, readable.seal = nil, sealOf("postgresql")
	readable.sanitized = `{"data":{"storage":{"type":"postgresql"},"ha_storage":{"type":"raft"},"disable_standby_reads":true}}`
	silent := helmRaft()
	silent.port = -1
	sealed := helmRaft()
	sealed.health, sealed.leader = `{"initialized":true,"sealed":true,"version":"1.21.1","enterprise":false}`, ""
	fenced := helmRaft()
	fenced.edit = func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.Containers = append(set.Spec.Template.Spec.Containers, corev1.Container{Name: sidecarName}, corev1.Container{Name: "istio-proxy"})
	}
	unfenced := fenced
	unfenced.edit = func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.Containers = append(set.Spec.Template.Spec.Containers, corev1.Container{Name: sidecarName, Args: []string{"-fence=false"}})
	}

	shared := helmRaft()
	shared.edit = func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.HostNetwork = true }

	usual := Traits{
		Product: ProductVault, Version: "1.21.1", Storage: "raft", HAStorage: "raft", Seal: "shamir", Replicas: 3, Zones: 3, PerformanceMultiplier: 5,
		ActiveLabel: ActiveLabel, ActiveRoute: true, Port: 8200, Plaintext: true, IPFamilies: []string{"IPv4"},
	}
	but := func(edit func(*Traits)) Traits { other := usual; edit(&other); return other }
	for name, c := range map[string]struct {
		setup   setup
		want    Traits
		unknown []string
	}{
		"chart, raft":   {helmRaft(), usual, []string{TraitServers}},
		"chart, Consul": {helmConsul(), but(func(t *Traits) { t.Storage, t.HAStorage, t.PerformanceMultiplier = "consul", "consul", 0 }), nil},
		"chart, standalone": {helmStandalone(), but(func(t *Traits) {
			t.Storage, t.HAStorage, t.Standalone, t.Replicas, t.PerformanceMultiplier, t.ActiveLabel, t.ActiveRoute = "file", "", true, 1, 0, "", false
		}), nil},
		"bank-vaults": {bankVaults(), but(func(t *Traits) {
			t.ActiveLabel, t.ActiveRoute, t.PerformanceMultiplier, t.Unsealer = "", false, 2, operatorsUnsealer
		}), []string{TraitServers}},
		"OpenBao": {openBao(), but(func(t *Traits) {
			t.Product, t.Version, t.ActiveLabel, t.StandbyReads = ProductOpenBao, "2.6.2", "openbao-active", true
		}), []string{TraitServers}},
		"configuration from the API": {readable, but(func(t *Traits) {
			t.Product, t.Version, t.ActiveLabel, t.Storage, t.PerformanceMultiplier = ProductOpenBao, "2.6.2", "openbao-active", "postgresql", 0
		}), []string{TraitMultiplier}},
		"five replicas": {five, but(func(t *Traits) {
			t.Replicas, t.Voters = 5, 1
			t.Servers = []RaftServer{{ID: "v-0", Address: "v-0.v-internal:8201", Voter: true}, {ID: "v-1", Address: "v-1.v-internal:8201"}}
		}), nil},
		"dual-stack": {dual, but(func(t *Traits) {
			t.IPFamilies, t.NoPartition = []string{"IPv4", "IPv6"}, "its pods have IPv6 addresses, and Chaos Mesh can only partition IPv4"
		}), []string{TraitServers}},
		"hostNetwork": {shared, but(func(t *Traits) {
			t.NoPartition = "its pods use hostNetwork, so a partition would cut off their nodes and everything that runs on them"
		}), []string{TraitServers}},
		"another port": {elsewhere, but(func(t *Traits) { t.Port, t.PerformanceMultiplier, t.NamesPods = 8443, 1, true }), []string{TraitServers}},
		"no pod responds": {silent, but(func(t *Traits) { t.Version, t.Seal, t.Plaintext = "", "", false }),
			[]string{TraitServers, TraitVersion, TraitSeal, traitStandbyReads, traitNamesPods}},
		"all sealed":     {sealed, usual, []string{TraitServers}},
		"our sidecar":    {fenced, but(func(t *Traits) { t.Fence, t.Bootstrap, t.Mesh, t.Unsealer = true, true, "istio", sidecarName }), []string{TraitServers}},
		"fence disabled": {unfenced, but(func(t *Traits) { t.Bootstrap, t.Unsealer = true, sidecarName }), []string{TraitServers}},
	} {
		t.Run(name, func(t *testing.T) {
			target := c.setup.find(t, File{})
			if c.setup.raft+c.setup.sanitized != "" {
				target.admin = []byte("token")
			}
			got, err := target.Traits(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			unknown := append([]string{TraitEntrance, traitPodSecurity}, c.unknown...)
			if got.Unsealer == "" {
				unknown = append(unknown, TraitUnsealer)
			}
			slices.Sort(unknown)
			if names := slices.Sorted(maps.Keys(got.Unknown)); !slices.Equal(names, unknown) {
				t.Errorf("unknown traits are %v, want %v: %v", names, unknown, got.Unknown)
			}
			for _, trait := range got.List() {
				if trait.Value == "" && trait.How == "" || strings.Contains(trait.How, "\n") {
					t.Errorf("%+v is empty or has several lines", trait)
				}
			}
			got.How, got.Unknown, got.Unsealing = nil, nil, 0 // TestFindingTheUnsealer covers the last
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("traits\n%+v, want\n%+v", got, c.want)
			}
		})
	}
}

// The only pod of a standalone Vault reports is_self as false.
func TestAStandaloneVaultIsActive(t *testing.T) {
	target := helmStandalone().find(t, File{})
	active, err := target.Active(t.Context())
	if err != nil || active.Pod.Name != "v-0" {
		t.Errorf("active is %q (%v), want the only pod", active.Pod.Name, err)
	}
	states, err := target.State(t.Context())
	if err == nil {
		err = target.Healthy(states)
	}
	if err != nil {
		t.Errorf("a healthy standalone Vault: %v", err)
	}
}

func TestTraitsAreCachedOnceAPodResponds(t *testing.T) {
	target := helmRaft().find(t, File{})
	dial := target.dial
	var asked atomic.Int32
	var silent atomic.Bool
	target.dial = func(ctx context.Context, pod string, port int) (net.Conn, error) {
		if asked.Add(1); silent.Load() {
			return nil, errors.New("connection refused")
		}
		return dial(ctx, pod, port)
	}
	silent.Store(true)
	if got, err := target.Traits(t.Context()); err != nil || got.Seal != "" {
		t.Fatalf("with unresponsive pods: seal %q (%v)", got.Seal, err)
	}
	silent.Store(false)
	first, err := target.Traits(t.Context())
	if err != nil || first.Seal != "shamir" {
		t.Fatalf("the traits of unresponsive pods were cached: seal %q (%v)", first.Seal, err)
	}
	before := asked.Load()
	if again, err := target.Traits(t.Context()); err != nil || !reflect.DeepEqual(again, first) || asked.Load() != before {
		t.Errorf("the second time %d connections are opened (%v), want none and the same traits", asked.Load()-before, err)
	}
}

// The target file that describe writes must select the same Vault.
func TestGeneratedFileSelectsTheSameTarget(t *testing.T) {
	elsewhere := helmRaft()
	elsewhere.port = 8443
	elsewhere.config = map[string]string{"vault.hcl": strings.Replace(tcpListener, "8200", "8443", 1)}
	for name, s := range map[string]setup{
		"chart": helmRaft(), "standalone": helmStandalone(), "bank-vaults": bankVaults(), "OpenBao": openBao(), "another port": elsewhere,
	} {
		found := s.find(t, File{Unsealer: "a CronJob", PerformanceMultiplier: 3})
		file, err := found.File()
		if err != nil {
			t.Fatal(err)
		}
		text, err := file.YAML()
		if err != nil {
			t.Fatal(err)
		}
		explicit, err := LoadFile(writeFile(t, string(text)))
		if err != nil {
			t.Errorf("%s: %v in\n%s", name, err, text)
			continue
		}
		again := s.find(t, explicit)
		for what, pair := range map[string][2]any{
			"names":      {fmt.Sprint(found.Namespace, found.StatefulSet, found.Container), fmt.Sprint(again.Namespace, again.StatefulSet, again.Container)},
			"port":       {found.Port(), again.Port()},
			"label":      {found.ActiveLabel, again.ActiveLabel},
			"route":      {found.activeRoute, again.activeRoute},
			"services":   {fmt.Sprint(found.ActiveService, found.HeadlessService, found.ClientServices), fmt.Sprint(again.ActiveService, again.HeadlessService, again.ClientServices)},
			"addresses":  {found.Address() + found.ServiceAddress(), again.Address() + again.ServiceAddress()},
			"unsealer":   {"a CronJob", again.unsealer},
			"multiplier": {3, again.explicit.PerformanceMultiplier},
		} {
			if pair[0] != pair[1] {
				t.Errorf("%s: %s %v, by the file %v:\n%s", name, what, pair[0], pair[1], text)
			}
		}
	}
}

func TestGeneratedFileHasAbsolutePaths(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"ca.pem", "token"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	plaintext := false
	found := helmRaft().find(t, File{dir: dir, TLS: FileTLS{CAFile: "ca.pem", Plaintext: &plaintext, ServerName: "a.example.org"}, TokenFile: "token"})
	file, err := found.File()
	testutil.Must(t, err)
	if got := file.TLS.CAFile; got != filepath.Join(dir, "ca.pem") {
		t.Errorf("TLS.CAFile = %v, want %v", got, filepath.Join(dir, "ca.pem"))
	}
	if got := file.TokenFile; got != filepath.Join(dir, "token") {
		t.Errorf("TokenFile = %v, want %v", got, filepath.Join(dir, "token"))
	}
	if *file.TLS.Plaintext {
		t.Error("tls.plaintext is true, want false")
	}
}

// Callers that know only the default port must still reach the Vault API.
func TestDefaultPortIsTranslatedToTheAPIPort(t *testing.T) {
	plain := strings.Replace(tcpListener, "[::]", "127.0.0.1", 1)
	moved := strings.Replace(tcpListener, "8200", "8443", 1)
	for name, c := range map[string]struct {
		config  string
		reaches bool
	}{"moved": {moved, true}, "one more listener": {moved + plain, false}} {
		s := helmRaft()
		s.port, s.config = 8443, map[string]string{"vault.hcl": c.config}
		conn, err := s.find(t, File{}).DialPod(t.Context(), "v-0", VaultPort)
		if err == nil {
			conn.Close()
		}
		if reaches := err == nil; reaches != c.reaches {
			t.Errorf("%s: %v, want a connection: %t", name, err, c.reaches)
		}
	}
}
