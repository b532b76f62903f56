package vaulttest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

const password = `pa"ss<wörd>/0123456789`

// memoryKV is a Vault with one secret.
type memoryKV struct {
	mu      sync.Mutex
	data    map[string]any
	version int
	sealed  bool
}

func (k *memoryKV) readAll(context.Context) ([]*storedSecret, error) {
	return []*storedSecret{{path: "kv/db", original: k.data, current: k.data, version: k.version}}, nil
}

func (k *memoryKV) replace(_ context.Context, secret *storedSecret, data map[string]any) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if secret.version != k.version {
		return &owned.Kept{Object: secret.path}
	}
	k.data = data
	k.version++
	secret.current, secret.version = data, k.version
	return nil
}

func (k *memoryKV) read() (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.sealed {
		return "", errors.New("Vault is sealed")
	}
	return fmt.Sprint(k.data["password"]), nil
}

func (k *memoryKV) seal(sealed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sealed = sealed
}

// behavior describes a client. Its zero value reads its secret once, and retries that until it succeeds.
type behavior struct {
	refresh time.Duration
	// onError is called after a failed read, and reports whether the client reads again.
	onError func(p *process) bool
	crashes bool // after a failed first read, so that the kubelet restarts it
	respond func(value string) (string, error)
}

// process is one replica of a client.
type process struct {
	mu           sync.Mutex
	value, first string
	ready        bool
}

func (b behavior) start(ctx context.Context, kv *memoryKV) *process {
	p := &process{}
	go func() {
		for backoff := 10 * time.Second; ; {
			value, err := kv.read()
			delay, again := b.refresh, true
			p.mu.Lock()
			switch {
			case err == nil:
				p.value, p.first, p.ready = value, cmp.Or(p.first, value), true
				again = b.refresh > 0
			case b.crashes && !p.ready:
				delay = backoff + 4*time.Second
				backoff *= 2
			default:
				delay = cmp.Or(delay, time.Second)
				again = b.onError == nil || b.onError(p)
			}
			p.mu.Unlock()
			if !again || await(context.Background(), ctx.Done(), delay) {
				return
			}
		}
	}()
	return p
}

// deployment runs two replicas of a client in simulated time.
type deployment struct {
	behavior
	kv        *memoryKV
	processes []*process
}

func (d *deployment) restart(ctx context.Context) {
	d.processes = []*process{d.start(ctx, d.kv)}
	time.Sleep(700 * time.Millisecond) // so that their caches expire at different times
	d.processes = append(d.processes, d.start(ctx, d.kv))
}

func (d *deployment) get(p *process) (body string, ready bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.respond == nil {
		return p.value, p.ready, nil
	}
	body, err = d.respond(p.value)
	return body, p.ready, err
}

func (d *deployment) sample(context.Context, []*App) []sample {
	s := sample{at: time.Now()}
	for _, p := range d.processes {
		running := []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		if d.crashes {
			running[0].RestartCount = 1
		}
		s.pods = append(s.pods, corev1.Pod{
			Spec: corev1.PodSpec{NodeName: "node"}, Status: corev1.PodStatus{ContainerStatuses: running},
		})
		body, ready, err := d.get(p)
		if ready {
			s.replicas = append(s.replicas, replica{"web", map[string]string{"/": body}, err})
		}
	}
	return []sample{s}
}

// verifySimulated takes a client through the steps of Verify, with one outage for all faults. It returns the findings
// as "step: problem", and the time that the rotations and the cold start took.
func verifySimulated(t *testing.T, g Gomega, d *deployment, described App) (a *App, found []string, took time.Duration) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	described.Tenant, described.Pod, described.Port = Tenant{state: &tenantState{}}, "web", 80
	described.Paths = []string{"/"}
	apps, err := withDefaults([]App{described})
	g.Expect(err).NotTo(HaveOccurred())
	a = apps[0]
	a.secrets, err = readSecrets(ctx, d.kv)
	g.Expect(err).NotTo(HaveOccurred())
	report := func(step string, o outcome) {
		a.report(t, step, o, func(_ T, f Finding) {
			found = append(found, fmt.Sprintf("%s: %s", f.Fault, f.Problem))
			g.Expect(f.Fix).NotTo(BeEmpty())
			g.Expect(f.String()).NotTo(ContainSubstring("ss<w"))
		})
	}
	d.restart(ctx)
	began := time.Now()
	g.Expect(learnValues(ctx, d.sample, apps, time.Minute)).To(Succeed())
	took = time.Since(began)

	call := a.checkedCall("/", func(context.Context) (string, error) {
		body, _, err := d.get(d.processes[0])
		return body, err
	})
	a.calls = Apps{"web /": call}
	time.Sleep(80 * time.Second) // the earlier faults
	r := Result{At: time.Now(), Calls: 1}
	for second := range 60 {
		d.kv.seal(second < 33)
		_ = call(ctx) // other tests cover errors
		time.Sleep(time.Second)
	}
	report("SealAll", a.evaluateFault(step{name: "SealAll"}, map[string]Result{"web /": r}))

	began = time.Now()
	if a.follows() && a.stoppedBy == "" {
		outcomes, err := checkRotation(ctx, d.sample, apps, apps)
		g.Expect(err).NotTo(HaveOccurred())
		report(rotateStep, outcomes[a])
	}
	g.Expect(restoreSecrets(ctx, apps)).To(Succeed())
	if a.stoppedBy == "" {
		d.kv.seal(true)
		d.restart(ctx)
		recorder := newColdStartRecorder(ctx, d.sample, apps)
		defer recorder.stop()
		g.Expect(recorder.start(ctx)).To(Succeed())
		time.Sleep(coldStartHold + 12*time.Second) // unsealing and the election
		d.kv.seal(false)
		g.Expect(recorder.awaitOutcomes(ctx, time.Now())).To(Succeed())
		report(coldStartStep, a.evaluateColdStart(recorder.record(a)))
	}
	return a, found, took + time.Since(began)
}

