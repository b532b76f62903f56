package nextstart

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const raftConfig = `disable_mlock = true
listener "tcp" {
  address = "[::]:8200"
  cluster_address = "[::]:8201"
  tls_cert_file = "/vault/tls/tls.crt"
  tls_key_file = "/vault/tls/tls.key"
}
storage "raft" {
  path = "/vault/data"
  retry_join {
    leader_api_addr = "https://vault-0.vault-internal:8200"
    leader_ca_cert_file = "/vault/tls/ca.crt"
  }
  retry_join {
    leader_api_addr = "https://vault-1.vault-internal:8200"
    leader_ca_cert_file = "/vault/tls/ca.crt"
  }
}
service_registration "kubernetes" {}
` + transitSeal

var podNames = []string{"*.vault-internal", "vault.example.com"}

// deployment is a StatefulSet of three pods, of which vault-0 is active, with the objects around it.
type deployment struct {
	*scenario
	t       *testing.T
	ca      *issuer.CA
	live    *Running
	cluster Cluster

	services []corev1.Service
	classes  []storagev1.StorageClass
	claims   map[string]*corev1.PersistentVolumeClaim
}

func newDeployment(t *testing.T) *deployment {
	t.Helper()
	d := &deployment{scenario: newScenario(t, chartPod, raftConfig), t: t, claims: map[string]*corev1.PersistentVolumeClaim{}}
	var err error
	d.ca, err = issuer.NewCA("root", 1000*time.Hour)
	must(t, err)
	d.issue(d.ca, 10*time.Hour, podNames...)
	d.Contents[tlsObject].Data["ca.crt"] = d.ca.PEM()
	selector := map[string]string{"app": "vault"}
	d.workload = workload{kind: statefulSet, replicas: 3, service: "vault-internal", revision: "1", claims: make([]corev1.PersistentVolumeClaim, 1)}
	d.workload.Name, d.workload.template.Labels, d.workload.claims[0].Name = "vault", selector, "data"
	d.Spec.ServiceAccountName = "vault"
	name := &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}
	d.Spec.Containers[0].Env = append(d.Spec.Containers[0].Env, corev1.EnvVar{Name: "POD", ValueFrom: name})
	d.setEnv("VAULT_K8S_POD_NAME", "$(POD)")
	d.setEnv("VAULT_K8S_NAMESPACE", d.Namespace)
	d.setEnv(nodeIDVariable, "$(POD)")
	d.setEnv(clusterAddrVariable, "https://$(POD).vault-internal:8201")
	d.services = []corev1.Service{
		{Name: "vault-internal", Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: selector}},
		{Name: "vault-active", Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app": "vault", "vault-active": "true"}, Ports: []corev1.ServicePort{{Port: 8200}},
		}},
	}
	d.classes = []storagev1.StorageClass{{Name: "standard", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}}}
	d.cluster = Cluster{
		services: func(namespace string) ([]corev1.Service, error) {
			return map[string][]corev1.Service{d.Namespace: d.services}[namespace], nil
		},
		serviceAccount: func(string) error { return nil },
		claim: func(name string) (*corev1.PersistentVolumeClaim, error) {
			if d.claims[name] == nil {
				return nil, errNotFound
			}
			return d.claims[name], nil
		},
		storageClasses: func() ([]storagev1.StorageClass, error) { return d.classes, nil },
		quotas:         func() ([]corev1.ResourceQuota, error) { return nil, nil },
		dryRun:         func(corev1.Pod) error { return nil },
	}
	d.start()
	return d
}

// start replaces the pods with those of the current template, and makes them load the current files.
func (d *deployment) start() {
	d.files["/tmp/copy.hcl"] = string(d.Contents[configObject].Data["vault.hcl"])
	d.live = &Running{clientCA: d.ca.PEM(), serverName: "vault-0.vault-internal", traits: target.Traits{
		Product: target.ProductVault, Storage: raft, Port: 8200, ActiveRoute: true, ActiveLabel: target.ActiveLabel,
	}}
	for i, pod := range d.pods() {
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", State: corev1.ContainerState{
			Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(d.now.Add(-time.Hour))},
		}}}
		one := running{
			pod: pod, vault: kube.Container(pod.Spec, "vault"), active: i == 0, shell: d.current.shell,
			status: api.SealStatusResponse{StorageType: raft, Type: "transit", RecoverySeal: true, Version: "1.21.4"},
			chain:  parseChain(d.Contents[tlsObject].Data["tls.crt"]), environment: map[string]string{},
		}
		for _, v := range d.Variables(d.Vault()) {
			if v.Source.Name != "" {
				one.environment[v.Name] = v.Value
			}
		}
		one.readConfig(d.t.Context())
		d.live.pods = append(d.live.pods, one)
		d.live.traits.Servers = append(d.live.traits.Servers, target.RaftServer{ID: pod.Name, Address: pod.Name + ".vault-internal:8201", Voter: true})
		d.claims["data-"+pod.Name] = &corev1.PersistentVolumeClaim{
			Annotations: map[string]string{"volume.kubernetes.io/storage-provisioner": "test"}}
	}
}

