package vaultcopy

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin/cloudlogintest"
)

// source is a pod with a configuration and variables. Each of its files contains its own path.
func source(config string, variables, overrides map[string]string) sealSource {
	return sealSource{
		config: map[string]string{"vault-config/vault.hcl": config}, overrides: overrides, exec: cloudlogintest.Exec,
		variables: func(...string) (map[string]string, error) { return variables, nil },
		file:      func(path string) (string, error) { return path, nil },
	}
}

func TestTheSealOfACopy(t *testing.T) {
	type values = map[string]string
	const transit = `seal "transit" { address = "https://transit:8200", mount_path = "transit/", key_name = "unseal" %s }`
	for name, c := range map[string]struct {
		kind, config         string
		variables, overrides values
		want                 string // part of the result or the error
	}{
		"the stanza's address and token win": {transitSeal, fmt.Sprintf(transit, `, token = "a"`), values{"VAULT_ADDR": "http://127.0.0.1:8200", "VAULT_TOKEN": "b"}, nil,
			"map[address:https://transit:8200 key_name:unseal mount_path:transit/] map[VAULT_TOKEN:a] map[]"},
		"only variables": {transitSeal, "", values{"VAULT_ADDR": "http://t", "VAULT_TOKEN": "b", "VAULT_TRANSIT_SEAL_KEY_NAME": "k", "VAULT_TRANSIT_SEAL_MOUNT_PATH": "m"}, nil,
			"map[address:http://t key_name:k mount_path:m] map[VAULT_TOKEN:b]"},
		"JSON": {transitSeal, `{"seal": {"transit": {"address": "http://t", "key_name": "k", "mount_path": "m", "token": "a", "disable_renewal": true}}}`, nil, nil,
			"map[address:http://t disable_renewal:true key_name:k mount_path:m] map[VAULT_TOKEN:a]"},
		"the stanza's CA wins": {transitSeal, fmt.Sprintf(transit, `, tls_ca_cert = "/transit.crt"`), values{"VAULT_CACERT": "/own.crt", "VAULT_TOKEN": "b"}, nil,
			"tls_ca_cert:/vaultproof/seal/tls_ca_cert] map[VAULT_TOKEN:b] map[tls_ca_cert:/transit.crt]"},
		"a disabled stanza": {transitSeal, fmt.Sprintf(transit, `, disabled = "true"`), values{"VAULT_TOKEN": "b"}, nil, "cannot find address"},
		"no token":          {transitSeal, fmt.Sprintf(transit, ""), nil, nil, "store it as VAULT_TOKEN"},
		"another token":     {transitSeal, fmt.Sprintf(transit, `, token = "a"`), nil, values{"VAULT_TOKEN": "c\n"}, "map[VAULT_TOKEN:c]"},
		"an unknown key":    {transitSeal, fmt.Sprintf(transit, ""), nil, values{"token": "c"}, "has the key token, which is not a variable"},
		"an AWS role":       {awsSeal, fmt.Sprintf(awsStanza, ""), nil, nil, "store them as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY"},
		"an empty AWS key":  {awsSeal, fmt.Sprintf(awsStanza, ""), nil, values{"AWS_ACCESS_KEY_ID": ""}, "cannot find access_key"},
		"half an AWS key":   {awsSeal, fmt.Sprintf(awsStanza, ""), nil, values{"AWS_ACCESS_KEY_ID": "id"}, "cannot find secret_key"},
		"another AWS identity": {awsSeal, fmt.Sprintf(awsStanza, `, role_arn = "r"`), values{"AWS_SESSION_TOKEN": "old"}, values{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "s"},
			"map[kms_key_id:key region:eu-west-2] map[AWS_ACCESS_KEY_ID:id AWS_SECRET_ACCESS_KEY:s]"},
	} {
		s, err := source(c.config, c.variables, c.overrides).read(c.kind)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.settings, s.variables, s.files)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
	if err := supportedSeal("ocikms"); err == nil || !strings.Contains(err.Error(), "supports only awskms, azurekeyvault, gcpckms, transit") {
		t.Errorf("ocikms: got %v, want a refusal", err)
	}
}

