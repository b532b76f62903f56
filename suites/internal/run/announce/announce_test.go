package announce

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/report"
)

var ended = time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)

func aReport() *report.Report {
	return &report.Report{
		RunID: "r1", Profile: "cluster", Verdict: report.NotCertified, Started: ended.Add(-time.Hour), Ended: ended,
		Reasons:    []string{"RES-01 failed: hvs.0123456789abcdefghij was read."},
		Conditions: []string{"This run unsealed the pods"},
		Target:     report.Target{Cluster: `pro"d`, Namespace: "vault", VaultVersion: "1.21.1"},
		Checks: []report.Check{
			{ID: "ACT-01", Level: report.Must, Status: report.Passed, Warnings: []string{"no backup was found"},
				Coverage: []report.Coverage{{What: "tokens", Checked: 1, Total: 4}},
				Expiries: []report.Expiry{{Kind: "token", At: time.Unix(2000, 0)}, {Kind: "token", At: time.Unix(1000, 0)}, {Kind: "token"}}},
			{ID: "RES-01", Level: report.Must, Status: report.Failed, Assertion: "it comes back", Reason: "12 s"},
			{ID: "RES-02", Level: report.Should, Status: report.Skipped},
		},
		Faults: []report.Fault{
			{Check: "RES-01", Kind: "pod-delete", OutageMS: 1500, AckedWritesLost: 2},
			{Check: "RES-01", Kind: "pod-delete", OutageMS: 900},
			{Check: "RES-01", Kind: "pod-delete", OutageMS: 60000, Unjudged: "the machine was busy"},
			{Check: "RES-02", Kind: "node-drain", OutageMS: 60000, Unjudged: "the machine was busy"},
		},
	}
}

func TestMetricsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "vaultproof.prom")
	if err := writeMetrics(path, aReport()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	if _, err := parser.TextToMetricFamilies(bytes.NewReader(text)); err != nil {
		t.Errorf("node-exporter could not read it: %v", err)
	}
	const of = `cluster="pro\"d",namespace="vault",profile="cluster"`
	for _, want := range []string{
		"vaultproof_verdict{" + of + `,verdict="not-certified"} 1`,
		"vaultproof_verdict{" + of + `,verdict="certified"} 0`,
		`vaultproof_check_failed{check="RES-01",` + strings.Replace(of, ",namespace", `,level="MUST",namespace`, 1) + "} 1",
		"vaultproof_checks{" + of + `,status="passed"} 1`,
		"vaultproof_checks{" + of + `,status="inconclusive"} 0`,
		`vaultproof_category_result{category="resilience",` + of + `,result="failed"} 1`,
		`vaultproof_category_result{category="resilience",` + of + `,result="passed"} 0`,
		`vaultproof_category_result{category="hardening",` + of + `,result="not-checked"} 1`,
		`vaultproof_check_warnings{check="ACT-01",` + of + "} 1",
		`of="tokens",profile="cluster"} 0.25`,
		`kind="token",namespace="vault",profile="cluster"} 1000`,
		"vaultproof_run_duration_seconds{" + of + "} 3600",
		"vaultproof_acknowledged_writes_lost{" + of + "} 2",
		`fault="pod-delete",namespace="vault",profile="cluster",quantile="0.95"} 1.5`,
		`fault="pod-delete",namespace="vault",profile="cluster",quantile="1"} 60`,
	} {
		if !strings.Contains(string(text), want+"\n") {
			t.Errorf("there is no %s in\n%s", want, text)
		}
	}
	if strings.Count(string(text), "node-drain") != 1 {
		t.Error("an outage that was not evaluated must appear only as the longest")
	}
}

// received starts a server that records requests and responds with the given status codes, then with 200.
func received(t *testing.T, answers ...int) (address string, requests *[]*http.Request, bodies *[]string) {
	t.Helper()
	requests, bodies = new([]*http.Request), new([]string)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		*requests, *bodies = append(*requests, r), append(*bodies, string(body))
		if n := len(*requests); n <= len(answers) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(answers[n-1])
			_, _ = io.WriteString(w, "no room")
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, requests, bodies
}

// logged returns the log output of do.
func logged(t *testing.T, do func()) string {
	t.Helper()
	var output bytes.Buffer
	before := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&output, nil)))
	defer slog.SetDefault(before)
	do()
	return output.String()
}

