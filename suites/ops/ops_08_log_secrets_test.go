package ops

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestNotVerbose(t *testing.T) {
	for place, c := range map[string]struct {
		level string
		bad   bool
	}{
		"a": {"info", false}, "b": {"WARN", false}, "c": {"debug", true}, "d": {"Trace", true}, "e": {"2", true},
		"f": {"INFO-1", true}, "g": {"DEBUG+2", true}, "h": {"INFO+1", false}, "i": {"standard", false},
	} {
		if err := notVerbose(map[string]string{place: c.level}); (err != nil) != c.bad {
			t.Errorf("level %s: %v", c.level, err)
		}
	}
}

var both = &target.Target{Container: "vault", SidecarContainer: "bootstrap"}

func TestConfiguredLevels(t *testing.T) {
	spec := corev1.PodSpec{Containers: []corev1.Container{
		{Name: "bootstrap", Args: []string{"-peers=x", "-log-level=DEBUG-1"}, Env: []corev1.EnvVar{{Name: "LOG_LEVEL", Value: "warn"}, {Name: "VAULT_LOG_LEVEL", Value: "trace"}}},
		{Name: "other", Args: []string{"-log-level=trace"}},
		{Name: "vault", Command: []string{"/bin/vault", "server"}, Args: []string{"-log-level=debug"}, Env: []corev1.EnvVar{{Name: "VAULT_LOG_LEVEL", Value: "warn"}}},
	}}
	levels := configuredLevels(spec, levelVariables(both), map[string]string{
		"vault-config/vault.hcl": "# log_level = \"trace\"\nlog_level  = \"error\"\n",
		"vault-config/more.json": `{"log_level":"info"}`,
		"vault-ca/ca.crt":        "-----BEGIN CERTIFICATE-----",
	})
	for place, want := range map[string]string{
		"the command line of container vault":     "debug",
		"the command line of container bootstrap": "DEBUG-1",
		"LOG_LEVEL of container bootstrap":        "warn",
		"VAULT_LOG_LEVEL of container vault":      "warn",
		"ConfigMap vault-config/vault.hcl":        "error",
		"ConfigMap vault-config/more.json":        "info",
	} {
		if levels[place] != want {
			t.Errorf("%s: level %q, want %q", place, levels[place], want)
		}
	}
	if len(levels) != 6 {
		t.Errorf("levels %v, want 6: other containers must be ignored", levels)
	}
	if err := notVerbose(map[string]string{"the command line of container bootstrap": "DEBUG-1"}); err == nil || !strings.Contains(err.Error(), "container bootstrap sets the log level to DEBUG-1, at which") {
		t.Errorf("a verbose sidecar: %v", err)
	}
}

func TestRequiredLogs(t *testing.T) {
	vault, sidecar := scanned{name: "vault-0/vault", bytes: 10}, scanned{name: "vault-0/bootstrap", bytes: 10}
	wanted := wantedLogs(both, []corev1.Pod{{Name: "vault-0"}})
	for name, c := range map[string]struct {
		logs   []scanned
		wanted []string
		want   string
	}{
		"complete":             {[]scanned{vault, sidecar}, wanted, ""},
		"the sidecar's empty":  {[]scanned{vault, {name: "vault-0/bootstrap"}}, wanted, "the log of vault-0/bootstrap is empty"},
		"the sidecar's absent": {[]scanned{vault}, wanted, "the log of vault-0/bootstrap is empty"},
		"no logs":              {nil, wanted, "is empty"},
		"no pods":              {nil, nil, "no Vault pod"},
	} {
		err := checkRequiredLogs(c.logs, c.wanted)
		testutil.WantError(t, name, err, c.want)
	}
}

func TestDebugLines(t *testing.T) {
	err := checkDebugLines([]scanned{{name: "vault-0/vault"}, {name: "vault-0/bootstrap", debug: 3}})
	if err == nil || !strings.Contains(err.Error(), "3 lines in the log of vault-0/bootstrap are at level DEBUG") {
		t.Errorf("got %v", err)
	}
}

func TestLinesAreReadAcrossWrites(t *testing.T) {
	text := `{"level":"INFO","msg":"token hvs.CAESIHexampleexample"}` + "\n" + `{"level":"DEBUG","msg":"x"}` + "\n" + `{"level":"INFO","msg":"hvs.short"}` + "\nhvb.AAAAAQexampleexample"
	scanner, err := leak.New(leak.Needle{Name: "canary", Value: []byte("0123456789abcdef0123456789abcdef!")})
	if err != nil {
		t.Fatal(err)
	}
	for _, reader := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text)), iotest.DataErrReader(strings.NewReader(text))} {
		log, err := scan(scanner, "vault-0/bootstrap", reader)
		if err != nil || log.tokens != 2 || log.debug != 1 || log.bytes != int64(len(text)) {
			t.Errorf("%T: %d tokens, %d debug lines, %d bytes, error %v", reader, log.tokens, log.debug, log.bytes, err)
		}
	}
	if _, err := scan(scanner, "vault-0/bootstrap", iotest.ErrReader(errors.New("connection reset"))); err == nil || !strings.Contains(err.Error(), "scanning vault-0/bootstrap: ") {
		t.Errorf("a log that breaks off: %v", err)
	}
}

// A compressed part that cannot be scanned is inconclusive, not a leak.
func TestUnscannedContentIsNotALeak(t *testing.T) {
	scanner, err := leak.New(leak.Needle{Name: "canary", Value: []byte("0123456789abcdef0123456789abcdef!")})
	if err != nil {
		t.Fatal(err)
	}
	log, err := scan(scanner, "vault-0/vault", strings.NewReader("\x28\xb5\x2f\xfd\x00\xa0\x29\x00\x00hello")) // zstd with a window of 1 GiB
	if err != nil {
		t.Fatal(err)
	}
	if err := match(t, []scanned{log}, beRedacted()); err != nil {
		t.Errorf("it was reported as a secret: %v", err)
	}
	if err := checkFullyScanned([]scanned{log}); err == nil || !strings.Contains(err.Error(), "not searched at byte 0 in vault-0/vault") {
		t.Errorf("the unscanned part is not reported: %v", err)
	}
	if err := checkFullyScanned([]scanned{{name: "vault-0/vault", found: []leak.Match{{Needle: "canary"}}}}); err != nil {
		t.Errorf("all was searched: %v", err)
	}
}