func TestOnlyTheNamedVariablesAreRead(t *testing.T) {
	got, err := readVariables(func(args ...string) (string, error) {
		shell := exec.CommandContext(t.Context(), args[0], args[1:]...)
		shell.Env = []string{"A=1 $B %s\n2", "C=3", "OTHER=secret"}
		output, err := shell.Output()
		return string(output), err
	}, []string{"A", "B", "C"})
	if want := map[string]string{"A": "1 $B %s\n2", "C": "3"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestACopyIsAutoUnsealed(t *testing.T) {
	t.Parallel()
	_, keys := startOriginal(t, launch{})
	leader, err := keys.Sys().Leader()
	must(t, err)
	sealWith := func(key string) *seal {
		config := fmt.Sprintf(`seal "transit" { address = %q, mount_path = "transit/", key_name = %q }`, leader.LeaderAddress, key)
		s, err := source(config, map[string]string{"VAULT_TOKEN": keys.Token()}, nil).read(transitSeal)
		must(t, err)
		return s
	}
	s := sealWith("unseal")
	o, root := startOriginal(t, launch{binary: *oldVault, seal: s})
	rawLog := filepath.Join(t.TempDir(), "raw.log") // the copies run on the same machine
	raw := &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": rawLog, "log_raw": "true"}}
	must(t, root.Sys().EnableAuditWithOptions("raw", raw))
	path, _ := saveBackup(t, root)
	must(t, root.Sys().DisableAudit("raw"))
	emptyCopy := func(t *testing.T, s *seal) *raftCopy {
		// Autopilot can deadlock a Vault that loads a snapshot, and these restores end before they wait for voters.
		env := []string{"VAULT_RAFT_AUTOPILOT_DISABLE=true"}
		return launch{binary: *newVault, count: 1, seal: s, env: env, edit: adding(t, allowRootGeneration)}.start(t)
	}
	p := openBackup(t, path).past()

	t.Run("upgrade", func(t *testing.T) { restoreAndCompare(t, o, launch{binary: *newVault, seal: s}) })
	t.Run("access to a backup", func(t *testing.T) {
		later, err := root.Auth().Token().CreateOrphan(&api.TokenCreateRequest{})
		must(t, err)
		if _, err := emptyCopy(t, s).restore(t.Context(), o, p); !errors.Is(err, errAuditUnknown) {
			t.Fatalf("with the backup's audit devices: got %v, want %v", err, errAuditUnknown)
		}
		must(t, p.removeAuditDevices(t.Context()))
		c := emptyCopy(t, s)
		if _, err := c.restore(t.Context(), &original{seal: o.seal, shares: 1, threshold: 1, clusterID: o.clusterID, token: []byte(later.Auth.ClientToken)}, p); !errors.Is(err, errNoAccess) {
			t.Errorf("with a token that is newer than the snapshot: got %v, want %v", err, errNoAccess)
		}
		for name, with := range map[string]*original{"an older token": {token: []byte(root.Token())}, "the recovery keys": {unseal: o.unseal}} {
			if token, err := c.logIn(t.Context(), with); err != nil || token == "" {
				t.Errorf("with %s: %v", name, err)
			}
		}
		logged, err := os.ReadFile(rawLog)
		must(t, err)
		if bytes.Contains(logged, o.unseal[0]) || bytes.Contains(logged, []byte("generate-root")) {
			t.Error("a copy has logged the recovery key")
		}
	})
	t.Run("another key", func(t *testing.T) {
		var refused *refusal
		if _, err := emptyCopy(t, sealWith("other")).restore(t.Context(), o, p); !errors.As(err, &refused) || !strings.Contains(refused.What, "sealed itself") {
			t.Errorf("got %v, want a finding", err)
		}
	})
}
