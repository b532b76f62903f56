//go:build e2e

package e2e

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// exports is what one run has sent.
type exports struct {
	message struct {
		Text, RunID string
		Verdict     report.Verdict
	}
	// series maps each pushed metric, with its labels, to its value.
	series map[string]string
}

// receiver is a webhook and a Pushgateway.
type receiver struct {
	url string

	mu       sync.Mutex
	received exports
}

// startReceiver listens on this machine's address in the nodes' network, which pods can reach.
func startReceiver(t *testing.T, client kubernetes.Interface) *receiver {
	listener, err := net.Listen("tcp", net.JoinHostPort(addressForNodes(t, client), "0"))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	r := &receiver{url: "http://" + listener.Addr().String()}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: r}}
	server.Start()
	t.Cleanup(server.Close)
	return r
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

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	if request.URL.Path == "/webhook" {
		err = json.NewDecoder(request.Body).Decode(&r.received.message)
	} else {
		r.received.series, err = pushedSeries(request)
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

// take returns and clears what has been received.
func (r *receiver) take() exports {
	r.mu.Lock()
	defer r.mu.Unlock()
	received := r.received
	r.received = exports{}
	return received
}
