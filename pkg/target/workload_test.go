package target

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestFindsAVaultInADeployment(t *testing.T) {
	server := deploymentOf("secrets", "keeper", 1, corev1.Container{Name: "vault", Command: []string{"sh", "-c", "exec vault server -config=/config"}})
	agent := deploymentOf("shop", "web", 2, corev1.Container{Name: "vault", Args: []string{"agent", "-config=/config"}})
	found, err := searched(t, File{}, server, agent)
	testutil.Must(t, err)
	if got := found.Workload(); got != "Deployment keeper" {
		t.Errorf("Workload() = %q, want Deployment keeper", got)
	}
	if got := found.StatefulSet; got != "" {
		t.Errorf("StatefulSet = %q, want none", got)
	}
	if got := found.Namespace; got != "secrets" {
		t.Errorf("Namespace = %q, want secrets", got)
	}
	if file, err := found.File(); err != nil || file.Deployment != "keeper" || file.StatefulSet != "" {
		t.Errorf("its target file is %+v (%v)", file, err)
	}
	set := vaultSet("other", "vault", map[string]string{NameLabel: NameValue}, corev1.PodSpec{})
	if found, err := searched(t, File{}, server, set); err != nil || found.Workload() != "StatefulSet vault" {
		t.Errorf("next to a StatefulSet: %s (%v), want the StatefulSet, as before Deployments were found", found.Workload(), err)
	}
	if found, err := searched(t, File{Deployment: "keeper"}, server, set); err != nil || found.Deployment != "keeper" {
		t.Errorf("named in the target file: %s (%v)", found.Workload(), err)
	}
	if _, err := searched(t, File{Deployment: "keepr"}, server, set); err == nil || !strings.Contains(err.Error(), "Deployment keepr") {
		t.Errorf("with a typo: %v", err)
	}
}

func TestKeyServiceHost(t *testing.T) {
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Env: []corev1.EnvVar{{Name: "VAULT_ADDR", Value: "http://env.kms:8200"}}}}}
	for config, want := range map[string][2]string{
		`seal "transit" { address = "http://transit.kms.svc:8200" }`: {"transit", "transit.kms.svc"},
		``: {"transit", "env.kms"},
		`seal "awskms" { endpoint = "http://kms.kms:8080" }`: {"awskms", "kms.kms"},
		`seal "gcpckms" { project = "p" }`:                   {"gcpckms", ""},
	} {
		var s settings
		if err := s.read("vault.hcl", config); err != nil {
			t.Fatal(err)
		}
		if got := keyServiceHost(want[0], s, spec, "vault"); got != want[1] {
			t.Errorf("%q: %q, want %q", config, got, want[1])
		}
	}
}
