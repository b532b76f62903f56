package drill

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/api/option"
	"google.golang.org/api/storage/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const podToken = "token-of-the-pod"

// startAmazon serves an empty bucket, and the two services that exchange podToken for credentials. It returns their
// address, and the Authorization headers of the bucket's requests.
func startAmazon(t *testing.T) (address string, signatures *testutil.Buffer) {
	mux, signatures := http.NewServeMux(), &testutil.Buffer{}
	mux.HandleFunc("GET /backups/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(signatures, "[%s]", r.Header.Get("Authorization"))
		_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
	})
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("WebIdentityToken") != podToken {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code><Message>the token is not trusted</Message></Error>")
			return
		}
		_, _ = io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>of-sts</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
			</AssumeRoleWithWebIdentityResponse>`)
	})
	mux.HandleFunc("GET /agent", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != podToken {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, `{"AccessKeyId": "of-agent", "SecretAccessKey": "s", "Expiration": "2100-01-01T00:00:00Z"}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	withoutCloudSettings(t)
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	t.Setenv("AWS_REGION", "eu-west-1")
	return server.URL, signatures
}

func listBackups(t *testing.T) error {
	return listS3(t.Context(), location{bucket: "backups"}, func(object) {})
}

func TestS3UsesTheIdentityOfThePod(t *testing.T) {
	for _, c := range []struct{ name, tokenVariable, key, refusal string }{
		{"IRSA", "AWS_WEB_IDENTITY_TOKEN_FILE", "of-sts", "the token is not trusted"},
		{"Pod Identity", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "of-agent", "403 Forbidden"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := NewWithT(t)
			address, signatures := startAmazon(t)
			token := testutil.WriteFile(t, filepath.Join(t.TempDir(), "token"), "another token")
			t.Setenv(c.tokenVariable, token)
			if c.key == "of-agent" {
				t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", address+"/agent")
			}
			g.Expect(listBackups(t)).To(MatchError(ContainSubstring(c.refusal)))
			must(t, os.Remove(token))
			g.Expect(listBackups(t)).To(MatchError(ContainSubstring("no such file")))
			g.Expect(signatures.String()).To(BeEmpty(), "the drill has continued anonymously")

			testutil.WriteFile(t, token, podToken)
			g.Expect(listBackups(t)).To(Succeed())
			g.Expect(signatures.String()).To(ContainSubstring("Credential=" + c.key + "/"))

			t.Setenv("AWS_ACCESS_KEY_ID", "of-user")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
			g.Expect(listBackups(t)).To(Succeed())
			g.Expect(signatures.String()).To(ContainSubstring("Credential=of-user/"))
		})
	}
}

func TestS3ReportsAnUnusableProfile(t *testing.T) {
	for profile, want := range map[string]string{
		"sso_role_name = r\nsso_account_id = 1\nsso_start_url = https://sso.invalid": "aws sso login",
		"credential_process = /missing/program argument":                             "/missing/program",
		"aws_access_key_id = id":                                                     "partial static credentials",
	} {
		g := NewWithT(t)
		_, signatures := startAmazon(t)
		t.Setenv("AWS_CONFIG_FILE", testutil.WriteFile(t, filepath.Join(t.TempDir(), "config"), "[default]\n"+profile))
		g.Expect(listBackups(t)).To(MatchError(ContainSubstring(want)))
		g.Expect(signatures.String()).To(BeEmpty(), "the drill has continued anonymously")
	}
}

func TestS3IsAnonymousIfNothingIsConfigured(t *testing.T) {
	g := NewWithT(t)
	_, signatures := startAmazon(t)
	g.Expect(listBackups(t)).To(Succeed())
	g.Expect(signatures.String()).To(Equal("[]"))
}

// The nightly CronJob sets only GCE_METADATA_HOST.
func TestCloudStorageUsesWorkloadIdentity(t *testing.T) {
	g, mux := NewWithT(t), http.NewServeMux()
	mux.HandleFunc("GET /computeMetadata/v1/instance/service-accounts/default/token", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"access_token": "of-pod", "expires_in": 3600, "token_type": "Bearer"}`)
	})
	mux.HandleFunc("GET /storage/v1/b/backups/o", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"items": [{"name": %q}]}`, r.Header.Get("Authorization"))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	withoutCloudSettings(t)
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())

	options, err := googleOptions()
	must(t, err)
	service, err := storage.NewService(t.Context(), append(options, option.WithEndpoint(server.URL+"/storage/v1/"))...)
	must(t, err)
	g.Expect(service.Objects.List("backups").Do()).To(HaveField("Items", ConsistOf(HaveField("Name", "Bearer of-pod"))))
}
