package sidecar

import (
	"io"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestReadLogsReadsThePreviousLogOnlyAfterARestart(t *testing.T) {
	pod := &corev1.Pod{Status: corev1.PodStatus{
		ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", RestartCount: 1}, {Name: "bootstrap"}},
	}}
	for container, want := range map[string][]bool{"vault": {true, false}, "bootstrap": {false}} {
		client := fake.NewClientset()
		err := ReadLogs(t.Context(), &target.Target{Client: client}, pod, container, func(io.Reader) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		var previous []bool
		for _, action := range client.Actions() {
			previous = append(previous, action.(k8stesting.GenericAction).GetValue().(*corev1.PodLogOptions).Previous)
		}
		if !slices.Equal(previous, want) {
			t.Errorf("requested the logs of container %s with previous=%v, want %v", container, previous, want)
		}
	}
}
