// Package receiver is the webhook and the Pushgateway for the end-to-end tests of the nightly CronJob.
package receiver

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
)

// Exports is what one run has sent.
type Exports struct {
	Message struct {
		Text, RunID string
		Verdict     report.Verdict
	}
	// Series maps each pushed metric, with its labels, to its value.
	Series map[string]string
}

// Receiver is a webhook and a Pushgateway.
type Receiver struct {
	URL string

	mu       sync.Mutex
	received Exports
}

// Start runs a receiver that pods can reach.
func Start(t *testing.T, client kubernetes.Interface) *Receiver {
	r := &Receiver{}
	r.URL = Serve(t, client, r)
	return r
}

// Serve listens on this machine's address in the nodes' network, which pods can reach, and returns the URL.
func Serve(t *testing.T, client kubernetes.Interface, handler http.Handler) string {
	listener, err := net.Listen("tcp", net.JoinHostPort(addressForNodes(t, client), "0"))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func addressForNodes(t *testing.T, client kubernetes.Interface) string {
	g := NewWithT(t)
	nodes, err := client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	own, err := net.InterfaceAddrs()
	g.Expect(err).NotTo(HaveOccurred())
	for _, node := range nodes.Items[0].Status.Addresses {
		for _, address := range own {
			network, ok := address.(*net.IPNet)
			if ok && node.Type == corev1.NodeInternalIP && network.Contains(net.ParseIP(node.Address)) {
				return network.IP.String()
			}
		}
	}
	t.Fatal("this machine has no address in the network of the nodes: the test requires a local Docker daemon")
	return ""
}

func (r *Receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	if request.URL.Path == "/webhook" {
		err = json.NewDecoder(request.Body).Decode(&r.received.Message)
	} else {
		r.received.Series, err = pushedSeries(request)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest) // the run logs it
	}
}

func pushedSeries(request *http.Request) (map[string]string, error) {
	decoder := expfmt.SampleDecoder{
		Dec: expfmt.NewDecoder(request.Body, expfmt.ResponseFormat(request.Header)), Opts: &expfmt.DecodeOptions{},
	}
	series := map[string]string{}
	for {
		var samples model.Vector
		err := decoder.Decode(&samples)
		if err == io.EOF {
			return series, nil
		}
		if err != nil {
			return nil, err
		}
		for _, sample := range samples {
			sample.Metric[model.JobLabel] = "vaultproof"
			series[sample.Metric.String()] = sample.Value.String()
		}
	}
}

// Take returns and clears what has been received.
func (r *Receiver) Take() Exports {
	r.mu.Lock()
	defer r.mu.Unlock()
	received := r.received
	r.received = Exports{}
	return received
}

// ExpectAlert evaluates the shipped rule for a failed run on the pushed metrics, with promtool.
func ExpectAlert(t *testing.T, passed, failed Exports) {
	g := NewWithT(t)
	text, err := monitoring.FS.ReadFile(monitoring.NightlyRulesFile)
	g.Expect(err).NotTo(HaveOccurred())
	rules := testalerts.Parse(t, text)
	for _, metric := range rules.Metrics() {
		if !strings.HasPrefix(metric, "kube_") { // of kube-state-metrics
			g.Expect(failed.Series).To(HaveKey(HavePrefix(metric + "{")))
		}
	}
	const alert = "VaultproofRunFailed"
	night := func(name string, sent Exports, fired ...string) testalerts.Scenario {
		return testalerts.Scenario{Name: name, Series: sent.Series, Interval: time.Minute, FiredBy: map[time.Duration][]string{0: fired}}
	}
	g.Expect(rules.Only(alert).Test(t, time.Minute, night("passed night", passed), night("failed night", failed, alert))).To(Succeed())
}
