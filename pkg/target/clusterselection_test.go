package target

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPrintedCommandsNameTheCluster(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte("current-context: staging\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for selection, want := range map[ClusterSelection]string{
		{Context: "my cluster"}:             "kubectl --context 'my cluster' -n vault",
		{Kubeconfig: file}:                  "kubectl --kubeconfig " + file + " --context staging -n vault",
		{Kubeconfig: "/a:/b", Context: "c"}: "KUBECONFIG=/a:/b kubectl --context c -n vault",
		{}:                                  "kubectl --context CONTEXT -n vault",
	} {
		if got := selection.Kubectl("vault"); got != want {
			t.Errorf("%+v: got %q, want %q", selection, got, want)
		}
	}
	if got, want := (ClusterSelection{Kubeconfig: "/it's mine", Context: "c"}).Kubectl(""), `kubectl --kubeconfig '/it'\''s mine' --context c`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
