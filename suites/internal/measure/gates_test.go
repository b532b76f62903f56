package measure

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	typedcore "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// harmless is a custom fault that stops no pod.
type harmless struct{ *downtime }

func (harmless) Terminates(corev1.Pod) bool { return false }

// withRESTClient gives a fake client the REST client that a port-forward requires.
type withRESTClient struct {
	kubernetes.Interface
	rest rest.Interface
}

func (c withRESTClient) CoreV1() typedcore.CoreV1Interface {
	return coreClient{c.Interface.CoreV1(), c.rest}
}

type coreClient struct {
	typedcore.CoreV1Interface
	rest rest.Interface
}

func (c coreClient) RESTClient() rest.Interface { return c.rest }

func TestPendingUpgradeBlocksACustomFault(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.1"}}
		owner := metav1.OwnerReference{Kind: "StatefulSet", Name: "vault", Controller: new(true)}
		client := fake.NewClientset(set, &corev1.Pod{
			Namespace: "vault", Name: "vault-0", OwnerReferences: []metav1.OwnerReference{owner},
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Image: "hashicorp/vault:1.21.4"}}},
		})
		client.PrependReactor("create", "pods", func(k8stesting.Action) (bool, runtime.Object, error) {
			return true, nil, errors.New("no dry run")
		})
		noTunnel := &rest.Config{Proxy: func(*http.Request) (*url.URL, error) { return nil, errors.New("no port-forward") }}
		vault := &target.Target{
			Config: noTunnel, Client: withRESTClient{client, kubernetes.NewForConfigOrDie(noTunnel).CoreV1().RESTClient()},
			Namespace: "vault", Selector: labels.Everything(), Replicas: 3,
		}
		l.decider = &fault.Env{Client: client, Namespace: "vault", Container: "vault", Target: vault}
		_, err := l.Inject(t.Context(), func(faulttest.State) (fault.Fault, error) { return harmless{&downtime{simulated: s}}, nil })
		if !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "2.0.1") {
			t.Errorf("got %v, want ErrUnavailable with the new image", err)
		}
		did(t, s)
	})
}

func TestRestartGatesApplyWithoutTheSuites(t *testing.T) {
	if checks := conformance.Checks(); len(checks) > 0 {
		t.Fatalf("importing measure registers %d checks, which would join the runs of the importing program", len(checks))
	}
	vault := vaultWithoutItsSecret(t, "vault-seal")
	faults := &fault.Env{Client: vault.Client, Namespace: vault.Namespace, Container: vault.Container}
	l := &Load{vault: vault, log: timeline.New(nil)}
	l.run.Faults = faults
	if err := l.observe(t.Context(), On(vault, Options{})); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.observer.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	_, err := l.decider.Decide(t.Context(), fault.Disruption{})
	if err == nil {
		t.Fatal("the fault was permitted")
	}
	for _, want := range []string{"restart precondition OPS-23 failed", "vault-seal"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want it to contain %q", err, want)
		}
	}
}

// vaultWithoutItsSecret returns a Vault whose pod template refers to a Secret that does not exist.
func vaultWithoutItsSecret(t *testing.T, secret string) *target.Target {
	set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{
		Name: "vault", Image: "hashicorp/vault:2.0.1",
		EnvFrom: []corev1.EnvFromSource{{
			SecretRef: &corev1.SecretEnvSource{Name: secret},
		}},
	}}
	client := fake.NewClientset(set)
	// The fake client would store the pod of a dry run.
	client.PrependReactor("create", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		return true, action.(k8stesting.CreateAction).GetObject(), nil
	})
	api := http.NewServeMux()
	api.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"major": "1", "minor": "35", "gitVersion": "v1.35.0"}`)
	})
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	return &target.Target{
		Config: &rest.Config{Host: server.URL}, Client: client, Namespace: "vault", StatefulSet: "vault", Replicas: 1,
		Selector: labels.Everything(), Container: "vault", Plaintext: true,
	}
}
