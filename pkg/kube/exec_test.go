package kube

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestCommandErrorNamesTheContainer(t *testing.T) {
	var requested string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requested = r.URL.String()
		http.Error(w, "you may not", http.StatusForbidden)
	}))
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Command{Namespace: "vault", Pod: "vault-0", Container: "bootstrap", Args: []string{"version"}}.Output(t.Context(), config, client)
	if err == nil || !strings.Contains(err.Error(), "container bootstrap of pod vault/vault-0") {
		t.Errorf("the error is %v", err)
	}
	for _, part := range []string{"/namespaces/vault/pods/vault-0/exec", "container=bootstrap", "command=version"} {
		if !strings.Contains(requested, part) {
			t.Errorf("requested %q, want it to contain %q", requested, part)
		}
	}
}

func TestOutputHasALimit(t *testing.T) {
	out := limitedBuffer{limit: 10}
	for _, part := range []string{"12345", "67890"} {
		if n, err := out.Write([]byte(part)); n != len(part) || err != nil || out.more {
			t.Fatalf("%d bytes written, error %v, more %t; want no overflow", n, err, out.more)
		}
	}
	// Writes over the limit still succeed, so that the stream is drained.
	if n, err := out.Write([]byte(strings.Repeat("x", 100))); n != 100 || err != nil {
		t.Errorf("%d bytes taken, error %v", n, err)
	}
	if !out.more || out.text.String() != "1234567890" {
		t.Errorf("more %t, kept %q", out.more, out.text.String())
	}
}
