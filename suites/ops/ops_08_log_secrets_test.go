package ops

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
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

func TestCleanFindsAPlantedSecret(t *testing.T) {
	share := []byte("0123456789abcdef0123456789abcdef!")
	scanner, err := leak.New(leak.Needle{Name: "unseal-share-0", Value: share})
	if err != nil {
		t.Fatal(err)
	}
	line := `{"level":"debug","msg":"unsealing with ` + base64.StdEncoding.EncodeToString(share) + `"}`
	dirty := scanned{name: "vault-0/bootstrap", bytes: int64(len(line)), found: scanner.ScanBytes([]byte(line))}
	if err := match(t, []scanned{dirty}, haveNoSecretsOrDebugLines([]string{dirty.name})); err == nil || !strings.Contains(err.Error(), "unseal-share-0 (base64") || !strings.Contains(err.Error(), "vault-0/bootstrap") {
		t.Errorf("a planted share: %v", err)
	} else if strings.Contains(err.Error(), base64.StdEncoding.EncodeToString(share)) {
		t.Error("the message itself holds the secret")
	}
}

func TestCleanRequiresLogs(t *testing.T) {
	vault, sidecar := scanned{name: "vault-0/vault", bytes: 10}, scanned{name: "vault-0/bootstrap", bytes: 10}
	wanted := wantedLogs(both, []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}}})
	for name, c := range map[string]struct {
		logs   []scanned
		wanted []string
		want   string
	}{
		"clean":                 {[]scanned{vault, sidecar}, wanted, ""},
		"the sidecar's empty":   {[]scanned{vault, {name: "vault-0/bootstrap"}}, wanted, "the log of vault-0/bootstrap is empty"},
		"the sidecar's absent":  {[]scanned{vault}, wanted, "the log of vault-0/bootstrap is empty"},
		"no logs":               {nil, wanted, "is empty"},
		"no pods":               {nil, nil, "no Vault pod"},
		"a token":               {[]scanned{vault, {name: "vault-0/bootstrap", bytes: 9, tokens: 2}}, wanted, "looks like a Vault token in 2 lines of the log of vault-0/bootstrap"},
		"debug, wherever it is": {[]scanned{vault, {name: "vault-0/bootstrap", bytes: 9, debug: 3}}, wanted, "3 lines in the log of vault-0/bootstrap are at level DEBUG"},
	} {
		err := match(t, c.logs, haveNoSecretsOrDebugLines(c.wanted))
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
		// A missing log is inconclusive, not a leak.
		if nothing := strings.Contains(c.want, "is empty") || strings.Contains(c.want, "no Vault pod"); nothing != errors.Is(err, errNoLog) {
			t.Errorf("%s: error %v", name, err)
		}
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
	if err := errors.Join(match(t, []scanned{log}, haveNoSecretsOrDebugLines([]string{log.name})), match(t, []scanned{log}, beRedacted())); err != nil {
		t.Errorf("it was reported as a secret: %v", err)
	}
	if err := checkFullyScanned([]scanned{log}); err == nil || !strings.Contains(err.Error(), "not searched at byte 0 in vault-0/vault") {
		t.Errorf("the unscanned part is not reported: %v", err)
	}
	if err := checkFullyScanned([]scanned{{name: "vault-0/vault", found: []leak.Finding{{Needle: "canary"}}}}); err != nil {
		t.Errorf("all was searched: %v", err)
	}
}

// An unsealer in another pod may log the unseal keys at every start.
func TestOtherPodsAreScannedForKeys(t *testing.T) {
	share := []byte("0123456789abcdef0123456789abcdef!")
	scanner, err := leak.New(leak.Needle{Name: "unseal-share-0", Value: share})
	if err != nil {
		t.Fatal(err)
	}
	pod := func(name string, marks map[string]string) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: marks}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main"}}}}
	}
	logs := map[string]string{
		"unsealer": "unsealing with " + base64.StdEncoding.EncodeToString(share), "web": `{"level":"DEBUG","token":"hvs.CAESIHexampleexample"}`, "vault-0": string(share), "guest": string(share),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, ok := strings.CutPrefix(strings.TrimSuffix(r.URL.Path, "/log"), "/api/v1/namespaces/vault/pods/"); ok {
			if logs[name] == "" { // its container waits
				http.Error(w, "{}", http.StatusBadRequest)
				return
			}
			_, _ = io.WriteString(w, logs[name])
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}, Items: []corev1.Pod{
			pod("vault-0", map[string]string{"component": "server"}), pod("unsealer", nil), pod("web", nil), pod("waiting", nil),
			pod("guest", map[string]string{target.RunLabel: "r1"}),
		}})
	}))
	defer server.Close()
	client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	vault := &target.Target{Namespace: "vault", Client: client, Selector: labels.SelectorFromSet(labels.Set{"component": "server"})}
	otherLogs, coverage, err := scanOtherPods(t.Context(), vault, rand.New(rand.NewPCG(1, 1)), scanner)
	left := coverage.Total - coverage.Checked
	if err != nil || left != 0 || len(otherLogs) != 2 {
		t.Fatalf("searched %+v, left %d (%v), want the two that have a log and are neither Vault's nor of a run", otherLogs, left, err)
	}
	own := scanned{name: "vault-0/main", bytes: 9}
	if err := match(t, append(otherLogs, own), haveNoSecretsOrDebugLines([]string{own.name})); err == nil || !strings.Contains(err.Error(), "in the log of unsealer/main") || strings.Contains(err.Error(), "web") {
		t.Errorf("%v, want only the unsealer's log: an application's token is only a warning", err)
	}
}
