package routing

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	ktesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestCounterMustIncrease(t *testing.T) {
	if err := mismatch(t, 3.0, increaseFrom(2, time.Second)); err != nil {
		t.Error(err)
	}
	for name, after := range map[string]float64{"stands still": 2, "restarted": 0} {
		if err := mismatch(t, after, increaseFrom(2, 15*time.Second)); err == nil || !strings.Contains(err.Error(), "stayed at 2 for 15s") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTotal(t *testing.T) {
	const metrics = `# TYPE vaultproof_label_errors_total counter
vaultproof_label_errors_total{kind="forbidden"} 2
vaultproof_label_errors_total{kind="invalid"} 1
vaultproof_label_errors_total{kind="conflict"} 40
# TYPE vaultproof_label_repairs_total counter
vaultproof_label_repairs_total 9
`
	for name, c := range map[string]struct {
		text string
		want float64
	}{
		"refusals":    {metrics, 3},
		"not counted": {"vaultproof_label_repairs_total 9\n", 0},
		"untyped":     {"vaultproof_label_errors_total 4\n", 4},
	} {
		if got, err := total(strings.NewReader(c.text), labelErrors); err != nil || got != c.want {
			t.Errorf("%s: %g (%v), want %g", name, got, err, c.want)
		}
	}
	if _, err := total(strings.NewReader("<html>not found</html>\n"), labelErrors); err == nil {
		t.Error("a page of HTML is taken for metrics")
	}
}

func TestFailedScrapeIsInconclusive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, lost := fake.NewClientset(), errors.New("connection lost")
		client.PrependReactor("*", "*", func(ktesting.Action) (bool, runtime.Object, error) { return true, nil, lost })
		counter := labelErrorCounter{target: &target.Target{Client: client, Selector: labels.Everything()}}
		err := new(conformance.Case).Intercept(t.Context(), func(g Gomega) {
			g.Eventually(counter.read).Should(increaseFrom(0, time.Minute))
		})
		if conformance.IsFailure(err) || !errors.Is(err, lost) {
			t.Errorf("got %v, want an inconclusive result with the cause", err)
		}
	})
}
