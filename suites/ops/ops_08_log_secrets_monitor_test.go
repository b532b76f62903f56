package ops

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"runtime"
	"slices"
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
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// logCluster serves pods with one container each. As in Kubernetes, it keeps two logs of a pod until that is deleted.
// A pod whose name starts with "opener" belongs to a Deployment in the namespace other.
type logCluster struct {
	mu     sync.Mutex
	pods   map[string]*loggingPod
	watch  map[string]*io.PipeWriter // by namespace
	denied string                    // a namespace
	status int                       // of the responses with logs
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
	namespace := strings.Split(r.URL.Path, "/")[4]
	switch pod := c.pods[path.Base(path.Dir(r.URL.Path))]; {
	case namespace == c.denied:
		status = http.StatusForbidden
	case query.Has("watch"):
		c.watch[namespace] = writer
		for _, pod := range c.pods {
			if pod.Namespace == namespace {
				text += pod.event("ADDED")
			}
		}
	case path.Base(r.URL.Path) == "pods":
		var list corev1.PodList
		for _, pod := range c.pods {
			if pod.Namespace == namespace {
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
		pod.ObjectMeta = metav1.ObjectMeta{Namespace: "vault", Name: name, UID: types.UID(fmt.Sprint(c.ids)), Labels: labels.Set{"app": strings.Split(name, "-")[0]}}
		if strings.HasPrefix(name, "opener") {
			pod.Namespace, pod.GenerateName, pod.Labels["pod-template-hash"] = "other", "opener-5d8f-", "5d8f"
		}
		pod.Spec.Containers, c.pods[name] = []corev1.Container{{Name: "main"}}, pod
	}
	edit(pod)
	if watch := c.watch[pod.Namespace]; watch != nil {
		_, _ = io.WriteString(watch, pod.event(event))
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

func newLogCluster(firstLine string) (*logCluster, *conformance.Case) {
	c := &logCluster{pods: map[string]*loggingPod{}, watch: map[string]*io.PipeWriter{}, status: http.StatusOK}
	c.start("vault-0", firstLine)
	client := kubernetes.NewForConfigOrDie(&rest.Config{Host: "http://cluster.invalid", Transport: c, QPS: -1})
	r := &conformance.Case{Log: timeline.New(nil), Rand: rand.New(rand.NewPCG(1, 1)), Target: &target.Target{
		Namespace: "vault", StatefulSet: "vault", Client: client, Selector: labels.SelectorFromSet(labels.Set{"app": "vault"}),
	}}
	r.Log.Append(timeline.Search{During: true, Read: 1}.Event(timeline.Objects))
	return c, r
}

var (
	testShare    = func() []byte { raw := sha512.Sum512([]byte("key")); return raw[:33] }()
	testKey      = base64.StdEncoding.EncodeToString(testShare)
	testLeak     = "unsealing with key " + testKey
	testUnsealer = target.WorkloadName{Kind: "Deployment", Namespace: "other", Name: "opener"}
)

const testRootToken, testToken = "hvs.a1B2c3D4e5F6g7H8i9J0kLmN", "hvs.CAESIHexampleexample"

// custodyAfter records the logs while faults runs, and requires that the record has no secret.
func custodyAfter(t *testing.T, r *conformance.Case, faults func(), needles ...leak.Needle) report.Promise {
	t.Helper()
	// A pooled decoder has channels, which belong to one bubble. Two collections empty a sync.Pool.
	runtime.GC()
	runtime.GC()
	stop := recordLogs(t.Context(), r, needles)
	time.Sleep(time.Minute)
	if p := promisecheck.Custody(r.Log.Events()); p.Status == report.Held {
		t.Error("custody held before the logs were read to their end")
	}
	faults()
	if err := stop(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	record := fmt.Sprint(promisecheck.Custody(r.Log.Events()))
	for _, e := range r.Log.Events() {
		record += fmt.Sprint(e.Sighting, e.Search)
	}
	for _, secret := range []string{testKey, testRootToken, testToken} {
		if strings.Contains(record, secret[4:16]) {
			t.Error("the record contains a secret")
		}
	}
	return promisecheck.Custody(r.Log.Events())
}

func TestCustodyOfLogs(t *testing.T) {
	const inVault = "an unseal key is in the log of vault-0/main"
	digest := sha256.Sum256([]byte("config"))
	for name, test := range map[string]struct {
		atRest, text string
		status       report.PromiseStatus
		traits       target.Traits
		needles      []leak.Needle
		faults       func(*logCluster)
	}{
		"clean": {status: report.Held, faults: func(c *logCluster) {
			c.forceDelete("vault-0", "bye")
			c.start("vault-0", "nonce "+testKey)
		}},
		"checksums": {status: report.Held, faults: func(c *logCluster) {
			for _, sum := range []string{hex.EncodeToString(digest[:]), base64.StdEncoding.EncodeToString(digest[:])} {
				for _, label := range []string{
					"", "checksum/config: ", "checksum/unseal-keys: ", "sha256 of the unseal key: ", "unseal key sha256=",
					"pulled unsealer@sha256:", "unsealer reloaded ",
				} {
					c.start("vault-0", label+sum)
				}
			}
		}},
		"on restart": {status: report.Violated, text: "at 00:01:00 UTC, " + inVault, faults: func(c *logCluster) { c.start("vault-0", testLeak) }},
		"while terminating": {status: report.Violated, text: "root token is in the log of vault-0/main", faults: func(c *logCluster) {
			c.forceDelete("vault-0", testRootToken)
		}},
		"two restarts ago": {status: report.Violated, text: inVault, faults: func(c *logCluster) {
			c.start("vault-0", testLeak)
			c.start("vault-0", "")
			c.start("vault-0", "")
		}},
		"in a deleted Job": {status: report.Violated, text: "unsealer-1/main", faults: func(c *logCluster) {
			c.start("unsealer-1", testKey)
			c.forceDelete("unsealer-1", "")
		}},
		"by value": {
			status: report.Violated, text: "an unseal key of this Vault is in the log of web/main",
			needles: []leak.Needle{{Name: "key 1", Value: testShare, Kind: leak.UnsealKey}},
			faults:  func(c *logCluster) { c.start("web", testKey) },
		},
		"an application's values": {status: report.Held, faults: func(c *logCluster) { c.start("web", "key "+testKey+" "+testToken) }},
		"a share without a label": {status: report.NotVerified, text: "no text identifies it", faults: func(c *logCluster) {
			c.start("vault-0", "sending "+testKey)
		}},
		"already at rest": {atRest: testLeak, status: report.Violated, text: inVault + " since 2000-01-01 00:00:00 UTC", faults: func(c *logCluster) {
			c.start("vault-1", testLeak)
		}},
		"while the node is unreachable": {status: report.Violated, text: inVault, faults: func(c *logCluster) {
			c.setStatus(http.StatusInternalServerError, testLeak)
			c.start("vault-0", "")
			c.setStatus(http.StatusOK, "")
		}},
		"a forbidden log": {status: report.NotVerified, text: "the log of vault-0/main", faults: func(c *logCluster) {
			c.setStatus(http.StatusForbidden, "")
		}},
		"an unreadable log": {status: report.NotVerified, text: "the log of vault-0/main", faults: func(c *logCluster) {
			c.setStatus(http.StatusInternalServerError, "")
		}},
		"an unsealer elsewhere": {
			status: report.Violated, text: "an unseal key is in the log of opener-5d8f-a/main in namespace other",
			traits: target.Traits{UnsealerWorkload: testUnsealer},
			faults: func(c *logCluster) { c.start("opener-5d8f-a", "submitting key "+testKey) },
		},
		"a healthy unsealer elsewhere": {
			status: report.Held, text: "2 logs", traits: target.Traits{UnsealerWorkload: testUnsealer},
			faults: func(c *logCluster) { c.start("opener-5d8f-a", "unsealed") },
		},
		"a forbidden unsealer": {
			status: report.NotVerified, text: "the logs in namespace other", traits: target.Traits{UnsealerWorkload: testUnsealer},
			faults: func(c *logCluster) { c.change("vault-0", "MODIFIED", func(*loggingPod) { c.denied = "other" }) },
		},
		"an unsealer without pods": {
			status: report.NotVerified, text: "no pod of Deployment other/opener",
			traits: target.Traits{UnsealerWorkload: testUnsealer}, faults: func(*logCluster) {},
		},
		"an unknown unsealer": {
			status: report.NotVerified, text: "set unsealer", traits: target.Traits{UnsealerHidden: true}, faults: func(*logCluster) {},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, r := newLogCluster(test.atRest)
				r.Traits = test.traits
				p := custodyAfter(t, r, func() { test.faults(c) }, test.needles...)
				if p.Status != test.status {
					t.Errorf("custody is %s (%s), want %s", p.Status, p.Text, test.status)
				}
				if !strings.Contains(p.Text, test.text) {
					t.Errorf("got %q, want %q in it", p.Text, test.text)
				}
			})
		})
	}
}

func TestEachLoggedSecretIsOneFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newLogCluster(testToken)
		r.Traits.UnsealerWorkload = testUnsealer
		p := custodyAfter(t, r, func() {
			for _, pod := range []string{"vault-0", "vault-1", "unsealer", "opener-5d8f-a", "opener-5d8f-b"} {
				c.start(pod, testLeak)
			}
		})
		var got []string
		for _, v := range p.Violations {
			got = append(got, v.Object+": "+v.Detail)
		}
		slices.Sort(got)
		want := []string{
			"Deployment other/opener: unseal key in container main", "StatefulSet vault: token in container main",
			"StatefulSet vault: unseal key in container main", "StatefulSet vault: unseal key in container main of unsealer",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestALogThatAFaultDestroysIsOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newLogCluster("")
		p := custodyAfter(t, r, func() {
			c.setStatus(http.StatusInternalServerError, "")
			c.forceDelete("vault-0", "")
		})
		if p.Status != report.Held {
			t.Errorf("custody is %s: %s", p.Status, p.Text)
		}
		if want := "the end of some logs (1), such as vault-0/main"; !slices.Contains(p.OutOfReach, want) {
			t.Errorf("got %q out of reach, want %q", p.OutOfReach, want)
		}
	})
}

