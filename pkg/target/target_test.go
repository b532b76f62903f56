package target

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func set(namespace, component string) appsv1.StatefulSet {
	return appsv1.StatefulSet{Namespace: namespace, Name: "vault", Labels: map[string]string{"component": component}}
}

func TestChooseStatefulSet(t *testing.T) {
	for name, c := range map[string]struct {
		sets []appsv1.StatefulSet
		want string // part of the error, empty for success
	}{
		"one":                   {[]appsv1.StatefulSet{set("vault", "server")}, ""},
		"one without component": {[]appsv1.StatefulSet{set("vault", "")}, ""},
		"none":                  {nil, "install Vault first"},
		"two":                   {[]appsv1.StatefulSet{set("b", "server"), set("a", "server")}, "2 Vaults in any namespace (a/vault, b/vault)"},
	} {
		_, err := chooseStatefulSet(c.sets, "")
		testutil.WantError(t, name, err, c.want)
	}
}

func TestChooseContainersRefusesOthers(t *testing.T) {
	s := set("db", "server")
	s.Spec.Template.Spec.Containers = []corev1.Container{{Name: "postgres"}}
	if _, _, err := chooseContainers(&s, ""); err == nil {
		t.Error("a StatefulSet without a vault container was accepted")
	}
	s.Spec.Template.Spec.Containers = []corev1.Container{{Name: "bootstrap"}, {Name: "vault"}}
	if vault, sidecar, err := chooseContainers(&s, ""); err != nil || vault != "vault" || sidecar != "bootstrap" {
		t.Errorf("containers %q and %q, error %v", vault, sidecar, err)
	}
}

func TestClassifyServices(t *testing.T) {
	service := func(name, clusterIP string, selector map[string]string) corev1.Service {
		return corev1.Service{Name: name, Spec: corev1.ServiceSpec{ClusterIP: clusterIP, Selector: selector}}
	}
	pod := map[string]string{NameLabel: NameValue, "component": "server"}
	vault := map[string]string{NameLabel: NameValue}
	follows := map[string]string{NameLabel: NameValue, ActiveLabel: "true"}
	active, headless, clients := classifyServices([]corev1.Service{
		service("vault-internal", corev1.ClusterIPNone, vault),
		service("vault", "10.96.0.7", vault),
		service("vault-active", "10.96.0.8", follows),
		service("vault-standby", "10.96.0.9", map[string]string{NameLabel: NameValue, ActiveLabel: "false"}),
		service("other", "10.96.0.10", map[string]string{NameLabel: "web"}),
		service("external", "", nil),
	}, pod, "vault-internal", ActiveLabel)
	if got := active; got != "vault-active" {
		t.Errorf("active = %q, want vault-active", got)
	}
	if got := headless; got != "vault-internal" {
		t.Errorf("headless = %q, want vault-internal", got)
	}
	if got := strings.Join(clients, ","); got != "vault,vault-active" {
		t.Errorf("clients = %q, want vault,vault-active", got)
	}
	ports := func(s corev1.Service, ports ...corev1.ServicePort) corev1.Service { s.Spec.Ports = ports; return s }
	api, web := corev1.ServicePort{Name: "https", Port: 8200}, corev1.ServicePort{Name: "web", Port: 80, TargetPort: intstr.FromInt32(8080)}
	for name, c := range map[string]struct {
		services []corev1.Service
		want     string
	}{
		"the UI's is like it": {[]corev1.Service{ports(service("vault-active", "10.96.0.8", follows), api), ports(service("vault-ui", "10.96.0.9", follows), api)}, "vault-active"},
		"one has the API":     {[]corev1.Service{ports(service("front", "10.96.0.8", follows), web), ports(service("vault-active", "10.96.0.9", follows), api)}, "vault-active"},
		"one has an address":  {[]corev1.Service{ports(service("direct", corev1.ClusterIPNone, follows), api), service("vault-active", "10.96.0.9", follows)}, "vault-active"},
	} {
		if active, _, _ := classifyServices(c.services, pod, "", ActiveLabel); active != c.want {
			t.Errorf("%s: the active Service is %q, want %q", name, active, c.want)
		}
	}
	if active, _, _ := classifyServices(nil, pod, "", ""); active != "" {
		t.Errorf("got the active Service %q without any Services", active)
	}
}