func responding(format func(string) string) func(string) (string, error) {
	return func(value string) (string, error) { return format(value), nil }
}

func asJSON(value string) string {
	text, _ := json.Marshal(map[string]any{"secret": value, "time": time.Now()})
	return string(text)
}

func fingerprint(value string) string {
	return fmt.Sprintf("sha256:%.6x", sha256.Sum256([]byte(value)))
}

func TestClientsGetTheirResults(t *testing.T) {
	const second = time.Second
	clears := func(p *process) bool { p.value = ""; return true }
	fallsBack := func(p *process) bool { p.value = p.first; return true }
	stops := func(p *process) bool { return !p.ready }
	prefix := func(value string) string { return "key " + value[:min(len(value), 2)] + "***" }
	requiresValue := func(value string) (string, error) {
		if value == "" {
			return "", errors.New("no secret")
		}
		return value, nil
	}
	rejectsRotation := func(value string) (string, error) {
		if value != password {
			return "", errors.New("the database rejects " + value)
		}
		return value, nil
	}
	wrongValue := []string{"SealAll: wrong value"}
	for name, c := range map[string]struct {
		client behavior
		app    App
		want   []string
		note   string
	}{
		"refreshes":            {client: behavior{refresh: second}},
		"refreshes every 25 s": {client: behavior{refresh: 25 * second, respond: responding(asJSON)}},
		"refreshes every 50 s": {client: behavior{refresh: 50 * second}, note: "set App.RefreshWithin"},
		"reads once and waits": {note: "rotation was not checked for key password of secret kv/db at /"},
		"reads once and exits": {client: behavior{crashes: true}, note: "rotation was not checked"},
		"serves no value": {
			client: behavior{refresh: second, respond: responding(func(string) string { return "hello admin" })},
			note:   "values were not checked, because no response contains",
		},
		"rejects the rotated value": {
			client: behavior{refresh: second, respond: rejectsRotation}, note: "rotation was not checked",
		},
		"caches an empty value": {client: behavior{refresh: second, onError: clears}, want: wrongValue},
		"caches an empty value and hashes it": {
			client: behavior{refresh: second, onError: clears, respond: responding(fingerprint)}, want: wrongValue,
		},
		"caches an empty value and masks it": {
			client: behavior{refresh: second, onError: clears, respond: responding(prefix)},
			app:    App{Encode: prefix}, want: wrongValue,
		},
		"falls back to its first value": {
			client: behavior{refresh: second, onError: fallsBack},
			want:   wrongValue,
		},
		"falls back to its first value, which its Call may need": {
			client: behavior{refresh: second, onError: fallsBack},
			app:    App{Call: func(context.Context) error { return nil }},
			note:   "a fallback to its first value was not checked",
		},
		"stops refreshing": {client: behavior{refresh: second, onError: stops}, want: []string{"Rotate: stale"}},
		"stops refreshing every 20 s": {
			client: behavior{refresh: 20 * second, onError: stops}, want: []string{"Rotate: stale"},
		},
		"starts with an empty value": {
			client: behavior{refresh: second, onError: func(p *process) bool { p.ready = true; return true }},
			want:   []string{"ColdStart: wrong value"},
		},
		"gives up at its start": {
			client: behavior{onError: func(p *process) bool { p.ready = true; return false }, respond: requiresValue},
			want:   []string{"ColdStart: not started"}, note: "rotation was not checked",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, g Gomega) {
				original := map[string]any{"password": password, "user": "admin", "port": json.Number("5432")}
				kv := &memoryKV{data: original}
				a, found, took := verifySimulated(t, g, &deployment{behavior: c.client, kv: kv}, c.app)
				g.Expect(found).To(Equal(c.want))
				g.Expect(kv.data).To(Equal(original))
				g.Expect(took).To(BeNumerically("<=", 130*time.Second))
				if c.note == "" {
					g.Expect(a.follows()).To(BeTrue(), "%v", a.notes)
				} else {
					g.Expect(a.notes).To(ContainElement(ContainSubstring(c.note)))
				}
			})
		})
	}
}

