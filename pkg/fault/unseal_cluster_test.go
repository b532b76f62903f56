package fault

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// manualVault is a real Vault with a Shamir seal, in the pod vault-0 of an in-memory API server.
type manualVault struct {
	*testvault.Vault
	t          *testing.T
	config     *rest.Config
	client     kubernetes.Interface
	artifacts  string
	targetFile string
	keysFile   string

	mu         sync.Mutex
	pod        corev1.Pod
	events     []corev1.Event
	leases     []coordinationv1.Lease
	containers int
	logStart   int    // where the current container's log starts in the server's log
	previous   string // the log of the previous container
	rotated    bool   // the kubelet has rotated the log
}

var vaultLabels = map[string]string{"app.kubernetes.io/name": "vault"}

func newManualVault(t *testing.T, logLevel string) *manualVault {
	t.Helper()
	t.Parallel()
	server := testvault.NewHost(t).Server("vault")
	server.Plaintext = true
	testutil.WriteFile(t, server.Config(), server.BaseConfig()+
		fmt.Sprintf("log_level = %q\nstorage \"file\" { path = %q }\n", logLevel, server.Data()))
	server.Start()
	v := &manualVault{Vault: server.Initialize(), t: t, artifacts: t.TempDir(), targetFile: filepath.Join(t.TempDir(), "target.yaml")}
	shares := filepath.Join(filepath.Dir(v.targetFile), "shares")
	testutil.Must(t, os.WriteFile(shares, []byte(strings.Join(v.Keys.KeysB64, "\n")), 0o600))
	testutil.WriteFile(t, v.targetFile, "namespace: vault\nstatefulSet: vault\ntls: {plaintext: true}\nsharesFile: "+shares+"\n")
	v.newPod(time.Now().Add(-time.Hour))
	v.setReady(true, time.Now().Add(-time.Hour))
	v.config = &rest.Config{Host: "http://cluster.invalid", Transport: v, QPS: -1}
	v.config.ContentType = "application/json"
	v.client = kubernetes.NewForConfigOrDie(v.config)
	return v
}

func podSpec() corev1.PodSpec {
	return corev1.PodSpec{Containers: []corev1.Container{{
		Name: "vault", Image: "hashicorp/vault:1.21.4", Args: []string{"server"}, ReadinessProbe: &corev1.Probe{},
		Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8200}},
	}}}
}

func (v *manualVault) newContainer(at time.Time) corev1.ContainerStatus {
	v.containers++
	return corev1.ContainerStatus{
		Name: "vault", ContainerID: fmt.Sprint("containerd://", v.containers),
		State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(at)}},
	}
}

func (v *manualVault) newPod(at time.Time) {
	v.pod = corev1.Pod{ObjectMeta: labelled("vault-0", vaultLabels), Spec: podSpec()}
	v.pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "vault", Controller: new(true)}}
	v.pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{v.newContainer(at)}}
	v.pod.UID, v.pod.CreationTimestamp = types.UID(fmt.Sprint("pod-", v.containers)), metav1.NewTime(at)
	v.setReady(false, at)
	v.events = append(v.events, corev1.Event{
		CreationTimestamp: metav1.NewTime(at),
		Reason:            "Scheduled", InvolvedObject: corev1.ObjectReference{Name: v.pod.Name, UID: v.pod.UID},
	})
}

func (v *manualVault) setReady(ready bool, at time.Time) {
	status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionFalse}[ready]
	v.pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: status, LastTransitionTime: metav1.NewTime(at)}}
	v.pod.Status.ContainerStatuses[0].Ready = ready
}

// log returns the log of the current container.
func (v *manualVault) log() string {
	all, err := os.ReadFile(v.Log())
	testutil.Must(v.t, err)
	return string(all[v.logStart:])
}

func (v *manualVault) restartProcess() {
	v.Kill()
	v.previous = v.log()
	v.logStart += len(v.previous)
	v.Start()
	testutil.Eventually(v.t, "Vault's banner", func() bool { return strings.Contains(v.log(), startedMessage) })
}