func TestTheLogsOfOtherPodsAreSampled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newLogCluster("")
		for i := range maxOtherLogs + 3 {
			c.start(fmt.Sprint("web-", i), "")
		}
		f, err := newLogFollower(t.Context(), r, nil)
		if err != nil {
			t.Fatal(err)
		}
		f.stop(t.Context())
		if len(f.unread) != 3 {
			t.Errorf("%d logs were not read, want 3", len(f.unread))
		}
		if err := checkRequiredLogs(f.logs, []string{"vault-0/main"}); err != nil {
			t.Error(err)
		}
	})
}

// BenchmarkAuditLog scans the audit records that Vault logs under load.
func BenchmarkAuditLog(b *testing.B) {
	const record = `{"auth":{"accessor":"hmac-sha256:%x","client_token":"hmac-sha256:%x","display_name":"token-vaultproof-probe",` +
		`"policies":["default","vaultproof-probe"],"policy_results":{"allowed":true,"granting_policies":[{"type":""},` +
		`{"name":"vaultproof-probe","namespace_id":"root","type":"acl"}]},"token_policies":["default","vaultproof-probe"],` +
		`"token_issue_time":"2026-03-01T12:00:00Z","token_ttl":3600,"token_type":"service"},"request":{` +
		`"client_id":"%s","client_token":"hmac-sha256:%[2]x","client_token_accessor":"hmac-sha256:%[1]x",` +
		`"data":{"data":{"value":"hmac-sha256:%[4]x"}},"headers":{"user-agent":["Go-http-client/1.1"]},` +
		`"id":"7d2f1c9e-5b1a-4c3d-9e8f-0a1b2c3d4e5f","mount_accessor":"kv_1a2b3c4d","mount_class":"secret",` +
		`"mount_point":"vaultproof-probe/","mount_running_version":"v0.25.0+builtin","mount_type":"kv","namespace":{"id":"root"},` +
		`"operation":"update","path":"vaultproof-probe/data/key-7","remote_address":"10.244.1.7","remote_port":51234},` +
		`"time":"2026-03-01T12:00:01.123456789Z","type":"response"}`
	sum := func(i int) []byte { s := sha256.Sum256(fmt.Append(nil, i)); return s[:] }
	const lines = 1000
	var log strings.Builder
	for i := range lines {
		log.WriteString(stamped(fmt.Sprintf(record, sum(-1), sum(-2), base64.StdEncoding.EncodeToString(sum(-3)), sum(i))))
	}
	f, err := newLogFollower(b.Context(), &conformance.Case{}, []leak.Needle{{Name: "key 1", Value: testShare}})
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(log.Len()))
	for b.Loop() {
		result, err := f.scan(logSource{}, "vault-0/vault", strings.NewReader(log.String()), func([]byte) time.Time { return time.Time{} })
		if err != nil || len(result.occurrences) > 0 {
			b.Fatal(result.occurrences, err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*lines), "µs/line")
}

func TestCustodyStatesThePeriodOfTheShortestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newLogCluster("an old line")
		r.Target.Container = "main"
		time.Sleep(time.Hour)
		c.start("vault-1", "the first line after a rotation")
		time.Sleep(3 * time.Second)
		p := custodyAfter(t, r, func() { c.start("vault-1", "restarted") })
		if want := "(Vault's cover the last 1m3s)"; !strings.Contains(p.Text, want) {
			t.Errorf("custody is %s, want %q in it", p, want)
		}
	})
}
