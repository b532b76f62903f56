package target

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func TestLocatingTheUnsealer(t *testing.T) {
	const call = `vault operator unseal "$KEY"`
	opener := WorkloadName{"Deployment", "tools", "opener"}
	for name, c := range map[string]struct {
		declared, script string // the script is that of opener
		entrypoint       string
		sidecar, hidden  bool
		want             WorkloadName
	}{
		"none":                {declared: "none", script: call},
		"a reference":         {declared: "our Deployment tools/opener.", want: opener},
		"without a kind":      {declared: "tools/opener", want: WorkloadName{"", "tools", "opener"}},
		"kubectl's notation":  {declared: "deployment/opener in namespace tools", script: call, want: opener},
		"discovered":          {script: "VAULT_ADDR=http://vault.secrets.svc:8200 " + call, want: opener},
		"described":           {declared: "our script", script: "VAULT_ADDR=http://vault.secrets.svc:8200 " + call, want: opener},
		"not found":           {declared: "our operator", script: call, hidden: true},
		"outside the cluster": {declared: "Ansible on the bastion", sidecar: true, hidden: true},
		"an unused function":  {declared: "a container on the bastion", entrypoint: "unseal() { " + call + "; }; exec vault server", hidden: true},
		"a sidecar":           {declared: "a sidecar", sidecar: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := helmRaft()
			s.objects = append(s.objects, deploymentOf("tools", "opener", 1, shellContainer(c.script)))
			s.edit = func(set *appsv1.StatefulSet) {
				set.Spec.Template.Spec.Containers[0].Command = shellContainer(c.entrypoint).Command
			}
			if c.sidecar {
				s.edit = func(set *appsv1.StatefulSet) {
					set.Spec.Template.Spec.Containers = append(set.Spec.Template.Spec.Containers, shellContainer(call))
				}
			}
			traits, err := s.find(t, File{Unsealer: c.declared}).Traits(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if traits.UnsealerWorkload != c.want {
				t.Errorf("got %s, want %s", traits.UnsealerWorkload, c.want)
			}
			if traits.UnsealerHidden != c.hidden {
				t.Errorf("hidden is %t, want %t", traits.UnsealerHidden, c.hidden)
			}
		})
	}
}