// Clients use the active Service, regardless of the names in the certificate.
func TestServiceAddress(t *testing.T) {
	vault := map[string]string{NameLabel: NameValue}
	plaintext := false
	for want, ports := range map[string][]corev1.ServicePort{
		"https://v-active.secrets.svc:8200": nil,
		"https://v-active.secrets.svc:443":  {{Name: "internal", Port: 8201}, {Name: "tls", Port: 443, TargetPort: intstr.FromInt32(8200)}},
		"https://v-active.secrets.svc:8443": {{Name: "https", Port: 8443, TargetPort: intstr.FromString("https")}},
	} {
		active := serviceOf("secrets", "v-active", "10.0.0.2", with(vault, ActiveLabel, "true"))
		active.Spec.Ports = ports
		target, err := searched(t, File{TLS: FileTLS{Plaintext: &plaintext, ServerName: "vault.example.org"}}, vaultSet("secrets", "v", vault, corev1.PodSpec{}), serviceOf("secrets", "v", "10.0.0.1", vault), active)
		if err != nil {
			t.Fatal(err)
		}
		if got := target.ServiceAddress(); got != want || target.ServerName != "vault.example.org" {
			t.Errorf("clients go to %s as %s, want %s", got, target.ServerName, want)
		}
	}
	direct := serviceOf("secrets", "direct", corev1.ClusterIPNone, vault)
	direct.Spec.Ports = []corev1.ServicePort{{Port: 443, TargetPort: intstr.FromInt32(8200)}}
	if got := apiPort(direct, VaultPort); got != VaultPort {
		t.Errorf("a headless Service has port %d, want the port of the pods", got)
	}
}

func TestParseVersion(t *testing.T) {
	if info, err := parseVersion([]byte(`{"gitVersion":"v1.37.2"}`)); err != nil || info.GitVersion != "v1.37.2" {
		t.Errorf("version %q, error %v", info.GitVersion, err)
	}
	for _, body := range []string{`<html>login</html>`, `{}`} {
		if _, err := parseVersion([]byte(body)); err == nil {
			t.Errorf("%s was accepted as a Kubernetes API response", body)
		}
	}
}

func state(name string, edit func(*PodState)) PodState {
	s := PodState{Initialized: true, Pod: corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Status:     corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
	}}
	if edit != nil {
		edit(&s)
	}
	return s
}

func TestWhole(t *testing.T) {
	target := &Target{Replicas: 3}
	active := func(s *PodState) { s.IsSelf = true }
	deleting := metav1.Now()
	for name, c := range map[string]struct {
		third func(*PodState)
		want  string
	}{
		"healthy":      {nil, ""},
		"sealed":       {func(s *PodState) { s.Sealed = true }, "pod vault-2 is sealed"},
		"new":          {func(s *PodState) { s.Initialized = false }, "not initialized"},
		"unresponsive": {func(s *PodState) { s.Err = errors.New("connection refused") }, "does not respond: connection refused"},
		"not Ready":    {func(s *PodState) { s.Pod.Status.Conditions[0].Status = corev1.ConditionFalse }, "not Ready"},
		"terminating":  {func(s *PodState) { s.Pod.DeletionTimestamp = &deleting }, "not Ready"},
		"two active":   {active, "is_self on 2 of 3"},
	} {
		err := target.Healthy([]PodState{state("vault-0", active), state("vault-1", nil), state("vault-2", c.third)})
		testutil.WantError(t, name, err, c.want)
	}
	if err := target.Healthy([]PodState{state("vault-0", active)}); err == nil {
		t.Error("one pod of three counts as healthy")
	}
	if err := target.Healthy([]PodState{state("vault-0", nil), state("vault-1", nil), state("vault-2", nil)}); !errors.Is(err, ErrNoActive) {
		t.Errorf("without an active pod: %v", err)
	}
}

