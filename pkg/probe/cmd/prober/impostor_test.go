package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestImpostor(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out := &syncBuffer{}
	i := &impostor{out: out}
	ended := make(chan error, 1)
	go func() { ended <- i.serve(t.Context(), listener) }()
	request := func(config *tls.Config) (string, error) {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		answer, err := client.Get("https://" + listener.Addr().String() + "/v1/sys/health?standbyok=true")
		if err != nil {
			return "", err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		return answer.Status + " " + string(body), err
	}
	// The kubelet does not verify the certificate.
	if got, err := request(&tls.Config{InsecureSkipVerify: true}); err != nil || !strings.HasPrefix(got, "200 ") || !strings.Contains(got, `"sealed":false`) {
		t.Errorf("a client that does not verify gets %q (%v), want a healthy Vault", got, err)
	}
	if _, err := request(&tls.Config{RootCAs: x509.NewCertPool()}); err == nil {
		t.Error("a client that verifies gets a response")
	}
	if !testutil.Within(testutil.TimeLeft(t), func() bool { return out.has(`{"answered":1,"refused":1}`) }) {
		t.Fatalf("counted %s", out.String())
	}
}
