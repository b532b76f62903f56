package testalerts

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestMetrics(t *testing.T) {
	rules := Parse(t, []byte(`groups: [{name: g, rules: [
  {alert: A, expr: 'sum by (pod) (increase(b_total{kind=~"x|y"}[5m] offset 2h)) > 0 unless on (pod) a == 1 or absent(a)'},
  {alert: B, expr: 'time() - c and on (namespace, pod) (d or order) > 1e3'}]}]`))
	NewWithT(t).Expect(rules.Metrics()).To(Equal([]string{"a", "b_total", "c", "d", "order"}))
	NewWithT(t).Expect(rules.Only("A").Metrics()).To(Equal([]string{"a", "b_total"}))
}
