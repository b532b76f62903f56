package ops

import (
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestAuditDestinations(t *testing.T) {
	of := func(kind string, pairs ...string) device {
		d := device{path: kind, kind: kind, options: map[string]string{}}
		for i := 0; i < len(pairs); i += 2 {
			d.options[pairs[i]] = pairs[i+1]
		}
		return d
	}
	socket, stdout := of("socket", "address", "logs:9090"), of("file", "file_path", "stdout")
	for name, c := range map[string]struct {
		list            []device
		defect, warning string
	}{
		"none":              {},
		"stdout":            {list: []device{stdout}},
		"socket and stdout": {list: []device{socket, stdout}},
		"socket":            {list: []device{socket}, defect: "socket logs:9090"},
		"one socket twice":  {list: []device{socket, socket}, defect: "only destination"},
		"syslog":            {list: []device{of("syslog"), of("file", "file_path", "stdout", "filter", "x")}, defect: "syslog"},
		"file":              {list: []device{of("file", "file_path", "/audit.log")}, warning: "volume is full"},
		"no timeout":        {list: []device{of("socket", "write_timeout", "0"), stdout}, warning: "write_timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			var result assess.Result
			if err := checkAuditDestinations(c.list, result.Warn); err != nil {
				result.Defects = []assess.Defect{{What: err.Error()}}
			}
			assesstest.Want(t, result, c.defect, c.warning)
		})
	}
}
