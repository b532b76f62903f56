package custody

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// fake returns the responses that a test configures and records the tokens that it receives.
type fake struct {
	secretmanagerpb.UnimplementedSecretManagerServiceServer
	mu      sync.Mutex
	tokens  []string
	add     func(*secretmanagerpb.AddSecretVersionRequest) (*secretmanagerpb.SecretVersion, error)
	lagging bool // "latest" does not resolve to the first version yet
	access  func() (*secretmanagerpb.AccessSecretVersionResponse, error)
	payload map[string]string // by version, instead of access
	create  error
	created *secretmanagerpb.CreateSecretRequest
}

func (f *fake) saw(ctx context.Context) {
	md, _ := metadata.FromIncomingContext(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tokens = append(f.tokens, strings.Join(md.Get("authorization"), ","))
}

func (f *fake) CreateSecret(ctx context.Context, r *secretmanagerpb.CreateSecretRequest) (*secretmanagerpb.Secret, error) {
	f.saw(ctx)
	f.created = r
	return &secretmanagerpb.Secret{}, f.create
}

func (f *fake) AddSecretVersion(_ context.Context, r *secretmanagerpb.AddSecretVersionRequest) (*secretmanagerpb.SecretVersion, error) {
	return f.add(r)
}

func (f *fake) AccessSecretVersion(_ context.Context, r *secretmanagerpb.AccessSecretVersionRequest) (*secretmanagerpb.AccessSecretVersionResponse, error) {
	if f.payload != nil {
		payload, ok := f.payload[path.Base(r.Name)]
		if !ok {
			return nil, status.Error(codes.NotFound, "there is no version")
		}
		sum := int64(crc32.Checksum([]byte(payload), castagnoli))
		number := strings.Replace(r.Name, "latest", payload[:1], 1)
		return &secretmanagerpb.AccessSecretVersionResponse{Name: number, Payload: &secretmanagerpb.SecretPayload{Data: []byte(payload), DataCrc32C: &sum}}, nil
	}
	if f.lagging && strings.HasSuffix(r.Name, "/latest") || strings.HasSuffix(r.Name, "/3") {
		return nil, status.Error(codes.NotFound, "there is no version")
	}
	return f.access()
}

// serve runs the fake on loopback with TLS and returns a configuration for it.
func serve(t *testing.T, f *fake) Config {
	t.Helper()
	web := httptest.NewUnstartedServer(nil) // for its certificate
	web.StartTLS()
	t.Cleanup(web.Close)
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: web.TLS.Certificates})))
	secretmanagerpb.RegisterSecretManagerServiceServer(srv, f)
	go func() { _ = srv.Serve(lis) }()
	t.Cleanup(srv.Stop)
	token := filepath.Join(t.TempDir(), "token")
	testutil.WriteFile(t, token, "first\n")
	return Config{
		Project: "p", Endpoint: lis.Addr().String(), TokenFile: token,
		CAPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}),
	}
}

func dial(t *testing.T, cfg Config) *Client {
	t.Helper()
	c, err := Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestTokenFileIsReadAtEachCall(t *testing.T) {
	f := &fake{}
	cfg := serve(t, f)
	c := dial(t, cfg)
	for _, token := range []string{"first", "second"} {
		testutil.WriteFile(t, cfg.TokenFile, token+"\n")
		if err := c.Create(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
	}
	if fmt.Sprint(f.tokens) != "[Bearer first Bearer second]" {
		t.Errorf("the server saw %q", f.tokens)
	}
	if f.created.GetParent() != "projects/p" || f.created.GetSecretId() != "x" {
		t.Errorf("the server saw %v", f.created)
	}
	for name, mutate := range map[string]func(){
		"empty":   func() { testutil.WriteFile(t, cfg.TokenFile, " \n") },
		"missing": func() { _ = os.Remove(cfg.TokenFile) },
	} {
		mutate()
		err := c.Create(t.Context(), "x")
		if !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), cfg.TokenFile) {
			t.Errorf("%s token file: got %v", name, err)
		}
	}
}

// The key store has a certificate from another CA, and the CA file is corrected while the client runs.
func TestCAFileIsReadForEachConnection(t *testing.T) {
	cfg := serve(t, &fake{})
	other, err := issuer.NewCA("another", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	right := string(cfg.CAPEM)
	cfg.CAPEM, cfg.CAFile = nil, filepath.Join(t.TempDir(), "ca.crt")
	testutil.WriteFile(t, cfg.CAFile, string(other.PEM()))
	c := dial(t, cfg)
	err = c.Create(t.Context(), "x") // a read would be retried until its deadline
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "the configured CA") {
		t.Fatalf("a server of another CA: got %v", err)
	}
	testutil.WriteFile(t, cfg.CAFile, right)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	for err = ErrUnavailable; errors.Is(err, ErrUnavailable) && ctx.Err() == nil; {
		err = c.Create(ctx, "x") // until the reconnect backoff ends
	}
	if err != nil {
		t.Errorf("after the file was corrected: %v", err)
	}
}

