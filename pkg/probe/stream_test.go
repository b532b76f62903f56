package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kuberuntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// localNode runs one pod's container, and the commands that are executed in it, as local processes. It serves the
// WebSocket protocol of pods/exec.
type localNode struct {
	t      *testing.T
	pods   Pods
	client *fake.Clientset
	dir    string // replaces the volume
	path   string // the container's $PATH

	truncate  atomic.Int32 // the number of uploads to cut short
	forbidden bool
	// diesWithContainer makes an upload fail as it does if the container exits before the command has.
	diesWithContainer bool

	log    bytes.Buffer
	exited chan struct{}
	code   int
}

func newLocalNode(t *testing.T) *localNode {
	n := &localNode{t: t, client: fake.NewClientset(), dir: t.TempDir(), path: os.Getenv("PATH"), exited: make(chan struct{})}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.pods = Pods{
		Client: n.client, Namespace: "ns", Purpose: "test", Placement: kube.Placement{Image: "registry.test/vault:1"},
		Config: &rest.Config{Host: server.URL},
		program: func(context.Context, string) ([]byte, error) {
			return []byte("#!/bin/sh\necho \"$@\"\nexit\n" + strings.Repeat("#", 1<<20)), nil
		},
	}
	return n
}

func (n *localNode) command(ctx context.Context, args []string) *exec.Cmd {
	args = slices.Clone(args)
	if i := slices.Index(args, streamDir); i >= 0 {
		args[i] = n.dir
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + n.path}
	return cmd
}

// run starts a pod with the prober's arguments, and delivers the prober.
func (n *localNode) run(ctx context.Context, args ...string) error {
	pod, err := n.pods.CreatePod(ctx, &corev1.Pod{
		Name: "p", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "prober", Args: args}}},
	})
	if err != nil {
		return err
	}
	cmd := n.command(n.t.Context(), slices.Concat(pod.Spec.Containers[0].Command, args))
	cmd.Stdout = &n.log
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		_ = cmd.Wait() // the exit code is in the pod's status
		n.code = cmd.ProcessState.ExitCode()
		close(n.exited)
	}()
	n.t.Cleanup(func() { <-n.exited })
	n.client.PrependReactor("get", "pods", func(clienttesting.Action) (bool, kuberuntime.Object, error) {
		now, state := pod.DeepCopy(), corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
		select {
		case <-n.exited:
			now.Status.Phase, state = corev1.PodSucceeded, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: int32(n.code)}}
		default:
		}
		now.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "prober", State: state}}
		return true, now, nil
	})
	return n.pods.Deliver(ctx, pod, time.Minute)
}

// output waits for the container to exit, and returns its log.
func (n *localNode) output() string {
	select {
	case <-n.exited:
	case <-time.After(time.Minute):
		n.t.Fatal("the container did not exit")
	}
	return n.log.String()
}

func (n *localNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if n.forbidden {
		status := apierrors.NewForbidden(corev1.Resource("pods/exec"), "p", errors.New("denied by policy no-exec")).Status()
		status.Kind, status.APIVersion = "Status", "v1"
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(status)
		return
	}
	socket, err := (&websocket.Upgrader{Subprotocols: []string{"v5.channel.k8s.io"}}).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer socket.Close()
	const stdin, stdout, stderr, result, closeStream = 0, 1, 2, 3, 255
	upload := r.URL.Query().Get("stdin") == "true"
	var input []byte
	for upload {
		_, message, err := socket.ReadMessage()
		if err != nil || message[0] == closeStream {
			break
		}
		if message[0] == stdin {
			input = append(input, message[1:]...)
		}
	}
	if upload && n.truncate.Add(-1) >= 0 {
		input = input[:len(input)/2]
	}
	var out, errOut bytes.Buffer
	cmd := n.command(n.t.Context(), r.URL.Query()["command"])
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &out, &errOut
	_ = cmd.Run() // the client gets the exit code
	code, status := cmd.ProcessState.ExitCode(), metav1.Status{Status: metav1.StatusSuccess}
	if upload && n.diesWithContainer {
		<-n.exited
		code = 137
	}
	if code != 0 {
		status = metav1.Status{Status: metav1.StatusFailure, Reason: "NonZeroExitCode", Details: &metav1.StatusDetails{
			Causes: []metav1.StatusCause{{Type: "ExitCode", Message: strconv.Itoa(code)}},
		}}
	}
	encoded, _ := json.Marshal(status)
	for channel, data := range [][]byte{stdout: out.Bytes(), stderr: errOut.Bytes(), result: encoded} {
		if len(data) > 0 {
			_ = socket.WriteMessage(websocket.BinaryMessage, append([]byte{byte(channel)}, data...))
		}
	}
	_ = socket.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""))
	_, _ = io.Copy(io.Discard, socket.NetConn())
}

func wantOneLine(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), "\n") || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(err.Error(), part) }) {
		t.Errorf("got error %v, want one line with %q", err, parts)
	}
}

