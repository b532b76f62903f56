package ops

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// logCluster serves pods with one container each. As in Kubernetes, it keeps two logs of a pod until that is deleted.
type logCluster struct {
	mu     sync.Mutex
	pods   map[string]*loggingPod
	watch  *io.PipeWriter
	status int // of the responses with logs
	ids    int
}

type loggingPod struct {
	corev1.Pod
	current, previous string
	stream            *io.PipeWriter
}

func (c *logCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	query, status, text := r.URL.Query(), http.StatusOK, ""
	rest, writer := io.Pipe()
	switch pod := c.pods[path.Base(path.Dir(r.URL.Path))]; {
	case query.Has("watch"):
		c.watch = writer
		for _, pod := range c.pods {
			text += pod.event("ADDED")
		}
	case path.Base(r.URL.Path) == "pods":
		var list corev1.PodList
		for _, pod := range c.pods {
			if !query.Has("labelSelector") || pod.Labels["app"] == "vault" {
				list.Items = append(list.Items, pod.Pod)
			}
		}
		encoded, _ := json.Marshal(list)
		text = string(encoded)
	case pod == nil:
		status = http.StatusNotFound
	case c.status != http.StatusOK:
		status = c.status
	case query.Has("previous"):
		text = pod.previous
	case query.Has("follow"):
		text, pod.stream = pod.current, writer
	default:
		text = pod.current
	}
	if status != http.StatusOK || !query.Has("watch") && !query.Has("follow") {
		_ = writer.Close()
	}
	context.AfterFunc(r.Context(), func() { _ = writer.CloseWithError(context.Canceled) })
	return &http.Response{
		StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(io.MultiReader(strings.NewReader(text), rest)),
	}, nil
}

func (p *loggingPod) event(kind string) string {
	encoded, _ := json.Marshal(p.Pod)
	return fmt.Sprintf(`{"type":%q,"object":%s}`, kind, encoded)
}

// change edits a pod, announces it and waits for the follower.
func (c *logCluster) change(name, event string, edit func(*loggingPod)) {
	synctest.Wait()
	defer synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	pod := c.pods[name]
	if c.ids++; pod == nil {
		pod = &loggingPod{}
		pod.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
		pod.ObjectMeta = metav1.ObjectMeta{Name: name, UID: types.UID(fmt.Sprint(c.ids)), Labels: labels.Set{"app": strings.Split(name, "-")[0]}}
		pod.Spec.Containers, c.pods[name] = []corev1.Container{{Name: "main"}}, pod
	}
	if edit(pod); c.watch != nil {
		_, _ = io.WriteString(c.watch, pod.event(event))
	}
}

func stamped(line string) string {
	return time.Now().UTC().Format(time.RFC3339Nano) + " " + line + "\n"
}

