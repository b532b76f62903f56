package cloudlogin

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin/cloudlogintest"
)

type values = map[string]string

const secret = cloudlogintest.PodToken

// localPod connects only to loopback. Each of its files contains its own path.
func localPod(t *testing.T, variables values) Pod {
	return Pod{
		Variables: variables,
		ReadFile:  func(path string) (string, error) { return path + "\n", nil },
		Exec: func(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
			if args[3] != "127.0.0.1" || strings.Contains(fmt.Sprint(args), secret) {
				t.Errorf("the command %q has another host or a secret", args)
				return nil
			}
			return cloudlogintest.Exec(ctx, stdin, stdout, args...)
		},
	}
}

// expect requires an error with wantErr, or else a credential with wantToken that lasts an hour.
func expect(t *testing.T, name string, login Login, err error, wantErr, wantToken string) {
	t.Helper()
	var got Credential
	if err == nil {
		got, err = login(t.Context())
	}
	testutil.WantError(t, name, err, wantErr)
	if text := fmt.Sprintf("%v %#v", err, got); strings.Contains(text, secret) {
		t.Errorf("%s: %s contains a secret", name, text)
	}
	if err == nil && (got.Token != wantToken || time.Until(got.Expiration).Round(time.Hour) != time.Hour) {
		t.Errorf("%s: got the token %q until %s, want %q for an hour", name, got.Token, got.Expiration, wantToken)
	}
}

func TestGoogle(t *testing.T) {
	serve := func(status int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			http.Error(w, body, status)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	for name, c := range map[string]struct{ host, want string }{
		"a token":       {serve(200, `{"access_token": "`+secret+`", "expires_in": 3599}`), ""},
		"a refusal":     {serve(403, secret), "403 Forbidden"},
		"a redirect":    {serve(302, ""), "302 Found"},
		"not JSON":      {serve(200, secret), "has no access token"},
		"no listener":   {testprogram.Address(t), "from Vault's pod: exit status 1"},
		"no named host": {"", "GCE_METADATA_HOST is not set"},
		"a URL":         {"http://127.0.0.1", "must be HOST or HOST:PORT"},
		"an option":     {"-h", "must be HOST or HOST:PORT"},
	} {
		login, err := localPod(t, values{MetadataHost: c.host}).Google()
		expect(t, name, login, err, c.want, secret)
	}
}

func TestAWS(t *testing.T) {
	aws := cloudlogintest.StartAWS(t).URL
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	other, untrusted := httptest.NewServer(empty), httptest.NewTLSServer(empty)
	defer other.Close()
	defer untrusted.Close()
	irsa := func(sts string) values {
		return values{roleARN: cloudlogintest.Role, webIdentityFile: secret, stsEndpoint: sts, containerEndpoint: other.URL}
	}
	for name, c := range map[string]struct {
		seal, variables values
		want            string
	}{
		"IRSA":                     {nil, irsa(aws + "/sts"), ""},
		"the stanza's role wins":   {values{"role_arn": "other"}, irsa(aws + "/sts"), `403 Forbidden ("AccessDenied")`},
		"an untrusted certificate": {nil, irsa(untrusted.URL), "failed to verify certificate"},
		"another service":          {nil, irsa(other.URL), "has no temporary credentials"},
		"not a URL":                {nil, irsa("sts"), "invalid AWS_ENDPOINT_URL_STS"},
		"no named STS":             {nil, irsa(""), "AWS_ENDPOINT_URL_STS is not set"},
		"Pod Identity":             {nil, values{containerEndpoint: aws + "/agent", containerTokenFile: secret, instanceEndpoint: other.URL}, ""},
		"a wrong pod token":        {nil, values{containerEndpoint: aws + "/agent", containerToken: secret + "2"}, "401"},
		"an instance profile":      {nil, values{instanceEndpoint: aws}, ""},
		"no named server":          {nil, nil, "AWS_EC2_METADATA_SERVICE_ENDPOINT is not set"},
		"a profile":                {nil, values{profile: "vault", instanceEndpoint: aws}, ErrUnsupported.Error()},
		"a chained role":           {values{"role_arn": "other"}, values{instanceEndpoint: aws}, ErrUnsupported.Error()},
	} {
		login, err := localPod(t, c.variables).AWS(c.seal)
		expect(t, name, login, err, c.want, cloudlogintest.SessionToken)
	}
}

func TestACredentialWithoutASessionPolicyCausesAWarning(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	aws := cloudlogintest.StartAWS(t).URL
	for name, c := range map[string]struct {
		variables values
		want      bool
	}{
		"IRSA":                {values{roleARN: cloudlogintest.Role, webIdentityFile: secret, stsEndpoint: aws + "/sts"}, false},
		"Pod Identity":        {values{containerEndpoint: aws + "/agent"}, true},
		"an instance profile": {values{instanceEndpoint: aws}, true},
	} {
		var log strings.Builder
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		_, err := localPod(t, c.variables).AWS(nil)
		testutil.Must(t, err)
		if strings.Contains(log.String(), "all permissions of Vault's AWS role") != c.want {
			t.Errorf("%s: the log is %q, want a warning: %t", name, log.String(), c.want)
		}
	}
}

func TestTheTunnelEndsWhenARequestIsCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()
	killed := make(chan error, 1)
	pod := Pod{Variables: values{MetadataHost: server.Listener.Addr().String()}}
	pod.Exec = func(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
		defer func() { killed <- ctx.Err() }()
		return cloudlogintest.Exec(ctx, stdin, stdout, args...)
	}
	login, err := pod.Google()
	testutil.Must(t, err)
	_, err = login(ctx)
	testutil.WantError(t, "the request", err, "from Vault's pod")
	testutil.Must(t, <-killed)
}
