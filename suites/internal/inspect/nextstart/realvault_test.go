package nextstart

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// TestCheckAgreesWithARestart restarts a real Vault after each change. It must find its data if and only if the check
// reported no defect.
func TestCheckAgreesWithARestart(t *testing.T) {
	binary := testprogram.Vault(t)
	t.Setenv("TMPDIR", "/tmp") // the paths must not look like placeholders
	root, err := os.MkdirTemp("", "nextstart")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	for _, dir := range []string{"config", "tls", "data/new"} {
		must(t, os.MkdirAll(filepath.Join(root, dir), 0o700))
	}
	address := testprogram.Address(t)
	local := strings.NewReplacer("/vault/", root+"/", transitSeal, "disable_mlock = true\n",
		`listener "tcp" {`, fmt.Sprintf("listener \"tcp\" {\naddress = %q\ncluster_address = \"127.0.0.1:0\"", address),
		"retry_join {", fmt.Sprintf("retry_join {\nleader_api_addr = \"https://%s\"", address))
	client, err := api.NewClient(&api.Config{Address: "https://" + address, HttpClient: &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true, // each case has another CA
	}}})
	must(t, err)

	prepare := func() *scenario {
		s := newScenario(t, local.Replace(chartPod), local.Replace(chartConfig))
		command := []string{"vault", "server", "-config=" + root + "/config"}
		s.Spec.Containers[0].Command, s.Spec.Containers[0].Args, s.current.vault.Command, s.current.vault.Args = command, nil, command, nil
		s.current.shell = localShell
		return s
	}
	// run starts Vault with the files of a scenario, and returns its status after use; nil if it exits.
	run := func(s *scenario, use func()) *api.SealStatusResponse {
		must(t, os.RemoveAll(root+"/tls/ca.crt"))
		files, err := s.MountedFiles(s.Vault())
		must(t, err)
		for _, f := range files {
			must(t, os.WriteFile(f.Path, f.Data, 0o600))
		}
		cmd := exec.Command(binary, s.Vault().Command[1:]...)
		cmd.Env = []string{"HOME=" + root, "GOGC=400", "VAULT_API_ADDR=https://" + address, "VAULT_CLUSTER_ADDR=https://127.0.0.1:1"}
		log := filepath.Join(t.TempDir(), "log")
		process, err := child.Start(cmd, log)
		must(t, err)
		defer func() { must(t, process.Kill()) }()
		testutil.Eventually(t, "Vault starts or exits", func() bool {
			// Vault listens before it checks retry_join, and prints this line after both.
			return process.Exited() || strings.Contains(child.Tail(log, 1<<20), "Vault server started!")
		})
		if process.Exited() {
			return nil
		}
		use()
		status, err := client.Sys().SealStatus()
		must(t, err)
		return status
	}
	status := run(prepare(), func() {
		_, err := client.Sys().Init(&api.InitRequest{SecretShares: 1, SecretThreshold: 1})
		must(t, err)
	})
	if status == nil || !status.Initialized {
		t.Fatalf("Vault is not initialized: %+v", status)
	}

	otherStorage := fmt.Sprintf("storage \"file\" { path = %q }\n", root+"/data/new")
	// withFlag loads another storage before or after the directory, which skips the file because of its extension.
	withFlag := func(position int) func(*scenario) {
		return func(s *scenario) {
			s.addFile("other.conf", otherStorage)
			s.Spec.Containers[0].Command = slices.Insert(slices.Clone(s.Vault().Command), position, "-config="+root+"/config/other.conf")
		}
	}
	for _, c := range []struct {
		name     string
		edit     func(*scenario)
		recovers bool
	}{
		{"a renewed certificate", func(*scenario) {}, true},
		{"an unused client CA is missing", func(s *scenario) { s.edit("tls_key_file", "tls_client_ca_file = \""+root+"/tls/none\"\ntls_key_file") }, true},
		{"a wrong key", func(s *scenario) { s.Contents[tlsObject].Data["tls.key"] = newPair(t).Key }, false},
		{"the CA of retry_join is missing", func(s *scenario) { delete(s.Contents[tlsObject].Data, "ca.crt") }, false},
		{"another path", func(s *scenario) { s.edit(root+"/data", root+"/data/new") }, false},
		{"file storage", func(s *scenario) { s.edit(`"raft"`, `"file"`) }, false},
		{"two storage stanzas in a file", func(s *scenario) { s.edit("storage", otherStorage+"storage") }, false},
		{"a backend stanza after the storage", func(s *scenario) { s.edit("disable_mlock", "backend \"inmem\" {}\ndisable_mlock") }, true},
		{"another storage in an earlier flag", withFlag(2), true},
		{"another storage in a later flag", withFlag(3), false},
	} {
		s := prepare()
		s.current.status = *status
		c.edit(s)
		r := s.check(t.Context(), s.current, time.Now())
		after := run(s, func() {})
		if recovered := after != nil && after.Initialized; recovered != c.recovers || (len(r.Defects) == 0) != recovered || len(r.Gaps) > 0 {
			t.Errorf("%s: Vault recovered: %t, want %t; report: %+v", c.name, recovered, c.recovers, r)
		}
	}

	// Only CheckConfig validates values.
	for _, c := range []struct{ old, replacement string }{
		{"disable_mlock", "default_lease_ttl = \"30d\"\nmax_lease_ttl = \"1000h30m\"\ndisable_mlock"},
		{"disable_mlock", "max_lease_ttl = \"1y\"\ndisable_mlock"},
		{"disable_mlock = true", ""},
		{"disable_mlock", "ha_storage \"inmem_ha\" {}\ndisable_mlock"},
		{"tls_key_file", "tls_min_version = \"1.2\"\ntls_key_file"},
		{"tls_key_file", "unknown"},
		{"disable_mlock", "seal \"shamir\" {}\nseal \"shamir\" { name = \"second\" }\ndisable_mlock"},
		{"disable_mlock", "seal \"shamir\" { disabled = true }\nseal \"shamir\" { disabled = true }\ndisable_mlock"},
		{"disable_mlock", "service_registration \"k8s\" {}\ndisable_mlock"},
		{"leader_api_addr", "auto_join = \"provider=none\"\nleader_api_addr"},
		{"leader_api_addr", "auto_join_scheme = \"tls\"\nleader_api_addr"},
		{"disable_mlock", "max_lease_ttl = \"24h\"\ndisable_mlock"},
		{"disable_mlock", "ui = \"yes\"\ndisable_mlock"},
		{"disable_mlock", "ui = 1\nlog_level = \"Warning\"\ndisable_mlock"},
		{"disable_mlock", "log_level = \"verbose\"\ndisable_mlock"},
		{"disable_mlock", "disable_clustering = true\ndisable_mlock"},
		{"disable_mlock", "listener \"http\" {}\ndisable_mlock"},
		{"disable_mlock", "seal \"pkcs11\" {}\ndisable_mlock"},
		{"disable_mlock", "seal \"transit\" { key_name = \"unseal\" }\ndisable_mlock"},
		{"tls_key_file", "tls_max_version = \"tls11\"\ntls_key_file"},
		{"tls_key_file", "tls_cipher_suites = \"ECDHE-RSA-AES128-GCM-SHA256\"\ntls_key_file"},
		{"tls_key_file", "proxy_protocol_behavior = \"allow_authorized\"\ntls_key_file"},
		{"retry_join {", "max_entry_size = \"1MiB\"\nretry_join {"},
	} {
		s := prepare()
		s.current.status = *status
		s.edit(c.old, c.replacement)
		s.Spec.Containers[0].Image, s.current.vault.Image = "hashicorp/vault:1.21.4", "hashicorp/vault:1.21.4"
		s.setEnv(apiAddrVariable, "https://"+address)
		live := &Running{pods: []running{s.current}}
		_, live.traits.Port = vaulthcl.SplitAddress(address)
		r := s.CheckConfig(t.Context(), Cluster{}, live, true)
		if started := run(s, func() {}) != nil; started != (len(r.Defects) == 0) {
			t.Errorf("%q instead of %q: Vault started: %t; report: %+v", c.replacement, c.old, started, r)
		}
	}
}