func TestWebhook(t *testing.T) {
	address, requests, bodies := received(t)
	if output := logged(t, func() { Places{Webhook: address + "/secret"}.Notify(t.Context(), aReport(), nil, "/a/report.html") }); output != "" || len(*requests) != 1 {
		t.Fatalf("%d requests, and the log is %q", len(*requests), output)
	}
	if r := (*requests)[0]; r.Method != http.MethodPost || r.URL.Path != "/secret" || r.Header.Get("Content-Type") != "application/json" {
		t.Errorf("it got %s %s %v", r.Method, r.URL, r.Header)
	}
	var got Message
	if err := json.Unmarshal([]byte((*bodies)[0]), &got); err != nil {
		t.Fatal(err)
	}
	if got.Verdict != report.NotCertified || got.ExitCode != 1 || got.Report != "/a/report.html" || len(got.Failed) != 1 || got.Failed[0].ID != "RES-01" || got.Cluster != `pro"d` {
		t.Errorf("it got %+v", got)
	}
	if len(got.Conditions) != 1 || len(got.Categories) != 3 || got.Categories[0].Result != report.CategoryFailed {
		t.Errorf("conditions %q, categories %+v", got.Conditions, got.Categories)
	}
	if strings.Contains((*bodies)[0], "hvs.") {
		t.Errorf("a token was sent: %s", (*bodies)[0])
	}
}

func TestPushgateway(t *testing.T) {
	address, requests, bodies := received(t)
	r := aReport()
	r.Target.Cluster = "prod"
	if output := logged(t, func() { Places{Pushgateway: address}.Notify(t.Context(), r, nil, "") }); output != "" || len(*requests) != 1 {
		t.Fatalf("%d requests, and the log is %q", len(*requests), output)
	}
	at := (*requests)[0]
	for _, label := range []string{"/metrics/job/vaultproof", "/cluster/prod", "/namespace/vault", "/profile/cluster"} {
		if at.Method != http.MethodPut || !strings.Contains(at.URL.Path, label) {
			t.Errorf("it was pushed by %s to %s, want %s in it", at.Method, at.URL, label)
		}
	}
	if !strings.Contains((*bodies)[0], "vaultproof_verdict") {
		t.Error("there is no verdict among the metrics")
	}
}

// A delivery is tried twice, and its error omits the address.
func TestFailedDelivery(t *testing.T) {
	for name, c := range map[string]struct {
		answers  []int
		requests int
		output   string
	}{
		"the second time works": {[]int{500}, 2, ""},
		"both attempts fail":    {[]int{500, 503, 500, 503}, 2, "503"},
		"redirected":            {[]int{302, 307, 302, 307}, 2, "307"},
	} {
		address, requests, _ := received(t, c.answers...)
		err := twice(t.Context(), address+"/secret", 0, func(context.Context) error { return post(t.Context(), address+"/secret", Message{}) })
		if len(*requests) != c.requests || c.output == "" && err != nil || c.output != "" && (err == nil || !strings.Contains(err.Error(), c.output)) {
			t.Errorf("%s: %d requests, then %v", name, len(*requests), err)
		}
	}
	gone := httptest.NewServer(nil)
	gone.Close()
	for _, address := range []string{gone.URL + "/secret", gone.URL + "/secret/"} {
		if err := withoutURL(pushMetrics(t.Context(), address, aReport()), address); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("with the server down: got %v, want an error without the URL", err)
		}
		if err := withoutURL(post(t.Context(), address, Message{}), address); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("with the server down: got %v, want an error without the URL", err)
		}
	}
	full, _, _ := received(t, 400)
	if err := withoutURL(pushMetrics(t.Context(), full+"/secret", aReport()), full+"/secret"); err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "400") {
		t.Errorf("a Pushgateway error is reported as %v", err)
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	for want, p := range map[string]Places{
		"":                         {MetricsFile: filepath.Join(dir, "x.prom"), Pushgateway: "http://a:9091", Webhook: "https://b/c"},
		"end in .prom":             {MetricsFile: filepath.Join(dir, "x.txt")},
		"does not exist":           {MetricsFile: filepath.Join(dir, "y", "x.prom")},
		"invalid --pushgateway":    {Pushgateway: "a:9091"},
		"invalid --webhook":        {Webhook: "hooks.example.com/secret"},
		"--webhook: must be a URL": {Webhook: "ftp://hooks.example.com/secret"},
	} {
		err := p.Check()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%+v: %v, want %q", p, err, want)
		}
	}
}
