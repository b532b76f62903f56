package ops

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// TestAuditWithARealVault verifies that a default audit log has only the canary's hash, and that log_raw and unhashed
// headers and keys are detected.
func TestAuditWithARealVault(t *testing.T) {
	v := testvault.Start(t)
	root := v.Root()
	dir := t.TempDir()
	enable := func(name string, options map[string]string) {
		t.Helper()
		options["file_path"] = filepath.Join(dir, name)
		testutil.Must(t, root.Sys().EnableAuditWithOptions(name, &api.EnableAuditOptions{Type: "file", Options: options}))
	}
	enable("one", map[string]string{})
	enable("two", map[string]string{})
	c := auditScanner{root: root}
	verify := func() (settings, records error) {
		t.Helper()
		list, err := devices(t.Context(), root)
		testutil.Must(t, err)
		testutil.Must(t, match(t, list, beRedundant()))
		s, err := readClearSettings(t.Context(), root)
		testutil.Must(t, err)
		m, err := c.plant(t.Context())
		testutil.Must(t, err)
		scanner, err := leak.New(leak.Needle{Name: "canary", Value: m.secret}, leak.Needle{Name: "root-token", Value: []byte(root.Token())})
		testutil.Must(t, err)
		var all []recordsOf
		for _, d := range list {
			rec, err := scanRecords(scanner, m.name, func(w io.Writer) error {
				text, err := os.ReadFile(d.file())
				_, _ = w.Write(text)
				return err
			})
			testutil.Must(t, err)
			rec.device, rec.pod = d.path, "vault-0"
			all = append(all, rec)
		}
		if settings = match(t, s, exemptNoSecretFromHashing()); settings == nil {
			settings = match(t, list, hashSecrets())
		}
		return settings, checkRecords(all, m)
	}
	if settings, records := verify(); settings != nil || records != nil {
		t.Errorf("a clean Vault: %v; %v", settings, records)
	}

	testutil.Must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv", Config: api.MountConfigInput{AuditNonHMACRequestKeys: []string{"value"}}}))
	settings, records := verify()
	if settings == nil || records != nil || !strings.Contains(settings.Error(), `mount kv/ lists "value" in its audit_non_hmac keys`) {
		t.Errorf("a key in the clear: %v; %v", settings, records)
	}
	testutil.Must(t, root.Sys().Unmount("kv"))

	_, err := root.Logical().Write("sys/config/auditing/request-headers/X-Vault-Token", map[string]any{"hmac": false})
	testutil.Must(t, err)
	if settings, _ := verify(); settings == nil || !strings.Contains(strings.ToLower(settings.Error()), "logs header x-vault-token in plaintext") {
		t.Errorf("a header in the clear: %v", settings)
	}
	_, err = root.Logical().Delete("sys/config/auditing/request-headers/X-Vault-Token")
	testutil.Must(t, err)

	enable("raw", map[string]string{"log_raw": "true"})
	settings, records = verify()
	if settings == nil || !strings.Contains(settings.Error(), "audit device raw") {
		t.Errorf("log_raw: %v", settings)
	}
	if records == nil || !strings.Contains(records.Error(), "in the records of audit device raw on pod vault-0") {
		t.Errorf("records of log_raw: %v", records)
	}
}

// TestReenableDevice verifies that a disabled device is re-enabled with its original options.
func TestReenableDevice(t *testing.T) {
	root := testvault.Start(t).Root()
	file := filepath.Join(t.TempDir(), "audit.log")
	before := device{path: "file-audit", kind: "file", options: map[string]string{"file_path": file, "hmac_accessor": "false"}, audit: &api.Audit{Description: "kept by the bootstrap sidecar"}}
	if err := root.Sys().EnableAuditWithOptions(before.path, new(before.settings())); err != nil {
		t.Fatal(err)
	}
	list, err := devices(t.Context(), root)
	if err != nil || len(list) != 1 {
		t.Fatalf("devices %v, error %v", list, err)
	}
	if err := root.Sys().DisableAudit(list[0].path); err != nil {
		t.Fatal(err)
	}
	if err := root.Sys().EnableAuditWithOptions(list[0].path, new(list[0].settings())); err != nil {
		t.Fatal(err)
	}
	again, err := devices(t.Context(), root)
	if err != nil || len(again) != 1 || again[0].String() != list[0].String() || again[0].options["hmac_accessor"] != "false" || again[0].audit.Description != before.audit.Description {
		t.Errorf("again %+v, error %v", again, err)
	}
}
