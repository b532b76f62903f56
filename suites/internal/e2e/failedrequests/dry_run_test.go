package failedrequests

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// servePortForward connects a client with a real kubeconfig to a pod. It refuses other upgrades.
func (c *cluster) servePortForward(w http.ResponseWriter, r *http.Request) {
	_, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name})
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	name := parsePath(r).name
	spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(stream httpstream.Stream, accepted <-chan struct{}) error {
		if stream.Headers().Get(corev1.StreamType) == corev1.StreamTypeError {
			return nil
		}
		conn, err := c.DialPod(c.t.Context(), namespace, name, must(strconv.Atoi(stream.Headers().Get(corev1.PortHeader))))
		if err != nil {
			return err
		}
		relay := func(to io.WriteCloser, from io.Reader) {
			<-accepted
			_, _ = io.Copy(to, from) // the client reports a broken connection
			_ = to.Close()
		}
		go relay(conn, stream)
		go relay(stream, conn)
		return nil
	})
}

// dryRun prints the plan of the profile failover, as a user with some roles.
func (d *deployment) dryRun(t *testing.T, roles access.Parts) (string, error) {
	c := d.start()
	c.arm(injection{})
	c.user = boundTo(t, roles.RBAC(namespace), nil)
	proxy := &httputil.ReverseProxy{Transport: c, Rewrite: func(*httputil.ProxyRequest) {}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			c.servePortForward(w, r)
			return
		}
		if r.Header.Get("Content-Type") == runtime.ContentTypeProtobuf { // the cluster reads only JSON
			object := must(runtime.Decode(scheme.Codecs.UniversalDeserializer(), must(io.ReadAll(r.Body))))
			r.Body = io.NopCloser(bytes.NewReader(must(json.Marshal(object))))
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	defer c.disconnect()

	var out strings.Builder
	opts := conformance.DefaultOptions()
	opts.Profile, opts.Namespace, opts.DryRun, opts.Out, opts.Artifacts = "failover", namespace, true, &out, t.TempDir()
	opts.Kubeconfig = testutil.WriteFile(t, filepath.Join(t.TempDir(), "kubeconfig"), fmt.Sprintf(
		"current-context: a\ncontexts: [{name: a, context: {cluster: a}}]\nclusters: [{name: a, cluster: {server: %q}}]", server.URL))
	_, err := runner.Command(t.Context(), opts, runner.Clients{})
	return out.String(), err
}

func TestTheDryRunFindsWhatWouldStopTheRun(t *testing.T) {
	g, d := NewWithT(t), healthy(t)
	plan, err := d.dryRun(t, access.Failover)
	g.Expect(plan).To(ContainSubstring("RES-01"), "%v", err)
	g.Expect(err).To(MatchError(ContainSubstring("the prober is blocked by NetworkPolicy vault")), plan)
	_, err = d.dryRun(t, access.Parts{"base", "failover"})
	g.Expect(err).To(MatchError(And(ContainSubstring("load.yaml"), ContainSubstring("the prober is blocked"))))

	d.add("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: prober}, spec: {ingress: [{from: " +
		"[{namespaceSelector: {}, podSelector: {matchLabels: {vaultproof.dev/client: vault}}}]}]}}")
	g.Expect(d.dryRun(t, access.Failover)).NotTo(MatchRegexp("lacks permissions|NetworkPolicy|Cannot verify"))

	_, err = d.dryRun(t, access.Parts{"base"})
	g.Expect(err).To(MatchError(MatchRegexp(`(?s)create pods in vaultproof-system.*load.yaml.*create pods/eviction.*failover.yaml`)))
}