func TestSecretsAreCreatedInTheRegion(t *testing.T) {
	f := &fake{}
	cfg := serve(t, f)
	for _, region := range []string{"", "europe-west1"} {
		cfg.Region = region
		if err := dial(t, cfg).Create(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
		made := f.created.GetSecret().GetReplication()
		replicas := made.GetUserManaged().GetReplicas()
		if region == "" && made.GetAutomatic() == nil || region != "" && (len(replicas) != 1 || replicas[0].GetLocation() != region) {
			t.Errorf("with region %q the secret is kept as %v", region, made)
		}
	}
}

func TestTokenIsExplainedBeforeItIsSent(t *testing.T) {
	jwt := func(claims string) string {
		return "h." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".s"
	}
	f := &fake{}
	cfg := serve(t, f)
	cfg.Audience = "custody"
	c := dial(t, cfg)
	for claims, want := range map[string]string{
		`{"aud":["api"],"exp":99999999999}`:    "set the audience",
		`{"aud":"api","exp":99999999999}`:      "set the audience",
		`{"aud":["custody"],"exp":1000000000}`: "expired at 2001-09-09T01:46:40Z",
	} {
		token := jwt(claims)
		testutil.WriteFile(t, cfg.TokenFile, token)
		err := c.Create(t.Context(), "x")
		if !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", claims, err)
		} else if strings.Contains(err.Error(), token) {
			t.Errorf("the error repeats the token: %v", err)
		}
	}
	if len(f.tokens) != 0 {
		t.Errorf("a bad token was sent: %d calls", len(f.tokens))
	}
	for _, good := range []string{jwt(`{"aud":["api","custody"],"exp":99999999999}`), "opaque"} {
		testutil.WriteFile(t, cfg.TokenFile, good)
		if err := c.Create(t.Context(), "x"); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
}

func TestAddRequiresAConfirmedChecksum(t *testing.T) {
	payload := []byte("secret-share")
	f := &fake{}
	confirmed := true
	f.add = func(r *secretmanagerpb.AddSecretVersionRequest) (*secretmanagerpb.SecretVersion, error) {
		want := int64(crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)))
		if r.GetPayload().DataCrc32C == nil || r.GetPayload().GetDataCrc32C() != want {
			t.Errorf("checksum sent is %v, want %d", r.GetPayload().DataCrc32C, want)
		}
		return &secretmanagerpb.SecretVersion{Name: "projects/123456/secrets/x/versions/7", ClientSpecifiedPayloadChecksum: confirmed}, nil
	}
	c := dial(t, serve(t, f))
	v, err := c.Add(t.Context(), "x", payload)
	if err != nil || v != "7" {
		t.Fatalf("got version %q, %v", v, err)
	}
	confirmed = false
	if _, err = c.Add(t.Context(), "x", payload); !errors.Is(err, ErrCorrupt) {
		t.Errorf("an unconfirmed checksum: got %v", err)
	}
	// A server that echoes the payload in its error.
	f.add = func(r *secretmanagerpb.AddSecretVersionRequest) (*secretmanagerpb.SecretVersion, error) {
		return nil, status.Errorf(codes.InvalidArgument, "bad payload %s", r.GetPayload().GetData())
	}
	_, err = c.Add(t.Context(), "x", payload)
	if !errors.Is(err, ErrInvalid) || strings.Contains(fmt.Sprintf("%v %+v %#v", err, err, errors.Unwrap(err)), string(payload)) {
		t.Errorf("got %v", err)
	}
}

func TestReadVerifiesTheChecksum(t *testing.T) {
	sum := int64(crc32.Checksum([]byte("lavender"), crc32.MakeTable(crc32.Castagnoli)))
	f := &fake{}
	c := dial(t, serve(t, f))
	for name, p := range map[string]*secretmanagerpb.SecretPayload{
		"changed":     {Data: []byte("lavendar"), DataCrc32C: &sum},
		"truncated":   {Data: []byte("lavend"), DataCrc32C: &sum},
		"no checksum": {Data: []byte("lavender")},
		"nothing":     nil,
	} {
		f.access = func() (*secretmanagerpb.AccessSecretVersionResponse, error) {
			return &secretmanagerpb.AccessSecretVersionResponse{Name: "projects/1/secrets/x/versions/2", Payload: p}, nil
		}
		s, err := c.Read(t.Context(), "x")
		if !errors.Is(err, ErrCorrupt) || len(s.Payload) != 0 {
			t.Errorf("%s: got %v", name, err)
		} else if strings.Contains(err.Error(), "lavend") || !strings.Contains(err.Error(), "secrets/x/versions/2") {
			t.Errorf("%s: message is %q", name, err)
		}
	}
	f.access = func() (*secretmanagerpb.AccessSecretVersionResponse, error) {
		return &secretmanagerpb.AccessSecretVersionResponse{Name: "projects/1/secrets/x/versions/2",
			Payload: &secretmanagerpb.SecretPayload{Data: []byte("lavender"), DataCrc32C: &sum}}, nil
	}
	if s, err := c.Read(t.Context(), "x"); err != nil || string(s.Payload) != "lavender" || s.Version != "2" {
		t.Errorf("a good payload: version %q, %v", s.Version, err)
	}
	f.lagging = true
	if s, err := c.Read(t.Context(), "x"); err != nil || string(s.Payload) != "lavender" {
		t.Errorf("a first version that latest does not resolve to yet: %v", err)
	}
}

