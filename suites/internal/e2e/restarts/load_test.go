//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/restarts/load"
)

// mount also names the load's policy and token role. The provisioner may only create names with this prefix.
const mount = "vaultproof-restarts"

const policy = `path "` + mount + `/*" { capabilities = ["create", "read", "update"] }
path "` + load.SlowPath + `" { capabilities = ["read"] }
path "auth/token/revoke-self" { capabilities = ["update"] }`

// runningLoad controls load.Serve in a pod.
type runningLoad struct {
	commands *json.Encoder
	reports  *json.Decoder
	started  time.Time
	result   result
}

// startLoad returns once the clients are running.
func (s *scene) startLoad(t *testing.T) *runningLoad {
	t.Helper()
	routes, hosts := s.routes(t)
	config := load.Config{CA: s.vault.CA, Token: s.provision(t), Mount: mount, Routes: routes}
	command := s.startPod(t, hosts)
	stdin, commands := io.Pipe()
	reports, stdout := io.Pipe()
	command.Stdin = stdin
	ctx, cancel := context.WithCancel(s.ctx)
	go func() {
		err := cmp.Or(command.Run(ctx, s.config, s.client, stdout), errors.New("the program has exited"))
		stdin.CloseWithError(err)
		stdout.CloseWithError(err)
	}()
	t.Cleanup(func() {
		commands.Close()
		cancel()
	})
	l := &runningLoad{commands: json.NewEncoder(commands), reports: json.NewDecoder(reports), result: result{routes: routes}}
	if err := l.commands.Encode(config); err != nil {
		t.Fatalf("starting the load: %v", err)
	}
	l.fetch(t, load.Command{})
	l.started = time.Now()
	return l
}

// routes returns the active Service and the ingress, with the hosts entry that resolves Vault's public name.
func (s *scene) routes(t *testing.T) ([]load.Route, []corev1.HostAlias) {
	t.Helper()
	address := fmt.Sprintf("https://%s.%s.svc:%d", s.vault.ActiveService, s.vault.Namespace, s.vault.Port())
	routes := []load.Route{{Name: "Service", Address: address}}
	backend, err := traefik.LeadsTo(s.ctx, s.client)
	harness.Must(t, err)
	if backend != s.vault.Namespace {
		if harness.Kubeconfig() == "" {
			t.Fatalf("the ingress routes to namespace %q, want %s", backend, s.vault.Namespace)
		}
		t.Log("the stack has no ingress, so only the Service is tested")
		return routes, nil
	}
	rule, err := s.client.NetworkingV1().Ingresses(traefik.Namespace).Get(s.ctx, "vault", metav1.GetOptions{})
	harness.Must(t, err)
	proxy, err := s.client.CoreV1().Services(traefik.Namespace).Get(s.ctx, "traefik", metav1.GetOptions{})
	harness.Must(t, err)
	host := rule.Spec.Rules[0].Host
	routes = append(routes, load.Route{Name: "ingress", Address: "https://" + host, External: true, HTTP1: true})
	return routes, []corev1.HostAlias{{IP: proxy.Spec.ClusterIP, Hostnames: []string{host}}}
}

// provision creates the load's mount and returns its token. Both are deleted when the test ends.
func (s *scene) provision(t *testing.T) (token string) {
	t.Helper()
	vault := s.vault
	harness.Cleanup(t, func(ctx context.Context) error {
		return harness.Poll(ctx, pollInterval, stepTimeout, func(ctx context.Context) error {
			return vault.WithProvisioner(ctx, func(c *api.Client) error {
				c.SetClientTimeout(time.Minute) // Vault deletes the keys one by one
				return errors.Join(c.Sys().UnmountWithContext(ctx, mount), target.RemoveRole(ctx, c, mount))
			})
		})
	})
	err := vault.WithProvisioner(s.ctx, func(c *api.Client) error {
		c.SetClientTimeout(time.Minute)
		if err := c.Sys().UnmountWithContext(s.ctx, mount); err != nil { // a killed test may have left it
			return err
		}
		kv := &api.MountInput{Type: "kv", Options: map[string]string{"version": "2"}}
		if err := c.Sys().MountWithContext(s.ctx, mount, kv); err != nil {
			return err
		}
		auth, err := target.MakeToken(s.ctx, c, mount, policy, "6h")
		if err != nil {
			return err
		}
		token = auth.ClientToken
		c.SetToken(token)
		// A new mount briefly rejects requests. Old versions would only make it slow to delete.
		return harness.Poll(s.ctx, pollInterval, stepTimeout, func(ctx context.Context) error {
			_, err := c.Logical().WriteWithContext(ctx, mount+"/config", map[string]any{"max_versions": 1})
			return err
		})
	})
	if token != "" {
		harness.Cleanup(t, func(ctx context.Context) error {
			return vault.WithProvisioner(ctx, func(c *api.Client) error {
				c.SetToken(token)
				return c.Auth().Token().RevokeSelfWithContext(ctx, "")
			})
		})
	}
	if err != nil {
		t.Fatalf("creating the load's mount and token: %v", err)
	}
	return token
}

// fetch returns the requests that have completed since the last call, and logs each that failed or was too slow.
func (l *runningLoad) fetch(t *testing.T, command load.Command) requests {
	t.Helper()
	if err := l.commands.Encode(command); err != nil {
		t.Fatalf("sending a command to the load: %v", err)
	}
	var report load.Report
	if err := l.reports.Decode(&report); err != nil {
		t.Fatalf("reading the load's report: %v", err)
	}
	completed := requests(report.Requests)
	completed.logProblems(t, maxDuration+*loading)
	l.result.requests = append(l.result.requests, completed...)
	l.result.lost = append(l.result.lost, report.Lost...)
	return completed
}

// verifyStep logs the requests during one restart, requires that they took no longer than their limit, and reports
// whether all succeeded within it.
func (s *scene) verifyStep(t *testing.T, l *runningLoad, step string, start time.Time) bool {
	t.Helper()
	completed := l.fetch(t, load.Command{})
	t.Logf("%s, at %s for %s: %s", step, start.UTC().Format(load.TimeFormat), round(time.Since(start)), completed)
	longest, limit := completed.longest(), maxDuration+*loading
	if longest > limit && s.electedAfterTimeout(t, start) {
		limit += maxElectionTimeout
		t.Logf("RESULT %s: Raft's transfer got no votes, so the limit is %s", step, limit)
	}
	if longest > limit {
		t.Errorf("%s: the longest request took %s, want at most %s", step, round(longest), limit)
	}
	pods, err := s.vault.Pods(s.ctx)
	harness.Must(t, err)
	for _, pod := range pods {
		for _, c := range pod.Status.ContainerStatuses {
			if end := c.LastTerminationState.Terminated; end != nil && end.FinishedAt.After(start) {
				t.Errorf("%s: container %s of pod %s was restarted: %s", step, c.Name, pod.Name, end.Reason)
			}
		}
	}
	return completed.failed() == 0 && longest <= limit
}

// stop waits for the pending requests and for the final read of every key.
func (l *runningLoad) stop(t *testing.T) result {
	t.Helper()
	l.result.duration = time.Since(l.started)
	l.fetch(t, load.Command{Stop: true})
	return l.result
}