// start starts or restarts the container of a pod.
func (c *logCluster) start(name, line string) {
	c.change(name, "MODIFIED", func(p *loggingPod) {
		status := corev1.ContainerStatus{Name: "main", ContainerID: fmt.Sprint(c.ids), State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
		for _, old := range p.Status.ContainerStatuses {
			status.RestartCount, status.LastTerminationState.Terminated = 1, &corev1.ContainerStateTerminated{ContainerID: old.ContainerID}
		}
		if p.stream != nil {
			_ = p.stream.Close()
		}
		p.Status.ContainerStatuses, p.previous, p.current = []corev1.ContainerStatus{status}, p.current, stamped(line)
	})
}

// forceDelete removes a pod before its container logs a last line.
func (c *logCluster) forceDelete(name, line string) {
	var stream *io.PipeWriter
	c.change(name, "DELETED", func(p *loggingPod) { stream = p.stream; delete(c.pods, name) })
	_, _ = io.WriteString(stream, stamped(line))
	_ = stream.Close()
	synctest.Wait()
}

// setStatus interrupts the log of vault-0, which gets another line in the meantime.
func (c *logCluster) setStatus(status int, line string) {
	c.change("vault-0", "MODIFIED", func(p *loggingPod) {
		_ = p.stream.CloseWithError(errors.New("connection reset"))
		c.status, p.current = status, p.current+stamped(line)
	})
	time.Sleep(2 * reconnectDelay)
}

func newLogCluster(firstLine string) (*logCluster, *target.Target) {
	c := &logCluster{pods: map[string]*loggingPod{}, status: http.StatusOK}
	c.start("vault-0", firstLine)
	client := kubernetes.NewForConfigOrDie(&rest.Config{Host: "http://cluster.invalid", Transport: c, QPS: -1})
	return c, &target.Target{Namespace: "vault", Client: client, Selector: labels.SelectorFromSet(labels.Set{"app": "vault"})}
}

func TestSecretsLoggedDuringFaults(t *testing.T) {
	raw := sha512.Sum512([]byte("key"))
	key, token := base64.StdEncoding.EncodeToString(raw[:33]), "hvs.a1B2c3D4e5F6g7H8i9J0kLmN"
	leaked, inVault := "unsealing with key "+key, "an unseal key in the log of vault-0/main"
	for name, test := range map[string]struct {
		atRest, want string
		faults       func(*logCluster)
	}{
		"clean":              {faults: func(c *logCluster) { c.forceDelete("vault-0", "bye"); c.start("vault-0", "nonce "+key) }},
		"on restart":         {want: inVault, faults: func(c *logCluster) { c.start("vault-0", leaked) }},
		"while terminating":  {want: "root token in the log of vault-0/main", faults: func(c *logCluster) { c.forceDelete("vault-0", token) }},
		"two restarts ago":   {want: inVault, faults: func(c *logCluster) { c.start("vault-0", leaked); c.start("vault-0", ""); c.start("vault-0", "") }},
		"in a deleted Job":   {want: "unsealer-1/main", faults: func(c *logCluster) { c.start("unsealer-1", key); c.forceDelete("unsealer-1", "") }},
		"an unrelated value": {faults: func(c *logCluster) { c.start("web", "key "+key) }},
		"already at rest":    {atRest: leaked, faults: func(c *logCluster) { c.start("vault-1", leaked) }},
		"more than at rest":  {atRest: leaked, want: "root token", faults: func(c *logCluster) { c.start("vault-0", token) }},
		"while the node is unreachable": {want: inVault, faults: func(c *logCluster) {
			c.setStatus(http.StatusInternalServerError, leaked)
			c.start("vault-0", "")
			c.setStatus(http.StatusOK, "")
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, vault := newLogCluster(test.atRest)
			evaluate := monitorLogs(t.Context(), vault, nil)
			test.faults(c)
			err := evaluate(t.Context(), &conformance.Case{})
			text := fmt.Sprint(err)
			if conformance.IsFailure(err) != (test.want != "") || !strings.Contains(text, test.want) || strings.Contains(text, key) || strings.Contains(text, token) {
				t.Errorf("%s: got %v, want %q", name, err, test.want)
			}
		})
	}
}

func TestFollowerReportsUnreadLogs(t *testing.T) {
	scanner, err := leak.New()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		status                  int
		deleted, failed, missed bool
	}{
		{status: http.StatusOK}, {status: http.StatusOK, deleted: true},
		{status: http.StatusForbidden, failed: true}, {status: http.StatusInternalServerError, failed: true},
		{status: http.StatusInternalServerError, deleted: true, missed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, vault := newLogCluster("")
			f := followLogs(t.Context(), vault, scanner)
			if c.setStatus(test.status, ""); test.deleted {
				c.forceDelete("vault-0", "")
			}
			if err := f.stop(t.Context()); (err != nil) != test.failed || (len(f.missed) > 0) != test.missed {
				t.Errorf("%+v: error %v, missed %q", test, err, f.missed)
			}
		})
	}
}
