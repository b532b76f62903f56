package target

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestNamingAServiceDoesNotHideAnEmptyOne(t *testing.T) {
	labels := map[string]string{NameLabel: "vault", "component": "server"}
	config := corev1.EnvVar{Name: "VAULT_LOCAL_CONFIG", Value: `storage "raft" { path = "/data" }`}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Env: []corev1.EnvVar{config}}}}
	for name, c := range map[string]struct {
		podLabels map[string]string
		want      string
	}{
		"nothing sets the label":   {labels, "vault-active"},
		"a sidecar sets the label": {with(labels, ActiveLabel, "true"), ""},
	} {
		all := serviceOf("vault", "vault", "10.0.0.1", labels)
		active := serviceOf("vault", "vault-active", "10.0.0.2", with(labels, ActiveLabel, "true"))
		all.Spec.Ports = []corev1.ServicePort{{Port: VaultPort}}
		active.Spec.Ports = all.Spec.Ports
		pod := &corev1.Pod{Namespace: "vault", Name: "vault-0", Labels: c.podLabels}
		file := File{Services: FileServices{Active: "vault"}, TLS: FileTLS{Plaintext: new(true)}}
		found, err := searched(t, file, pod, vaultSet("vault", "vault", labels, spec), all, active)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if found.ActiveService != "vault" {
			t.Errorf("%s: got Service %s, want the one in the target file", name, found.ActiveService)
		}
		empty := ""
		if found.EmptyService != nil {
			empty = found.EmptyService.Name
		}
		if empty != c.want {
			t.Errorf("%s: got the empty Service %q, want %q", name, empty, c.want)
		}
	}
}

func TestNamingAStatefulSetDoesNotHideOtherVaults(t *testing.T) {
	labels := map[string]string{NameLabel: "vault", "instance": "first"}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}}}
	found, err := searched(t, File{StatefulSet: "first", TLS: FileTLS{Plaintext: new(true)}},
		vaultSet("vault", "first", labels, spec), serviceOf("vault", "first", "10.0.0.1", labels),
		vaultSet("vault", "second", with(labels, "instance", "second"), spec))
	if err != nil {
		t.Fatal(err)
	}
	if note := found.Found()["other Vaults"]; !strings.HasPrefix(note, "vault/second: not tested") {
		t.Errorf("got the note %q, want one about vault/second", note)
	}
}

func TestAdviceForSeveralVaultsNamesAnOptionThatDistinguishesThem(t *testing.T) {
	vault := func(kind, namespace, name string) appsv1.StatefulSet {
		return appsv1.StatefulSet{Kind: kind, Namespace: namespace, Name: name}
	}
	for want, vaults := range map[string][]appsv1.StatefulSet{
		"--namespace":                          {vault("", "a", "x"), vault("", "b", "x")},
		"statefulSet: NAME in a --target file": {vault("", "a", "x"), vault("", "a", "y")},
		"deployment: NAME in a --target file":  {vault(deploymentKind, "a", "x"), vault(deploymentKind, "a", "y")},
		"--namespace and, if it shares its namespace, with statefulSet: NAME in a --target file": {
			vault("", "a", "x"), vault("", "a", "y"), vault("", "b", "x"),
		},
	} {
		_, err := chooseStatefulSet(vaults, "")
		if err == nil || !strings.HasSuffix(err.Error(), "): select one with "+want) {
			t.Errorf("got the error %v, want the advice %q", err, want)
		}
	}
}

func TestReportedAddressHasThePortOfTheService(t *testing.T) {
	labels := map[string]string{NameLabel: "vault"}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}}}
	for _, to := range []intstr.IntOrString{intstr.FromInt32(VaultPort), intstr.FromString("listener")} {
		service := serviceOf("vault", "vault", "10.0.0.1", labels)
		service.Spec.Ports = []corev1.ServicePort{{Port: 80, TargetPort: to}}
		found, err := searched(t, File{TLS: FileTLS{Plaintext: new(true)}}, vaultSet("vault", "vault", labels, spec), service)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := found.Found()["address"], "http://vault.vault.svc:80"; got != want {
			t.Errorf("with the targetPort %s, the address is %s, want %s", to.String(), got, want)
		}
	}
}

func TestReportedAddressDoesNotPairAPublicNameWithAnInternalPort(t *testing.T) {
	vault := &Target{Namespace: "vault", ActiveService: "vault", ServerName: "vault.example.com", Selector: labels.Everything()}
	found := vault.Found()
	if found["address"] != "https://vault.vault.svc:8200" || found["server name"] != vault.ServerName {
		t.Errorf("got the address %q and the server name %q, want the Service and the public name", found["address"], found["server name"])
	}
}
