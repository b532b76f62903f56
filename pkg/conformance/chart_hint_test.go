package conformance

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestChartHintPointsAtTheSetting(t *testing.T) {
	for id, setting := range map[string]string{"ISO-01": "nodeSelector:", "TLS-07": "apiAddr:", "RES-05": "performance_multiplier", "ISO-06": "egress:"} {
		match := regexp.MustCompile(`deploy/chart/(\S+):(\d+)`).FindStringSubmatch(chartHint(id))
		if match == nil {
			t.Fatalf("%s has the hint %q", id, chartHint(id))
		}
		text, err := os.ReadFile("../../deploy/chart/" + match[1])
		if err != nil {
			t.Fatal(err)
		}
		line, _ := strconv.Atoi(match[2])
		if next := strings.Split(string(text), "\n")[line]; !strings.Contains(next, setting) {
			t.Errorf("%s points at the comment above %q, want %s", id, next, setting)
		}
	}
	if hint := chartHint("BOOT-02"); hint != "" {
		t.Errorf("a check without a setting has the hint %q", hint)
	}
}
