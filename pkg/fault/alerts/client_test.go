package alerts

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
)

const noAlerts = `{"status":"success","data":{"alerts":[]}}`

func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func tokenFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "token")
	gomega.NewWithT(t).Expect(os.WriteFile(path, []byte(content), 0o600)).To(gomega.Succeed())
	return path
}

// polledOnce returns a closed watch.
func polledOnce(t *testing.T, server Server, stopIf string) *Watch {
	w := Start(t.Context(), server, stopIf)
	w.Close()
	return w
}

func TestEachRequestHasTheCurrentToken(t *testing.T) {
	g, sent := gomega.NewWithT(t), make(chan string, 100)
	address := serve(t, func(w http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get("Authorization")
		fmt.Fprint(w, noAlerts)
	})
	path := tokenFile(t, "\ufeffya29.first\r\n")
	w := polledOnce(t, Server{address, path}, "")
	g.Expect(sent).To(gomega.Receive(gomega.Equal("Bearer ya29.first")))
	g.Expect(os.WriteFile(path, []byte("second"), 0o600)).To(gomega.Succeed())
	w.poll(t.Context())
	g.Eventually(sent).Should(gomega.Receive(gomega.Equal("Bearer second")))

	pipe, writer, err := os.Pipe()
	g.Expect(err).NotTo(gomega.HaveOccurred())
	defer pipe.Close()
	fmt.Fprintln(writer, "piped")
	g.Expect(writer.Close()).To(gomega.Succeed())
	polledOnce(t, Server{address, fmt.Sprint("/dev/fd/", pipe.Fd())}, "").poll(t.Context())
	for range 2 {
		g.Expect(sent).To(gomega.Receive(gomega.Equal("Bearer piped")))
	}
}

func TestTheTokenReachesNoErrorAndNoOtherServer(t *testing.T) {
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") })
	for want, handler := range map[string]http.HandlerFunc{
		"307": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other, http.StatusTemporaryRedirect) },
		"401": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, r.Header.Get("Authorization"), http.StatusUnauthorized)
		},
		"rejected Bearer": func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"status":"error","error":"rejected %s"}`, r.Header.Get("Authorization"))
		},
		"may be partial: a store rejected": func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"status":"success","data":{"alerts":[]},"warnings":["a store rejected %s"]}`, r.Header.Get("Authorization"))
		},
	} {
		err := polledOnce(t, Server{serve(t, handler), tokenFile(t, "s3cr3t")}, "").Err()
		gomega.NewWithT(t).Expect(err).To(gomega.MatchError(gomega.And(gomega.ContainSubstring(want), gomega.Not(gomega.ContainSubstring("s3cr3t")))))
	}
}

func TestUnusableTokenFiles(t *testing.T) {
	for want, server := range map[string]Server{
		"not a token": {"http://localhost:9090", "s3cr3t"},
		"is empty":    {"http://localhost:9090", tokenFile(t, "\n")},
		"omit one":    {"http://user:s3cr3t@localhost:9090", tokenFile(t, "s3cr3t")},
	} {
		gomega.NewWithT(t).Expect(server.Check()).To(gomega.MatchError(gomega.And(gomega.ContainSubstring(want), gomega.Not(gomega.ContainSubstring("s3cr3t")))))
	}
}

// Google's API rejects a query with any parameter that it does not know.
func TestAQueryHasOnlyTheParametersOfTheAddress(t *testing.T) {
	for query, want := range map[string]string{"": "query=up", "?partial_response=false": "partial_response=false&query=up"} {
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("query") != "" && r.PostForm.Encode() != want {
				t.Errorf("the query has %s, want %s", r.PostForm.Encode(), want)
			}
			fmt.Fprint(w, `{"status":"success","data":{"alerts":[],"resultType":"vector","result":[]}}`)
		})
		gomega.NewWithT(t).Expect(polledOnce(t, Server{Address: address + query}, "up").Err()).To(gomega.Succeed())
	}
}
