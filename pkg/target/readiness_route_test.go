package target

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// probed gives the Vault a readiness probe that requests a path every 2 s.
func (s setup) probed(path string) setup {
	s.edit = func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.Containers[0].ReadinessProbe = &corev1.Probe{
			PeriodSeconds: 2, HTTPGet: &corev1.HTTPGetAction{Path: path},
		}
	}
	return s
}

func unlabeled() setup {
	s := helmRaft()
	s.active = ""
	return s.withServices()
}

func TestDiscoveringRoutingByReadiness(t *testing.T) {
	published := unlabeled()
	published.objects[0].(*corev1.Service).Spec.PublishNotReadyAddresses = true
	second := unlabeled()
	ui := second.service("a-ui", false)
	ui.Spec.PublishNotReadyAddresses = true
	second.objects = append(second.objects, ui)
	for name, c := range map[string]struct {
		setup                  setup
		file                   File
		service                string
		onlyActive, route      bool
		delay                  time.Duration
		servicesOfTheActivePod []string
	}{
		"one Service":             {unlabeled().probed("/v1/sys/health"), File{}, "v", true, true, 2 * time.Second, []string{"v"}},
		"the file names it":       {unlabeled().probed("/v1/sys/health"), File{Services: FileServices{Active: "v"}}, "v", true, true, 2 * time.Second, []string{"v"}},
		"another has all pods":    {second.probed("/v1/sys/health"), File{}, "v", true, true, 2 * time.Second, []string{"v"}},
		"it ignores readiness":    {published.probed("/v1/sys/health"), File{}, "v", true, false, 0, nil},
		"standbys are Ready":      {unlabeled().probed("/v1/sys/health?standbyok=true"), File{}, "v", false, false, 0, nil},
		"a label is used as well": {helmRaft().probed("/v1/sys/health"), File{}, "v-active", true, false, 2 * time.Second, []string{"v-active"}},
	} {
		t.Run(name, func(t *testing.T) {
			vault := c.setup.find(t, c.file)
			traits, err := vault.Traits(t.Context())
			testutil.Must(t, err)
			if vault.ActiveService != c.service {
				t.Errorf("ActiveService = %s, want %s", vault.ActiveService, c.service)
			}
			if traits.OnlyActiveReady != c.onlyActive {
				t.Errorf("OnlyActiveReady = %t", traits.OnlyActiveReady)
			}
			if traits.ReadinessRoute != c.route {
				t.Errorf("ReadinessRoute = %t", traits.ReadinessRoute)
			}
			if traits.ReadinessDelay != c.delay {
				t.Errorf("ReadinessDelay = %s, want %s", traits.ReadinessDelay, c.delay)
			}
			services, err := vault.ActiveServices(t.Context())
			testutil.Must(t, err)
			if !slices.Equal(services, c.servicesOfTheActivePod) {
				t.Errorf("ActiveServices = %v, want %v", services, c.servicesOfTheActivePod)
			}
		})
	}
}

func TestHealthFollowsTheDesign(t *testing.T) {
	for name, c := range map[string]struct {
		path        string
		ready       []string
		terminating string
		want        string
	}{
		"only the active pod is Ready":   {path: "/v1/sys/health", ready: []string{"v-0"}},
		"a former leader is still Ready": {path: "/v1/sys/health", ready: []string{"v-0", "v-1"}},
		"the new leader is not Ready":    {path: "/v1/sys/health", ready: []string{"v-1"}, want: "pod v-0 is not Ready: Vault is unsealed"},
		"a standby is terminating":       {path: "/v1/sys/health", ready: []string{"v-0"}, terminating: "v-2", want: "pod v-2 is not Ready: it is terminating"},
		"standbys should be Ready":       {path: "/v1/sys/health?standbyok=true", ready: []string{"v-0"}, want: "pod v-1 is not Ready"},
	} {
		vault := unlabeled().probed(c.path).find(t, File{})
		pods, err := vault.Pods(t.Context())
		testutil.Must(t, err)
		for _, pod := range pods {
			ready := slices.Contains(c.ready, pod.Name)
			if !ready {
				pod.Status.Conditions = nil
			}
			if pod.Name == c.terminating {
				pod.DeletionTimestamp = new(metav1.Now())
			}
			running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", Ready: ready, State: running}}
			_, err := vault.Client.CoreV1().Pods(pod.Namespace).Update(t.Context(), &pod, metav1.UpdateOptions{})
			testutil.Must(t, err)
		}
		states, err := vault.State(t.Context())
		testutil.Must(t, err)
		testutil.WantError(t, name, vault.Healthy(states), c.want)
		if c.want == "" && vault.unready(t.Context()) {
			t.Errorf("%s: a wait would skip its queries", name)
		}
	}
}

func TestObservingAProbeThatCannotBeEvaluated(t *testing.T) {
	state := func(active, ready bool) PodState {
		s := PodState{Initialized: true, IsSelf: active}
		if ready {
			s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		return s
	}
	started := []PodState{state(true, false), state(false, false)}
	onlyActive := []PodState{state(true, true), state(false, false)}
	for name, c := range map[string]struct {
		before, after []PodState
		want          bool
	}{
		"only the active pod stays Ready":   {onlyActive, onlyActive, true},
		"only the active pod becomes Ready": {started, onlyActive, true},
		"the standby becomes Ready":         {onlyActive, []PodState{state(true, true), state(false, true)}, false},
		"no pod becomes Ready":              {started, started, false},
		"the standby was sealed":            {[]PodState{state(true, true), {Initialized: true, Sealed: true}}, onlyActive, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			query := func(context.Context) ([]PodState, error) {
				if time.Since(began) <= 10*time.Second { // the default period
					return c.before, nil
				}
				return c.after, nil
			}
			if got := onlyActiveBecomesReady(t.Context(), query, 2, &corev1.Probe{}); got != c.want {
				t.Errorf("%s: got %t", name, got)
			}
		})
	}
}

func TestALongWaitLogsWhatItWaitsFor(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := waitHealthy(t.Context(), func(context.Context) bool { return false }, func(context.Context) ([]PodState, error) {
			switch waited := time.Since(began); {
			case waited < 5*time.Second:
				return nil, errors.New("2 of 3 Vault pods exist")
			case waited < time.Minute:
				return nil, errors.New("pod vault-1 is sealed")
			}
			return nil, nil
		})
		testutil.Must(t, err)
	})
	if lines := strings.Count(log.String(), "\n"); lines != 1 {
		t.Errorf("got %d lines, want one: %s", lines, &log)
	}
	if !strings.Contains(log.String(), `for="pod vault-1 is sealed"`) {
		t.Errorf("the log lacks the reason: %s", &log)
	}
}
