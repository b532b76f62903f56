package cloudlogintest

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The role of the server, the token that proves a pod's identity, and the credentials that the server issues.
const (
	Role         = "arn:aws:iam::111122223333:role/vault"
	PodToken     = "the-secret"
	AccessKey    = "ASIATEMPORARY"
	SecretKey    = "the-temporary-key"
	SessionToken = "the/session+token/of/the/role=="
)

// AWS serves STS at /sts, the Pod Identity agent at /agent, IMDSv2 and KMS. Unlike the KMS emulator of the end-to-end
// tests, it requires the session token. It does not verify signatures.
type AWS struct {
	URL string
	// Expired makes KMS reject the session token, with an error that quotes it.
	Expired atomic.Bool

	key cipher.AEAD
}

// StartAWS runs the server on loopback until the test ends.
func StartAWS(t *testing.T) *AWS {
	t.Helper()
	block, err := aes.NewCipher(make([]byte, 32))
	testutil.Must(t, err)
	key, err := cipher.NewGCMWithRandomNonce(block)
	testutil.Must(t, err)
	a := &AWS{key: key}

	mux := http.NewServeMux()
	respond := func(pattern, header, value, body string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get(header); got == "" || value != "" && got != value {
				http.Error(w, "invalid "+header+": "+got, http.StatusUnauthorized)
				return
			}
			_, _ = fmt.Fprint(w, body)
		})
	}
	credentials := fmt.Sprintf(`{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": %q, "Token": %q, "Expiration": %q}`,
		AccessKey, SecretKey, SessionToken, inAnHour())
	const roles, session = "GET /latest/meta-data/iam/security-credentials/", "X-aws-ec2-metadata-token"
	respond("GET /agent", "Authorization", PodToken, credentials)
	respond("PUT /latest/api/token", session+"-ttl-seconds", "", "session")
	respond(roles+"{$}", session, "session", "node\n")
	respond(roles+"node", session, "session", credentials)
	mux.HandleFunc("POST /sts", serveSTS)
	mux.HandleFunc("POST /{$}", a.serveKMS)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	a.URL = server.URL
	return a
}

func inAnHour() string { return time.Now().Add(time.Hour).UTC().Format(time.RFC3339) }

// serveSTS also requires a session policy, so that a test fails if a copy gets all permissions of the role.
func serveSTS(w http.ResponseWriter, r *http.Request) {
	token := r.PostFormValue("WebIdentityToken")
	valid := r.FormValue("Action") == "AssumeRoleWithWebIdentity" && r.FormValue("RoleArn") == Role && token == PodToken
	if !valid || !json.Valid([]byte(r.FormValue("Policy"))) {
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>"+token+"</Message></Error></ErrorResponse>", http.StatusForbidden)
		return
	}
	_, _ = fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
<AssumeRoleWithWebIdentityResult><Credentials>
  <AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, AccessKey, SecretKey, SessionToken, inAnHour())
}

func (a *AWS) serveKMS(w http.ResponseWriter, r *http.Request) {
	fail := func(code, message string) {
		http.Error(w, fmt.Sprintf(`{"__type": %q, "message": %q}`, code, message), http.StatusBadRequest)
	}
	if r.Header.Get("X-Amz-Security-Token") != SessionToken || !strings.Contains(r.Header.Get("Authorization"), AccessKey) {
		fail("UnrecognizedClientException", "The security token included in the request is invalid.")
		return
	}
	if a.Expired.Load() {
		fail("ExpiredTokenException", "The security token "+SessionToken+" is expired")
		return
	}
	var message struct {
		KeyID                     string `json:"KeyId"`
		KeyMetadata               map[string]string
		Plaintext, CiphertextBlob []byte
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		fail("SerializationException", err.Error())
		return
	}
	var err error
	switch r.Header.Get("X-Amz-Target") {
	case "TrentService.DescribeKey":
		message.KeyMetadata = map[string]string{"KeyId": message.KeyID}
	case "TrentService.Encrypt":
		message.CiphertextBlob = a.key.Seal(nil, nil, message.Plaintext, nil)
	case "TrentService.Decrypt":
		message.Plaintext, err = a.key.Open(nil, nil, message.CiphertextBlob, nil)
	}
	if err != nil {
		fail("InvalidCiphertextException", err.Error())
		return
	}
	_ = json.NewEncoder(w).Encode(message)
}
