package shutdown

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

func TestSignalBlocker(t *testing.T) {
	open := func(path string) (podspec.File, error) {
		if path == "/wrap.sh" {
			return podspec.File{Data: []byte("#!/bin/sh\nexec \"$@\"")}, nil
		}
		return podspec.File{}, fs.ErrNotExist
	}
	for script, want := range map[string]string{
		"cp a b\n/usr/local/bin/docker-entrypoint.sh vault server\n":     "",
		"cd /vault && vault server":                                      "",
		"if true; then exec vault server; fi; echo failed":               "",
		"vault server & sleep 5; kill $!; exec vault server":             "",
		"stop() { kill $p; }; trap stop TERM; vault server & p=$!; wait": "",
		"/wrap.sh vault server":                                          "",
		"vault server; echo stopped":                                     "child process",
		"/wrap.sh vault server; true":                                    "child process",
		"vault server || sleep 5":                                        "child process",
		"trap 'kill $!' TERM; vault server":                              "child process",
		"while true; do bao server; done":                                "child process",
		"run() { vault server; }; run; exit":                             "child process",
		"exec vault server | tee /log":                                   "pipeline",
		"(exec vault server); exit":                                      "subshell",
		"vault server & wait":                                            "background",
		"trap 'exit 0' TERM; vault server & wait $!":                     "background",
	} {
		if why, hidden := SignalBlocker([]string{"/bin/sh", "-ec", script}, open); hidden != nil || (why == "") != (want == "") || !strings.Contains(why, want) {
			t.Errorf("%s: got %q (%v), want %q", script, why, hidden, want)
		}
	}
	for command, blocked := range map[string]bool{"tini --": true, "tini -g --": false, "dumb-init": false} {
		if why, _ := SignalBlocker(append(strings.Fields(command), "sh", "-c", "vault server; true"), open); (why != "") != blocked {
			t.Errorf("%s: got %q", command, why)
		}
	}
	if _, hidden := SignalBlocker([]string{"/start.sh"}, open); hidden == nil {
		t.Error("a script in the image counts as evaluated")
	}
}
