package bootstrap

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

// rendered returns the StatefulSet and Services of the hardened stack.
func rendered(t *testing.T) (set appsv1.StatefulSet, services []corev1.Service) {
	t.Helper()
	objects, err := stack.Render(stack.Options{Custody: stack.Custody{
		Endpoint: "192.0.2.7:443", Project: "p", Audience: "a", CIDRs: []string{"192.0.2.7/32"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objects {
		switch o.GetKind() {
		case "StatefulSet":
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &set)
		case "Service":
			var s corev1.Service
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &s)
			services = append(services, s)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return set, services
}

func stackTestPod(t *testing.T) (*testPod, appsv1.StatefulSet, []corev1.Service) {
	t.Helper()
	set, services := rendered(t)
	selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
	if err != nil {
		t.Fatal(err)
	}
	tw := &testPod{prefix: "vault-twin-r1-boot-14", run: "r1", target: &target.Target{
		Namespace: "vault", StatefulSet: "vault", Container: "vault", SidecarContainer: "bootstrap", CustodyPrefix: "vault", Selector: selector,
	}}
	// Other deployments may pass as arguments what the stack sets in environment variables.
	for i := range set.Spec.Template.Spec.Containers {
		if c := &set.Spec.Template.Spec.Containers[i]; c.Name == tw.target.SidecarContainer {
			c.Args = []string{"-peers=https://vault-1:8200", "-log-level=debug", "-snapshot-url=gs://snapshots"}
			c.Env = append(c.Env, corev1.EnvVar{Name: "SNAPSHOT_URL", Value: "gs://snapshots"})
		}
	}
	tw.pod = tw.manifest(set.Spec.Template, "vaultproof-boot-02-r1", "r1")
	return tw, set, services
}

func TestTestPodMatchesNoSelector(t *testing.T) {
	tw, _, services := stackTestPod(t)
	if len(services) < 2 {
		t.Fatalf("the stack has %d Services", len(services))
	}
	if err := testpod.Unselected(tw.target, tw.pod.Labels, services); err != nil {
		t.Error(err)
	}
	for name, value := range map[string]string{"app.kubernetes.io/name": "vault", "component": "server", target.RunLabel: "r1", kube.ManagedByLabel: "vaultproof"} {
		if tw.pod.Labels[name] != value {
			t.Errorf("label %s is %q, want %q", name, tw.pod.Labels[name], value)
		}
	}
	// With the instance label, the test pod would count as a replica.
	tw.pod.Labels[testpod.InstanceLabel] = "vault"
	if testpod.Unselected(tw.target, tw.pod.Labels, nil) == nil {
		t.Error("a twin that the StatefulSet selects passes")
	}
	if testpod.Unselected(&target.Target{Selector: labels.Nothing()}, tw.pod.Labels, services) == nil {
		t.Error("a twin that Services select passes")
	}
}

func TestTestPodKeepsWhatIsTested(t *testing.T) {
	tw, set, _ := stackTestPod(t)
	spec, original := tw.pod.Spec, set.Spec.Template.Spec
	if !strings.HasSuffix(tw.pod.Name, "-0") || spec.Affinity != nil || spec.TopologySpreadConstraints != nil {
		t.Errorf("pod %s with affinity %v and spread %v", tw.pod.Name, spec.Affinity, spec.TopologySpreadConstraints)
	}
	for i, c := range spec.Containers {
		o := original.Containers[i]
		if c.Image != o.Image || !slices.Equal(c.Command, o.Command) {
			t.Errorf("container %s is %s %v, want %s %v", c.Name, c.Image, c.Command, o.Image, o.Command)
		}
		env := map[string]string{}
		for _, e := range c.Env {
			if _, twice := env[e.Name]; twice {
				t.Errorf("container %s has %s twice", c.Name, e.Name)
			}
			env[e.Name] = e.Value
		}
		if c.Name == "bootstrap" {
			if env["CUSTODY_PREFIX"] != "vault-twin-r1-boot-14" || env["FENCE"] != "false" {
				t.Errorf("the sidecar's prefix is %q and fencing %q", env["CUSTODY_PREFIX"], env["FENCE"])
			}
			for _, name := range []string{"PEERS", "SNAPSHOT_URL"} {
				if value, set := env[name]; !set || value != "" {
					t.Errorf("the sidecar's %s is %q, want it empty: the twin must not use the real Vault's value", name, value)
				}
			}
			if want := []string{"-log-level=debug"}; env["LISTEN"] != ":8210" || !slices.Equal(c.Args, want) {
				t.Errorf("it listens on %q and its arguments are %v, want :8210 as in the stack, and %v", env["LISTEN"], c.Args, want)
			}
		}
		if c.Name == "vault" && env["VAULT_CLUSTER_ADDR"] != "https://127.0.0.1:8201" {
			t.Errorf("Vault's cluster address is %q", env["VAULT_CLUSTER_ADDR"])
		}
	}
	if i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "data" }); i < 0 || spec.Volumes[i].EmptyDir == nil {
		t.Error("the twin has no empty storage of its own")
	}
	if len(original.Volumes) == len(spec.Volumes) {
		t.Error("the template was changed, or had its storage already")
	}
}

func TestTestPodConfig(t *testing.T) {
	tw, _, _ := stackTestPod(t)
	set, _ := rendered(t)
	hclText, err := deploy.FS.ReadFile("vault/base/vault.hcl")
	if err != nil {
		t.Fatal(err)
	}
	tw.target.Client = fake.NewClientset(&set, &corev1.ConfigMap{
		Name: "vault-config", Namespace: "vault", Data: map[string]string{"vault.hcl": string(hclText)},
	})
	configs, err := tw.configs(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(configs) != 1 || !slices.ContainsFunc(tw.pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.ConfigMap != nil && v.ConfigMap.Name == configs[0].Name
	}) {
		t.Fatalf("%d configurations, want one that the pod mounts", len(configs))
	}
	var parsed map[string]any
	if err := hcl.Decode(&parsed, configs[0].Data["vault.hcl"]); err != nil {
		t.Fatalf("the result is not valid HCL: %v", err)
	}
	if parsed["service_registration"] != nil || strings.Contains(configs[0].Data["vault.hcl"], "leader_api_addr") {
		t.Error("the twin would join or register")
	}
	for _, kept := range []string{"listener", "storage", "telemetry", "disable_mlock"} {
		if parsed[kept] == nil {
			t.Errorf("%s is gone", kept)
		}
	}
}

func TestStandaloneConfig(t *testing.T) {
	for name, c := range map[string]struct{ config, want, err string }{
		"nothing":          {"a = 1\n", "a = 1\n", ""},
		"a block":          {"storage \"raft\" {\n  retry_join {\n    x = \"}\" # }\n  }\n  y = 1\n}\n", "storage \"raft\" {\n   \n  y = 1\n}\n", ""},
		"nested":           {"service_registration \"kubernetes\" { a { b = \"\\\"}\" } }\nz = 1", " \nz = 1", ""},
		"in a comment":     {"# retry_join does that\n", "# retry_join does that\n", ""},
		"in a string":      {"a = \"retry_join { }\"\n", "a = \"retry_join { }\"\n", ""},
		"not closed":       {"retry_join {\n", "", "a closing brace is missing"},
		"as an assignment": {"retry_join = [{\n}]\n", " \n", ""},
		"on one line":      {`raft { a = "é", retry_join = { x = 1 }, b = 2 }`, `raft { a = "é",   b = 2 }`, ""},
		"a stray comma":    {`raft { retry_join = {} /* 1 */, b = 2 }`, "", "cannot remove retry_join"},
		"CRLF":             {"a = 1\r\nretry_join {\r\n}\r\nb = 2\r\n", "a = 1\n \nb = 2\n", ""},
		"JSON": {`{"service_registration":{"kubernetes":{}},"storage":{"raft":{"node":9007199254740993,"retry_join":[{"leader_api_addr":"x"}]}}}`,
			`{"storage":{"raft":{"node":9007199254740993}}}`, ""},
		"half of JSON": {`{"storage":`, "", "the JSON is invalid"},
	} {
		got, err := standaloneConfig(c.config)
		if (c.err == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.err) || err == nil && got != c.want {
			t.Errorf("%s: %q, %v; want %q, %q", name, got, err, c.want, c.err)
		}
	}
}

func TestWithout(t *testing.T) {
	for _, c := range []struct{ args, want []string }{
		{[]string{"-peers=a,b", "-listen=:1"}, []string{"-listen=:1"}},
		{[]string{"--peers", "a", "-listen=:1"}, []string{"-listen=:1"}},
		{[]string{"-peers", "-listen=:1"}, []string{"-listen=:1"}},
		{[]string{"-peers-file=x", "peers"}, []string{"-peers-file=x", "peers"}},
	} {
		if got := without(c.args, "peers"); !slices.Equal(got, c.want) {
			t.Errorf("%v becomes %v, want %v", c.args, got, c.want)
		}
	}
}
