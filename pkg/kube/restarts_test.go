package kube

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestRestartPause(t *testing.T) {
	for name, c := range map[string]struct {
		code    int
		message string
		want    time.Duration
	}{
		"short":            {200, `{"kubeletconfig":{"crashLoopBackOff":{"maxContainerRestartPeriod":"1s"},"failCgroupV1":false}}`, time.Second},
		"the default":      {200, `{"kubeletconfig":{"crashLoopBackOff":{"maxContainerRestartPeriod":"5m0s"}}}`, 5 * time.Minute},
		"an older kubelet": {200, `{"kubeletconfig":{"crashLoopBackOff":{}}}`, 0},
		"forbidden":        {403, `{"kind":"Status","status":"Failure","reason":"Forbidden","code":403}`, 0},
		"not JSON":         {200, `<html>`, 0},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/api/v1/nodes/worker/proxy/configz" {
				t.Errorf("%s: requested %s", name, r.URL.Path)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(c.code)
			_, _ = w.Write([]byte(c.message))
		}))
		client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		got, err := RestartPause(t.Context(), client, "worker")
		if got != c.want || (err == nil) != (c.want > 0) {
			t.Errorf("%s: %v (%v), want %v", name, got, err, c.want)
		}
		server.Close()
	}
}