// A secret was deleted and recreated, and "latest" is stale.
func TestReadOfARecreatedSecret(t *testing.T) {
	f := &fake{}
	c := dial(t, serve(t, f))
	for name, one := range map[string]struct {
		payload map[string]string // begins with the number of its version
		want    string
	}{
		"with as many versions": {map[string]string{"latest": "1 old", "1": "1 new"}, "1 new"},
		"with fewer versions":   {map[string]string{"latest": "3 old", "1": "1 new", "2": "2 new"}, "2 new"},
		"with more versions":    {map[string]string{"latest": "1 old", "1": "1 new", "2": "2 new"}, "2 new"},
	} {
		f.payload = one.payload
		if s, err := c.Read(t.Context(), "x"); err != nil || string(s.Payload) != one.want || s.Version != one.want[:1] {
			t.Errorf("%s: %q was read as version %s (%v), want %q", name, []byte(s.Payload), s.Version, err, one.want)
		}
	}
}

func TestErrorsIncludeResourceAndRemedy(t *testing.T) {
	f := &fake{}
	c := dial(t, serve(t, f))
	for code, kind := range map[codes.Code]error{
		codes.AlreadyExists: ErrExists, codes.NotFound: ErrNotFound,
		codes.PermissionDenied: ErrDenied, codes.Unauthenticated: ErrDenied,
		codes.Unavailable: ErrUnavailable, codes.DeadlineExceeded: ErrUnavailable,
		codes.ResourceExhausted: ErrUnavailable, codes.Internal: ErrUnavailable, codes.Aborted: ErrUnavailable,
		codes.FailedPrecondition: ErrState, codes.InvalidArgument: ErrInvalid, codes.DataLoss: ErrCorrupt,
	} {
		f.create = status.Error(code, "because of the reason.")
		err := c.Create(t.Context(), "vault-init-claim")
		var e *Error
		if !errors.Is(err, kind) || !errors.As(err, &e) || e.Remedy == "" {
			t.Errorf("%s: got %v", code, err)
			continue
		}
		for _, want := range []string{"projects/p/secrets/vault-init-claim", "because of the reason", "create", e.Remedy} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q lacks %q", code, err, want)
			}
		}
	}
	f.create = status.Error(codes.Unknown, "odd")
	if err := c.Create(t.Context(), "x"); err == nil || errors.Is(err, ErrUnavailable) {
		t.Errorf("an unknown code: got %v", err)
	}
}

// The deadline expires during a retry, and the error still contains the cause of the retries.
func TestRetriesAreBoundByTheContext(t *testing.T) {
	ctx, expire := testutil.Expiring()
	var calls atomic.Int32
	f := &fake{access: func() (*secretmanagerpb.AccessSecretVersionResponse, error) {
		if calls.Add(1) > 1 {
			expire()
			<-t.Context().Done()
		}
		return nil, status.Error(codes.Unavailable, "backend is down")
	}}
	returned := make(chan error, 1)
	c := dial(t, serve(t, f))
	go func() {
		_, err := c.Read(ctx, "x")
		returned <- err
	}()
	select {
	case err := <-returned:
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "backend is down") {
			t.Errorf("got %v", err)
		}
	case <-time.After(30 * time.Second): // less than the client's own timeout
		t.Error("the read continues after its deadline")
	}
}

func TestDialRefusesBadConfigurations(t *testing.T) {
	good := Config{Project: "p", Endpoint: "127.0.0.1:1", TokenFile: "/token"}
	for name, mutate := range map[string]func(*Config){
		"no project":   func(c *Config) { c.Project = "" },
		"no port":      func(c *Config) { c.Endpoint = "custody.example" },
		"no token":     func(c *Config) { c.TokenFile = "" },
		"CA no PEM":    func(c *Config) { c.CAPEM = []byte("not a certificate") },
		"CA not there": func(c *Config) { c.CAFile = filepath.Join(t.TempDir(), "absent") },
	} {
		cfg := good
		mutate(&cfg)
		if _, err := Dial(t.Context(), cfg); err == nil {
			t.Errorf("%s: accepted", name)
		} else if !strings.HasPrefix(err.Error(), "custody: ") {
			t.Errorf("%s: the error lacks the package prefix: %v", name, err)
		}
	}
	c, err := Dial(t.Context(), good)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}