// A cache that happens to expire during the first rotation must not be required to follow the last one in time.
func TestLongCacheThatExpiresByChanceIsNotStale(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		kv := &memoryKV{data: map[string]any{"password": password}}
		d := &deployment{refresh: 5 * time.Minute, kv: kv}
		d.restart(ctx)
		time.Sleep(290 * time.Second)
		secrets, err := readSecrets(ctx, kv)
		g.Expect(err).NotTo(HaveOccurred())
		a := &App{
			Tenant: Tenant{state: &tenantState{}}, Paths: []string{"/"}, RefreshWithin: defaultRefreshLimit, secrets: secrets,
		}
		g.Expect(learnValues(ctx, d.sample, []*App{a}, time.Minute)).To(Succeed())
		g.Expect(a.served).To(HaveLen(1))
		g.Expect(a.follows()).To(BeFalse())
	})
}

func TestApplicationThatNeverUsesVaultIsNotReached(t *testing.T) {
	began := time.Now()
	pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: "node"}}
	c := coldStart{restarted: began, resumed: began.Add(20 * time.Second), problems: []string{"", ""}}
	for _, at := range []time.Time{began, began.Add(time.Minute)} {
		c.samples = append(c.samples, sample{at: at, pods: []corev1.Pod{pod}})
	}
	a := &App{idle: true, secrets: &tenantSecrets{}}
	NewWithT(t).Expect(a.evaluateColdStart(c).findings).To(ConsistOf(HaveField("Problem", NotReached)))

	c.samples[0].pods = nil
	NewWithT(t).Expect(a.evaluateColdStart(c).findings).To(ConsistOf(HaveField("Problem", NotTested)))
}

func TestEncodedValuesAreFoundAndRedacted(t *testing.T) {
	g, a := NewWithT(t), &App{}
	secrets, err := readSecrets(t.Context(), &memoryKV{data: map[string]any{"password": password}})
	g.Expect(err).NotTo(HaveOccurred())
	for _, body := range []string{
		"value: " + password,
		asJSON(password),
		`{"a":"pa\"ss<w\u00f6rd>\/0123456789"}`,
		"<p>pa&#34;ss&lt;wörd&gt;/0123456789</p>",
		base64.StdEncoding.EncodeToString([]byte(password)),
		"Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+password)),
	} {
		g.Expect(a.shows(body, password)).To(BeTrue(), body)
		g.Expect(a.shows(body, password+"1")).To(BeFalse(), body)
		g.Expect(a.shows(secrets.redact(body), password)).To(BeFalse(), body)
	}
	g.Expect(a.shows(`{"eur":42}`, "42")).To(BeTrue())
	g.Expect(a.shows(`{"eur":1420}`, "42")).To(BeFalse())
}

func TestRotatedValueKeepsItsFormat(t *testing.T) {
	for value, format := range map[string]string{
		"10": `^[1-9]{2}$`, "sk_live_00ff00ff00ff": `^sk_live_00ff[1-9a-f]{8}$`, "пароль": `^пароль[1-9]$`,
	} {
		rotated := similarValue(value, func(text string) bool { return !strings.EqualFold(text, value) })
		NewWithT(t).Expect(rotated).To(MatchRegexp(format))
	}
}

func TestColdStartWaitsForTheKubeletsBackoff(t *testing.T) {
	// The kubelet restarts the container 43 s and 95 s after its start, and Vault resumes just after the first.
	for restarts, wantFailure := range map[int32]bool{3: false, 0: true} {
		began := time.Now()
		c := coldStart{restarted: began, resumed: began.Add(44 * time.Second)}
		pod := shopPod("web", corev1.ConditionFalse, restarts)
		pod.Spec.NodeName = "node"
		pod.Status.ContainerStatuses[0].State.Running = &corev1.ContainerStateRunning{}
		for second := range 130 {
			problem := "not ready"
			if second > 100 {
				problem = ""
			}
			c.samples = append(c.samples, sample{at: began.Add(time.Duration(second) * time.Second), pods: []corev1.Pod{*pod}})
			c.problems = append(c.problems, problem)
		}
		a := &App{ResumeWithin: defaultResumeLimit, secrets: &tenantSecrets{}}
		NewWithT(t).Expect(len(a.evaluateColdStart(c).findings) > 0).To(Equal(wantFailure), "%d restarts", restarts)
	}
}
