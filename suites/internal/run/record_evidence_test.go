package run

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func wantRecorded(t *testing.T, log *timeline.Log, want ...string) {
	t.Helper()
	var got []string
	for _, e := range log.Events() {
		got = append(got, e.Subject+": "+e.Value)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTheContainerThatAProbeKilledHasThatCause(t *testing.T) {
	client := fake.NewClientset(&corev1.Event{
		Name: "killing", Namespace: "vault", InvolvedObject: corev1.ObjectReference{UID: "uid"},
		Reason: "Killing", Message: "Container vault failed liveness probe, will be restarted", LastTimestamp: metav1.Unix(25, 0),
	})
	vault := &target.Target{Client: client, Namespace: "vault", Container: "vault"}
	p := &podPoller{recorder: given{log: timeline.New(nil), target: vault}.runner().recorder}
	for _, exit := range []corev1.ContainerStateTerminated{
		{ContainerID: "before the run"},
		{ContainerID: "killed", StartedAt: metav1.Unix(20, 0)},
		{ContainerID: "killed", StartedAt: metav1.Unix(20, 0)},
		{ContainerID: "crashed", StartedAt: metav1.Unix(30, 0)},
		{ContainerID: "too large", StartedAt: metav1.Unix(40, 0), Reason: "OOMKilled", ExitCode: 137},
	} {
		pod := corev1.Pod{Name: "vault-0", UID: "uid"}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", LastTerminationState: corev1.ContainerState{Terminated: &exit}}}
		p.recordExits(t.Context(), time.Unix(50, 0), []corev1.Pod{pod})
	}
	wantRecorded(t, p.log, "vault-0: liveness probe", "vault-0: ", "vault-0: OOM kill")
}

func TestSettingsAreRecordedWithoutCredentials(t *testing.T) {
	podLabels := map[string]string{"app": "vault"}
	meta := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Namespace: "vault", Labels: podLabels}
	}
	spec := corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: "vault", Command: []string{"vault", "server", "-config=/config/vault.hcl"}, ReadinessProbe: &corev1.Probe{},
			VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/config"}, {Name: "data", MountPath: "/data"}},
		}},
		Volumes: []corev1.Volume{{Name: "config"}, {Name: "data"}},
	}
	spec.Volumes[0].ConfigMap = &corev1.ConfigMapVolumeSource{Name: "config"}
	spec.Volumes[1].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-vault-0"}
	selector := map[string]string{"app": "vault", "component": "server", target.ActiveLabel: "true"}
	client := fake.NewClientset(
		&appsv1.StatefulSet{ObjectMeta: meta("vault"), Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}}},
		&corev1.Pod{ObjectMeta: meta("vault-0"), Spec: spec},
		&corev1.Service{ObjectMeta: meta("vault-active"), Spec: corev1.ServiceSpec{Selector: selector}},
		&corev1.Service{ObjectMeta: meta("other-active"), Spec: corev1.ServiceSpec{Selector: selector}},
		&corev1.ConfigMap{ObjectMeta: meta("config"), Data: map[string]string{"vault.hcl": `storage "raft" {
  path = "/data"
  retry_join { leader_api_addr = "https://user:password@vault-0.vault-internal:8200" }
  retry_join { auto_join = "provider=aws secret_access_key=password" }
}`}},
	)
	s := given{log: timeline.New(nil), target: &target.Target{
		Client: client, Namespace: "vault", StatefulSet: "vault", Container: "vault",
		Selector: labels.SelectorFromSet(podLabels), ActiveLabel: target.ActiveLabel,
	}}.runner()
	s.recorder.recordSettings(t.Context())
	wantRecorded(t, s.recorder.log,
		"probes: readiness", "data-claim: data", "retry-join: vault-0.vault-internal,auto_join", "vault-active: component=server")
}

func TestAFixThatIsInPlaceLosesItsExample(t *testing.T) {
	s := given{log: timeline.New(nil), traits: target.Traits{Product: target.ProductVault, PerformanceMultiplier: 1}}.runner()
	usual := conformance.Remediation{Problem: "Slow", Fix: "Set the multiplier.", Example: "performance_multiplier = 1"}
	checks := s.reporter.fitFixes(&report.Report{}, []conformance.Check{{ID: "RES-02", Remediation: usual}, {ID: "OWN-01", Remediation: usual}})
	if got := checks[0].Remediation; got.Fix == usual.Fix || got.Example != "" {
		t.Errorf("the remediation of RES-02 is %+v", got)
	}
	if got := checks[1].Remediation; got != usual {
		t.Errorf("the remediation of another check is %+v", got)
	}
}