// replacePod replaces the pod, as if that happened after a delay.
func (v *manualVault) replacePod(after time.Duration) {
	v.restartProcess()
	v.newPod(time.Now().Add(after))
}

// restartContainer restarts the container, as if that happened after a delay.
func (v *manualVault) restartContainer(after time.Duration) {
	v.restartProcess()
	at, old := time.Now().Add(after), v.pod.Status.ContainerStatuses[0]
	status := v.newContainer(at)
	status.RestartCount = old.RestartCount + 1
	status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ContainerID: old.ContainerID, FinishedAt: metav1.NewTime(at)}
	v.pod.Status.ContainerStatuses[0] = status
	if old.Ready {
		v.setReady(false, at)
	}
}

// operatorSeals runs `vault operator seal`, a minute after the container started.
func (v *manualVault) operatorSeals() {
	testutil.Must(v.t, v.Root().Sys().Seal())
	v.setReady(false, time.Now().Add(time.Minute))
}

func (v *manualVault) sealed() bool {
	status, err := v.Client("").Sys().SealStatus()
	testutil.Must(v.t, err)
	return status.Sealed
}

func (v *manualVault) recover() Recovered {
	v.t.Helper()
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(v.t)).Build()
	done, err := (&recovery{config: v.config, client: v.client, chaos: chaos}).all(v.t.Context(), v.artifacts)
	testutil.Must(v.t, err)
	if open := openEntries(v.t, filepath.Join(v.artifacts, "r1", JournalFile)); len(open) > 0 {
		v.t.Errorf("the journal still has %v", open)
	}
	return done
}

// DialPod implements portforward.PodDialer.
func (v *manualVault) DialPod(ctx context.Context, _, _ string, _ int) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", v.Listen)
}

func (v *manualVault) RoundTrip(request *http.Request) (*http.Response, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	w := httptest.NewRecorder()
	if strings.HasSuffix(request.URL.Path, "/log") {
		log := v.log()
		if request.URL.Query().Get("previous") == "true" {
			log = v.previous
		}
		for line := range strings.Lines(log) {
			if !v.rotated {
				fmt.Fprint(w, time.Now().Format(time.RFC3339Nano), " ", line)
			}
		}
		return w.Result(), nil
	}
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(v.object(request))
	return w.Result(), err
}

func (v *manualVault) object(request *http.Request) any {
	set := appsv1.StatefulSet{ObjectMeta: labelled("vault", vaultLabels), Spec: appsv1.StatefulSetSpec{
		Replicas: new(int32(1)), ServiceName: "vault", Selector: &metav1.LabelSelector{MatchLabels: vaultLabels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: vaultLabels}, Spec: podSpec()},
	}}
	service := corev1.Service{ObjectMeta: labelled("vault", vaultLabels), Spec: corev1.ServiceSpec{
		Selector: vaultLabels, Ports: []corev1.ServicePort{{Name: "http", Port: 8200, TargetPort: intstr.FromInt(8200)}},
	}}
	_, resource, _ := strings.Cut(request.URL.Path, "/namespaces/vault/")
	switch {
	case request.URL.Path == "/version":
		return map[string]string{"major": "1", "minor": "37", "gitVersion": "v1.37.2"}
	case request.URL.Path == "/apis/coordination.k8s.io/v1/leases":
		return coordinationv1.LeaseList{Items: v.leases}
	case resource == "pods/vault-0", resource == "pods" && request.Method == http.MethodPost:
		return v.pod
	case resource == "pods":
		return corev1.PodList{Items: []corev1.Pod{v.pod}}
	case resource == "events":
		return corev1.EventList{Items: v.events}
	case resource == "statefulsets":
		return appsv1.StatefulSetList{Items: []appsv1.StatefulSet{set}}
	case resource == "statefulsets/vault":
		return set
	case resource == "services":
		return corev1.ServiceList{Items: []corev1.Service{service}}
	case request.Method == http.MethodDelete:
		return metav1.Status{APIVersion: "v1", Kind: "Status", Status: metav1.StatusSuccess}
	}
	return struct{}{}
}