func TestTheRealProberIsCompiledAndStreamed(t *testing.T) {
	testprogram.Integration(t)
	if runtime.GOOS != "linux" {
		t.Skip("the prober is a Linux program")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	n := newLocalNode(t)
	n.pods.program = nil
	if err := n.run(t.Context(), "matrix", "open="+listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if got := n.output(); !strings.Contains(got, `"open":true`) {
		t.Errorf("the prober printed %q, want an open connection", got)
	}
}

func TestAnIncompleteUploadIsNeverRun(t *testing.T) {
	n := newLocalNode(t)
	n.truncate.Store(2)
	if err := n.run(t.Context(), "two words", "$HOME"); err != nil {
		t.Fatal(err)
	}
	if got := n.output(); got != "two words $HOME\n" {
		t.Errorf("the prober got the arguments %q", got)
	}
	want, _ := n.pods.program(t.Context(), "")
	got, err := os.ReadFile(filepath.Join(n.dir, "prober"))
	if files, _ := os.ReadDir(n.dir); err != nil || !bytes.Equal(got, want) || len(files) != 1 {
		t.Errorf("the volume has the files %v, and a prober with %d of %d bytes (%v)", files, len(got), len(want), err)
	}
}

func TestAProberThatExitsBeforeItsUploadWasDelivered(t *testing.T) {
	n := newLocalNode(t)
	n.diesWithContainer = true
	if err := n.run(t.Context(), "done"); err != nil || n.output() != "done\n" {
		t.Errorf("got error %v", err)
	}
}

func TestStreamingFailures(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*localNode)
		want   []string
	}{
		"exec is refused": {func(n *localNode) { n.forbidden = true }, []string{"pods/exec in namespace ns", "policy no-exec"}},
		"no commands":     {func(n *localNode) { n.path = n.dir }, []string{"registry.test/vault:1 has no shell"}},
		"no Vault image":  {func(n *localNode) { n.pods.Placement.Image = "" }, []string{"no Vault pod"}},
		"no prober": {func(n *localNode) {
			n.pods.program = func(_ context.Context, arch string) ([]byte, error) { return nil, errors.New("none for " + arch) }
		}, []string{"none for " + runtime.GOARCH}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newLocalNode(t)
			c.change(n)
			wantOneLine(t, n.run(t.Context(), "run"), append(c.want, "--prober-image")...)
		})
	}
}

func TestAnInterruptEndsTheDelivery(t *testing.T) {
	n := newLocalNode(t)
	n.truncate.Store(1000)
	ctx, cancel := context.WithCancel(t.Context())
	program := n.pods.program
	n.pods.program = func(ctx context.Context, arch string) ([]byte, error) { cancel(); return program(ctx, arch) }
	if err := n.run(ctx, "run"); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v", err)
	}
}

func TestAnImageWithoutAShellLeavesNoPod(t *testing.T) {
	startError := &corev1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError", Message: `unable to start container process: exec: "/bin/sh": stat /bin/sh: no such file or directory`}
	for name, status := range map[string]corev1.ContainerStatus{
		"containerd": {State: corev1.ContainerState{Terminated: startError}},
		"restarted":  {State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}, LastTerminationState: corev1.ContainerState{Terminated: startError}},
		"CRI-O":      {State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CreateContainerError", Message: "executable file `/bin/sh` not found"}}},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewClientset()
			status.Name = container
			client.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, kuberuntime.Object, error) {
				pod := action.(clienttesting.CreateAction).GetObject().(*corev1.Pod)
				pod.Name, pod.Spec.NodeName, pod.Status.ContainerStatuses = "p", "n", []corev1.ContainerStatus{status}
				return false, nil, nil
			})
			_, err := runPod(t.Context(), client, Options{RunID: "r", Placement: kube.Placement{Image: "distroless/vault", Namespace: "tools"}}.withDefaults())
			wantOneLine(t, err, "tools/p", "distroless/vault has no shell", "--prober-image")
			if pods, err := client.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{}); err != nil || len(pods.Items) > 0 {
				t.Errorf("%d pods are left (%v)", len(pods.Items), err)
			}
			if _, err := client.CoreV1().Namespaces().Get(t.Context(), "tools", metav1.GetOptions{}); err == nil {
				t.Error("the user's namespace was created")
			}
		})
	}
}

// Vault's images run as root or as a named user, and the kubelet refuses both for runAsNonRoot.
func TestStreamedPodsHaveANumericUser(t *testing.T) {
	for _, c := range []struct {
		namespace       string
		openShift, want bool
	}{{"tools", false, true}, {"tools", true, false}, {"default", true, true}} {
		pods := Pods{Namespace: c.namespace, Placement: kube.Placement{Image: "vault", AssignsUsers: c.openShift}}
		spec := podManifest(Options{}).Spec
		if err := pods.prepare(&spec); err != nil || (spec.SecurityContext.RunAsUser != nil) != c.want || spec.Containers[0].Image != "vault" {
			t.Errorf("%+v: the pod is %+v (%v)", c, spec, err)
		}
	}
}

func TestChooseImage(t *testing.T) {
	node := func(provider, image string) corev1.Node {
		return corev1.Node{Spec: corev1.NodeSpec{ProviderID: provider}, Status: corev1.NodeStatus{Images: []corev1.ContainerImage{{Names: []string{"docker.io/" + image}}}}}
	}
	loaded := node("kind://a", DefaultImage)
	for name, c := range map[string]struct {
		specified, want string
		nodes           []corev1.Node
	}{
		"preloaded":              {"", DefaultImage, []corev1.Node{loaded, loaded}},
		"one node lacks it":      {"", "", []corev1.Node{loaded, node("kind://b", "other")}},
		"pulled from Docker Hub": {"", "", []corev1.Node{node("gce://a", DefaultImage)}},
		"no nodes":               {"", "", nil},
		"streaming is forced":    {NoImage, "", []corev1.Node{loaded}},
		"the user's image":       {"registry.test/p", "registry.test/p", []corev1.Node{loaded}},
	} {
		if got := ChooseImage(c.specified, c.nodes); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
