package vaulttest

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const logsStep = "Logs"

// longestLog is several times the size at which the kubelet rotates a log.
const longestLog = 64 << 20

// logSearch is the state of the search in one application's logs. It keeps no text of a log.
type logSearch struct {
	searched map[container]time.Time // up to this line, on the node's clock
	errs     map[container]error     // of the latest attempt
	leaks    map[leakSource]*leakedLines
}

type container struct{ pod, name string }

// leakSource names a secret, never by its value, and the container that logged it.
type leakSource struct{ secret, container string }

// leakedLines counts the lines with a secret. The other fields describe the first one.
type leakedLines struct {
	count     int
	pod, step string
	at        time.Time
}

type logReader func(ctx context.Context, pod string, options *corev1.PodLogOptions) (string, error)

// searchLogs searches what the applications have logged since the last search. It runs after each step, because a
// restart or a rotation deletes a log.
func searchLogs(ctx context.Context, client kubernetes.Interface, apps []*App, step string) {
	var searches sync.WaitGroup
	for _, a := range apps {
		searches.Go(func() {
			pods, err := listPods(ctx, client, a.Tenant.Namespace)
			own := a.ownPods(pods)
			if a.Pod == "" {
				own = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !a.usesProxy(pod) })
			}
			a.searchPods(ctx, own, step, func(ctx context.Context, pod string, options *corev1.PodLogOptions) (string, error) {
				ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
				defer cancel()
				return kube.ReadLog(ctx, client, a.Tenant.Namespace, pod, options, longestLog)
			})
			a.logs.errs[container{}] = err
		})
	}
	searches.Wait()
}

func (a *App) searchPods(ctx context.Context, pods []corev1.Pod, step string, read logReader) {
	s := &a.logs
	if s.searched == nil {
		*s = logSearch{map[container]time.Time{}, map[container]error{}, map[leakSource]*leakedLines{}}
	}
	find := a.secretFinder()
	for _, pod := range pods {
		for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			c, hasPrevious := container{pod.Name, status.Name}, status.LastTerminationState.Terminated != nil
			options := corev1.PodLogOptions{Container: c.name, Timestamps: true}
			if !s.searched[c].IsZero() {
				options.SinceTime = &metav1.Time{Time: s.searched[c]}
			}
			if hasPrevious {
				previous := options
				previous.Previous = true
				text, _ := read(ctx, pod.Name, &previous) // the kubelet deletes it at the next restart
				s.add(c, text, step, find)
			}
			if status.State.Waiting != nil {
				continue
			}
			text, err := read(ctx, pod.Name, &options)
			s.add(c, text, step, find)
			s.errs[c] = err
			if apierrors.IsNotFound(err) || err != nil && hasPrevious && !status.Ready { // it has ended meanwhile
				delete(s.errs, c)
			}
		}
	}
}

// add searches the lines of a log that are new.
func (s *logSearch) add(c container, log, step string, find func(line string) []string) {
	if log == "" {
		return
	}
	since, known := s.searched[c], map[string][]string{} // a loop repeats its lines
	for line := range strings.Lines(log) {
		stamp, text, _ := strings.Cut(line, " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		if err != nil {
			text = line
		} else if !at.After(since) {
			continue
		}
		s.searched[c] = latest(s.searched[c], at)
		secrets, searched := known[text]
		if !searched {
			secrets = find(text)
			known[text] = secrets
		}
		for _, secret := range secrets {
			source := leakSource{secret, c.name}
			if s.leaks[source] == nil {
				s.leaks[source] = &leakedLines{pod: c.pod, step: step, at: at}
			}
			s.leaks[source].count++
		}
	}
}

// notSecretKey matches the keys of values that applications log on purpose.
var notSecretKey = regexp.MustCompile(`(?i)(user|login|name|host|server|endpoint|addr|address|port|region|database|db|schema|` +
	`bucket|email|env|environment|level|version|issuer|audience|url|uri|(client|tenant|project|account|key)[-_.]?id)$`)

var (
	// commonWord matches a value that a log can contain with another meaning, such as "postgres".
	commonWord = regexp.MustCompile(`^(?:.{0,7}|[A-Za-z][a-z]{0,10}|[\d.]{0,11})$`)
	// secretURL matches a URL with a password, or with a long random part as that of a webhook.
	secretURL = regexp.MustCompile(`://(?:[^/]*:[^/]+@|.*[A-Za-z0-9]{20})`)
)

// secretFinder returns a function that names the application's secrets in a line.
func (a *App) secretFinder() func(line string) []string {
	type needle struct {
		name  string
		forms []string
		key   string // must also be in the line
	}
	var needles []needle
	for _, value := range a.secrets.values {
		isSecret := func(key string) bool { return !notSecretKey.MatchString(key) }
		original := strings.TrimSpace(value.original())
		if len(original) < 6 || !isSecret(value.key) && !secretURL.MatchString(original) {
			continue
		}
		n := needle{name: "the value of " + value.String()}
		for _, version := range value.versions {
			n.forms = append(n.forms, reversibleForms(version.text)...)
			// A key has several lines, of which the first and the last are public.
			n.forms = append(n.forms, slices.DeleteFunc(strings.Split(version.text, "\n"), func(line string) bool {
				return len(line) < 3*distinctive || strings.HasPrefix(line, "-----")
			})...)
		}
		if commonWord.MatchString(original) {
			n.key = strings.ToLower(value.key)
		}
		needles = append(needles, n)
	}
	return func(line string) []string {
		line = decoded(line)
		found := findCredentials(line, a.Tenant.DatabaseCreds != "")
		for _, n := range needles {
			if slices.ContainsFunc(n.forms, func(form string) bool { return containsValue(line, n.key, form) }) {
				found = append(found, n.name)
			}
		}
		return found
	}
}

// containsValue reports whether a line contains a value. If there is a key, the value must be assigned to it.
func containsValue(line, key, value string) bool {
	if !containsForm(line, value) {
		return false
	}
	if key == "" {
		return true
	}
	assignment := regexp.MustCompile(`(?i:` + regexp.QuoteMeta(key) + `)\W{0,3}[=:]\W{0,4}` + regexp.QuoteMeta(value))
	return assignment.MatchString(line)
}

func (a *App) evaluateLogs() (o outcome) {
	var leaks, errs []string
	for source, lines := range a.logs.leaks {
		leaks = append(leaks, fmt.Sprintf("container %s logged %s in %s, first in %s, at %s in pod %s", source.container,
			source.secret, english.Count(lines.count, "line"), lines.step, lines.at.UTC().Format(time.RFC3339), lines.pod))
	}
	for err := range maps.Values(a.logs.errs) {
		if err != nil {
			errs = append(errs, err.Error())
		}
	}
	add := func(problem Problem, h hint, lines []string) {
		if len(lines) > 0 {
			slices.Sort(lines)
			o.findings = append(o.findings, a.finding(logsStep, problem, h, strings.Join(lines, "\n  ")))
		}
	}
	add(SecretLogged, logsSecret, leaks)
	add(NotTested, unobserved, errs)
	o.instead = "ok"
	if len(a.logs.errs) <= 1 && len(a.logs.searched) == 0 && len(o.findings) == 0 { // that entry is for the list of pods
		a.note("logs were not checked, because App.Pod names no pod that has run")
		o.instead = notChecked
	}
	return o
}