// manifestsOnly leaves a Vault that does not run.
func (d *deployment) manifestsOnly() { d.live, d.claims, d.classes = &Running{}, nil, nil }

func (d *deployment) touch(o podspec.Object, ago time.Duration) {
	content := d.Contents[o]
	content.Changed = d.now.Add(-ago)
	d.Contents[o] = content
}

// replace edits every occurrence in the configuration.
func (d *deployment) replace(old, replacement string) {
	data := d.Contents[configObject].Data
	if !strings.Contains(string(data["vault.hcl"]), old) {
		d.t.Fatalf("the configuration has no %q", old)
	}
	data["vault.hcl"] = []byte(strings.ReplaceAll(string(data["vault.hcl"]), old, replacement))
	d.touch(configObject, 0)
}

// changeEnv changes the template. An empty value removes the variable.
func (d *deployment) changeEnv(name, value string) {
	d.workload.revision += "+"
	d.Spec.Containers[0].Env = slices.DeleteFunc(d.Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Name == name })
	if value != "" {
		d.setEnv(name, value)
	}
}

// envFromSecret adds a variable from the Secret of the seal.
func (d *deployment) envFromSecret(name, value string) {
	d.Contents[sealObject].Data[name] = []byte(value)
	d.Spec.Containers[0].Env = append(d.Spec.Containers[0].Env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{
		SecretKeyRef: &corev1.SecretKeySelector{Name: sealObject.Name, Key: name},
	}})
}

// issue puts a new certificate into the Secret.
func (d *deployment) issue(ca *issuer.CA, validFor time.Duration, names ...string) {
	pair, err := ca.Server("vault", names, validFor)
	must(d.t, err)
	d.Contents[tlsObject].Data["tls.crt"], d.Contents[tlsObject].Data["tls.key"] = pair.Cert, pair.Key
	d.touch(tlsObject, 0)
}

func (d *deployment) otherCA() *issuer.CA {
	ca, err := issuer.NewCA("other", 1000*time.Hour)
	must(d.t, err)
	return ca
}

// localShell runs a script on this machine instead of in a pod.
func localShell(ctx context.Context, script string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "sh", append([]string{"-c", script, "sh"}, args...)...).Output()
	return string(out), err
}

// cases maps a name to an edit and to parts of the expected defects, warnings and gaps, in that order.
type cases map[string]struct {
	edit func(*deployment)
	want []string
}

func (all cases) run(t *testing.T, check func(*deployment) Report) {
	t.Helper()
	for name, c := range all {
		t.Run(name, func(t *testing.T) {
			d := newDeployment(t)
			c.edit(d)
			expectReport(t, check(d), c.want...)
		})
	}
}

// expectReport requires the same kind for each entry: a wanted text starts with "fail", "warn" or "gap" and a space.
func expectReport(t *testing.T, r Report, want ...string) {
	t.Helper()
	var got []string
	for _, d := range r.Defects {
		got = append(got, fmt.Sprintf("fail %s: %s (%s)", d.Where, d.What, d.Topic))
	}
	for _, warning := range r.Warnings {
		got = append(got, "warn "+warning)
	}
	for _, g := range r.Gaps {
		got = append(got, "gap "+g.What+": "+g.Why)
	}
	all := strings.Join(got, "\n")
	if len(got) != len(want) || strings.Contains(all, "s3cr3t") || strings.Contains(all, "BEGIN") {
		t.Fatalf("got:\n%s\nwant %q and no credentials", all, want)
	}
	for i := range want {
		if kind, part, _ := strings.Cut(want[i], " "); !strings.HasPrefix(got[i], kind) || !strings.Contains(got[i], part) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}