func TestActiveRetriesUntilAPodIsActive(t *testing.T) {
	silent := func(s *PodState) { s.Err = errors.New("no answer in time") }
	for name, c := range map[string]struct {
		answers []func(*PodState) // of vault-0, one after the other
		asked   int
		want    string
	}{
		"responds eventually": {[]func(*PodState){silent, silent, func(s *PodState) { s.IsSelf = true }}, 3, ""},
		"never responds":      {[]func(*PodState){silent}, 21, "is_self on 0 of 2 pods [], and vault-0 did not respond: no answer in time"},
		"is elected":          {[]func(*PodState){nil, func(s *PodState) { s.IsSelf = true }}, 2, ""},
		"is never elected":    {[]func(*PodState){nil}, 21, "is_self on 0 of 2 pods []"},
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			active, err := activeOf(t.Context(), func(context.Context) ([]PodState, error) {
				asked++
				return []PodState{state("vault-0", c.answers[min(asked, len(c.answers))-1]), state("vault-1", nil)}, nil
			})
			testutil.WantError(t, name, err, c.want)
			if c.want == "" && active.Pod.Name != "vault-0" {
				t.Errorf("%s: active is %q, want vault-0", name, active.Pod.Name)
			}
			if c.want != "" && (!errors.Is(err, ErrNoActive) || !strings.HasSuffix(err.Error(), c.want)) {
				t.Errorf("%s: got %v, want ErrNoActive that ends with %q", name, err, c.want)
			}
			if asked != c.asked {
				t.Errorf("%s: queried %d times, want %d", name, asked, c.asked)
			}
		})
	}
	asked := 0
	_, err := activeOf(t.Context(), func(context.Context) ([]PodState, error) {
		asked++
		return []PodState{state("vault-0", func(s *PodState) { s.Sealed = true })}, nil
	})
	if !errors.Is(err, ErrNoActive) || asked != 1 {
		t.Errorf("a sealed Vault was queried %d times (%v), want once", asked, err)
	}
}

func TestNeedleOfAnUnsealKeyIsDecoded(t *testing.T) {
	raw := make([]byte, 33)
	raw[5] = 7
	needles := needlesOf(ShareSecret+"0", []byte(base64.StdEncoding.EncodeToString(raw)+"\n"))
	if len(needles) != 1 || string(needles[0].Value) != string(raw) {
		t.Errorf("needles %d, want the 33 bytes of the share", len(needles))
	}
	needles = needlesOf(RootTokenSecret, []byte("hvs.something\n"))
	if len(needles) != 1 || string(needles[0].Value) != "hvs.something" {
		t.Error("a token is not searched for as it is")
	}
}

func TestPermissionString(t *testing.T) {
	p := Permission{Verb: "create", Resource: "pods", Subresource: "portforward", Namespace: "vault"}
	if got := p.String(); got != "create pods/portforward in vault" {
		t.Errorf("permission reads %q", got)
	}
}

func TestFindOnADeadCluster(t *testing.T) {
	_, err := Find(t.Context(), &rest.Config{Host: "https://127.0.0.1:1"}, Options{})
	if err == nil || !strings.Contains(err.Error(), "https://127.0.0.1:1 does not respond") || !strings.Contains(err.Error(), "-kubeconfig") {
		t.Errorf("a dead cluster: %v, want one sentence with the address and what to check", err)
	}
}

func TestFindWithExpiredCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	_, err := Find(t.Context(), &rest.Config{Host: server.URL}, Options{})
	if !apierrors.IsUnauthorized(err) {
		t.Fatalf("got %v, want the 401, which decides the exit code", err)
	}
	if !strings.Contains(err.Error(), "log in to the cluster again") {
		t.Errorf("got %v, want the advice to log in", err)
	}
}

func TestMissingPermissionsAreNamed(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("create", "selfsubjectaccessreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		review := action.(kubetesting.CreateAction).GetObject().(*authorizationv1.SelfSubjectAccessReview)
		review.Status.Allowed = review.Spec.ResourceAttributes.Verb != "delete"
		return true, review, nil
	})
	target := &Target{Client: client, Namespace: "vault"}
	if err := target.MustAllow(t.Context(), target.ReadPermissions()); err != nil {
		t.Error(err)
	}
	err := target.MustAllow(t.Context(), target.ChangePermissions())
	if err == nil || !strings.Contains(err.Error(), "lacks these permissions: delete pods in vault;") {
		t.Errorf("a missing permission: %v", err)
	}
}
