package ops

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestDevicesMustHashSecrets(t *testing.T) {
	with := func(raw string) device {
		d := fileDevice("file-audit", "/audit.log")
		if raw != "" {
			d.options["log_raw"] = raw
		}
		return d
	}
	for name, c := range map[string]struct {
		devices []device
		want    string
	}{
		"by default":    {[]device{with("")}, ""},
		"off":           {[]device{with("false")}, ""},
		"on":            {[]device{with(""), with("true")}, "audit device file-audit (file /audit.log) has log_raw=true, so tokens and secrets are logged in plaintext"},
		"on, otherwise": {[]device{with("1")}, "log_raw=1"},
		"nonsense":      {[]device{with("maybe")}, "log_raw=maybe"},
		"no device":     {nil, "no audit device"},
	} {
		err := match(t, c.devices, hashSecrets())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestClearSettings(t *testing.T) {
	for name, c := range map[string]struct {
		settings clearSettings
		want     string
	}{
		"Vault's own":     {clearSettings{headers: map[string]bool{"user-agent": false, "x-correlation-id": false}, keys: map[string][]string{"secret/": nil}}, ""},
		"a hashed header": {clearSettings{headers: map[string]bool{"X-Vault-Token": true}}, ""},
		"a clear header":  {clearSettings{headers: map[string]bool{"X-Vault-Token": false}}, "logs header X-Vault-Token in plaintext"},
		"a harmless key":  {clearSettings{keys: map[string][]string{"auth/kubernetes/": {"role"}}}, ""},
		"a login's JWT":   {clearSettings{keys: map[string][]string{"auth/kubernetes/": {"role", "jwt"}}}, `mount auth/kubernetes/ lists "jwt" in its audit_non_hmac keys`},
		"a mount's data":  {clearSettings{keys: map[string][]string{"secret/": {"Data"}}}, `mount secret/ lists "Data"`},
	} {
		err := match(t, c.settings, exemptNoSecretFromHashing())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestCheckRecords(t *testing.T) {
	m := mark{name: "vaultproof-audit-x", hmac: map[string]string{"file-audit": "hmac-sha256:aaaa", "file-stdout": "hmac-sha256:bbbb"}}
	with := func(device, pod, line string) recordsOf {
		return recordsOf{bytes: 9, device: device, pod: pod, marked: []string{line}}
	}
	file := with("file-audit", "vault-0", `{"path":"cubbyhole/vaultproof-audit-x","data":{"value":"hmac-sha256:aaaa"}}`)
	out := with("file-stdout", "vault-0", `{"path":"cubbyhole/vaultproof-audit-x","data":{"value":"hmac-sha256:bbbb"}}`)
	empty := recordsOf{device: "file-audit", pod: "vault-1"}
	dirty := recordsOf{device: "file-audit", pod: "vault-1", found: []leak.Match{{Needle: "unseal-share-0", Encoding: "hex"}}}
	for name, c := range map[string]struct {
		records []recordsOf
		want    string
	}{
		"hashed in both":             {[]recordsOf{file, out, empty}, ""},
		"an unseal key on a standby": {[]recordsOf{file, out, dirty}, "in the records of audit device file-audit on pod vault-1"},
		"a token's form":             {[]recordsOf{file, out, {device: "file-stdout", pod: "vault-2", tokens: 3}}, "looks like a Vault token in 3 lines of the records of audit device file-stdout on pod vault-2"},
		"missing from one device":    {[]recordsOf{file, {device: "file-stdout", pod: "vault-0", bytes: 9}}, "audit device file-stdout did not log the canary"},
		"without its hash":           {[]recordsOf{with("file-audit", "vault-0", `{"path":"cubbyhole/vaultproof-audit-x"}`)}, "device file-audit did not log the canary request with its HMAC"},
		"another device's hash":      {[]recordsOf{with("file-audit", "vault-0", `"hmac-sha256:bbbb"`)}, "device file-audit"},
		"only empty files exist":     {[]recordsOf{empty}, "the audit log has a gap"},
	} {
		err := checkRecords(c.records, m)
		testutil.WantError(t, name, err, c.want)
	}
}

// A filtered or fallback device logs only some requests.
func TestFilteredDeviceMayOmitTheCanary(t *testing.T) {
	m := mark{name: "x", hmac: map[string]string{"all": "hmac-sha256:aaaa", "some": "hmac-sha256:bbbb"}, partial: map[string]bool{"some": true}}
	marked := recordsOf{device: "all", pod: "vault-0", marked: []string{"x hmac-sha256:aaaa"}}
	for name, c := range map[string]struct {
		records []recordsOf
		want    string
	}{
		"another one has the canary":     {[]recordsOf{marked, {device: "some"}}, ""},
		"none has it":                    {[]recordsOf{{device: "some"}}, "audit device some did not log the canary"},
		"the unfiltered device lacks it": {[]recordsOf{{device: "all"}, {device: "some", marked: []string{"x hmac-sha256:bbbb"}}}, "audit device all did not log the canary"},
	} {
		err := checkRecords(c.records, m)
		testutil.WantError(t, name, err, c.want)
	}
	for option, want := range map[string]bool{"filter=mount_type == kv": true, "fallback=true": true, "fallback=false": false, "hmac_accessor=true": false} {
		d := fileDevice("some", "/audit.log")
		key, value, _ := strings.Cut(option, "=")
		d.options[key] = value
		if d.partial() != want || (len(unfiltered([]device{d})) == 1) == want {
			t.Errorf("with %s a device logs only some requests: %t, want %t", option, !want, want)
		}
	}
}

func TestUnreadRecordsAreReported(t *testing.T) {
	m := mark{name: "vaultproof-audit-x", hmac: map[string]string{"file-audit": "hmac-sha256:aaaa"}}
	good := recordsOf{device: "file-audit", pod: "vault-0", marked: []string{"vaultproof-audit-x hmac-sha256:aaaa"}}
	dirty := recordsOf{device: "file-audit", pod: "vault-1", tokens: 1}
	closed := recordsOf{device: "file-audit", pod: "vault-1", unread: []leak.Match{{Encoding: "zstd needs too much memory", Offset: 7}}}
	for name, c := range map[string]struct {
		found search
		want  error
		text  string
	}{
		"all was read":                     {search{records: []recordsOf{good}}, nil, ""},
		"one device is unreadable":         {search{records: []recordsOf{good}, unread: []string{"audit device socket (socket 10.0.0.1:90): out of reach"}}, errUnread, "socket 10.0.0.1:90"},
		"all devices are unreadable":       {search{unread: []string{"audit device socket"}}, errUnread, "audit device socket"},
		"a part cannot be decompressed":    {search{records: []recordsOf{good, closed}}, errUnread, "zstd needs too much memory at byte 7 in the records of audit device file-audit on pod vault-1"},
		"no pods":                          {search{}, errUnread, "no Vault pod"},
		"a gap":                            {search{records: []recordsOf{{device: "file-audit", pod: "vault-0"}}}, errGap, "audit device file-audit"},
		"a token and an unreadable device": {search{records: []recordsOf{good, dirty}, unread: []string{"audit device socket"}}, nil, "looks like a Vault token in 1 lines"},
	} {
		err := match(t, c.found, containOnlyHashedSecrets(new(conformance.Case), m))
		if (c.text == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.text) ||
			errors.Is(err, errUnread) != (c.want == errUnread) || errors.Is(err, errGap) != (c.want == errGap) {
			t.Errorf("%s: error %v, want %v with %q", name, err, c.want, c.text)
		}
	}
}

func TestScanRecords(t *testing.T) {
	secret := "QYPVKXJ3RNZ5TQW2LMHD7S4EFG"
	scanner, err := leak.New(leak.Needle{Name: "canary", Value: []byte(secret)})
	if err != nil {
		t.Fatal(err)
	}
	text := `{"path":"cubbyhole/vaultproof-audit-x"}` + "\n" + `{"token":"hvs.CAESIHexampleexample","value":"` + secret + `"}` + "\n"
	records, err := scanRecords(scanner, "vaultproof-audit-x", func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
	if err != nil || len(records.found) != 1 || records.tokens != 1 || len(records.marked) != 1 || records.bytes != int64(len(text)) {
		t.Errorf("records %+v, error %v", records, err)
	}
	if records.begins || records.first != "" || records.older != "" {
		t.Errorf("records without a beginning: %+v", records)
	}
	log := banner + ":\n" + `{"@timestamp":"2026-01-02T12:00:00Z"}` + "\n" + `{"time":"2026-01-02T12:00:01Z"}` + "\n" + truncationMarker + "/audit.log.7\n"
	records, err = scanRecords(scanner, "x", func(w io.Writer) error {
		_, err := io.WriteString(w, log)
		return err
	})
	if err != nil || !records.begins || records.first != "2026-01-02T12:00:00Z" || records.older != "/audit.log.7" {
		t.Errorf("a container's log from its beginning: %+v, error %v", records, err)
	}
	if records, err = scanRecords(scanner, "x", func(io.Writer) error { return errUnreadableDevice }); !errors.Is(err, errUnreadableDevice) {
		t.Errorf("an unreadable device: %+v, error %v", records, err)
	}
}

func TestReadWithRetry(t *testing.T) {
	for name, c := range map[string]struct {
		first error
		reads int
	}{
		"the connection broke": {fmt.Errorf("running a command: %w", io.ErrUnexpectedEOF), 2},
		"cat could not read":   {fmt.Errorf("running a command: %w", exec.CodeExitError{Err: errors.New("denied"), Code: 1}), 1},
		"unreadable device":    {errUnreadableDevice, 1},
		"success":              {nil, 1},
	} {
		reads := 0
		_, err := readWithRetry(t.Context(), func() (recordsOf, error) {
			if reads++; reads == 1 {
				return recordsOf{}, c.first
			}
			return recordsOf{}, nil
		})
		if reads != c.reads || (err == nil) != (c.first == nil || c.reads == 2) {
			t.Errorf("%s: read %d times (%v), want %d", name, reads, err, c.reads)
		}
	}
}
