package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestDeletedLogIsAnError(t *testing.T) {
	for response, want := range map[string]string{
		"Error initializing core\n":                                 "Error initializing core\n",
		"unable to retrieve container logs for containerd://5d41a0": "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, response)
		}))
		t.Cleanup(server.Close)
		client := kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL})
		got, err := ReadLog(t.Context(), client, "vault", "vault-0", &corev1.PodLogOptions{}, 1<<10)
		if got != want {
			t.Errorf("for the response %q, the log is %q, want %q", response, got, want)
		}
		if (err != nil) != (want == "") {
			t.Errorf("for the response %q, the error is %v", response, err)
		}
	}
}
