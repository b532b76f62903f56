package target

import (
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func shellContainer(script string) corev1.Container {
	return corev1.Container{Name: "script", Image: "hashicorp/vault:1.21.4", Command: []string{"sh", "-c", script}}
}

func cronJob(namespace, schedule string, suspended bool, c corev1.Container) *batchv1.CronJob {
	job := &batchv1.CronJob{Namespace: namespace, Name: "job", Spec: batchv1.CronJobSpec{Schedule: schedule, Suspend: &suspended}}
	job.Spec.JobTemplate.Spec.Template.Spec.Containers = []corev1.Container{c}
	return job
}

func deploymentOf(namespace, name string, replicas int32, c corev1.Container) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{Namespace: namespace, Name: name, Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{c}}},
	}}
}

func TestFindingTheUnsealer(t *testing.T) {
	const call = `vault operator unseal "$KEY"`
	sidecar := func(c corev1.Container) func(*corev1.PodSpec) {
		return func(spec *corev1.PodSpec) { spec.Containers = append(spec.Containers, c) }
	}
	hook := func(command ...string) func(*corev1.PodSpec) {
		return func(spec *corev1.PodSpec) {
			spec.Containers[0].Lifecycle = &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: command}}}
		}
	}
	for name, c := range map[string]struct {
		edit     func(*corev1.PodSpec)
		object   runtime.Object
		script   string // start.sh in Vault's ConfigMap
		explicit string
		want     string // empty: manual
		every    time.Duration
	}{
		"nothing":                    {},
		"a sidecar":                  {edit: sidecar(shellContainer("while true; do " + call + "; done")), want: "container script"},
		"a sidecar with curl":        {edit: sidecar(shellContainer(`echo "$BODY" | curl -d @- $ADDR/v1/sys/unseal`)), want: "container script"},
		"a known image":              {edit: sidecar(corev1.Container{Name: "helper", Image: "sethvargo/vault-init:0.2.0"}), want: "container helper"},
		"a postStart hook":           {edit: hook("sh", "-c", "sleep 5; "+call), want: "the postStart hook of container vault"},
		"a hook with a script":       {edit: hook("/vault/config/start.sh"), script: call, want: "the postStart hook of container vault"},
		"a script that is not run":   {edit: hook("true"), script: call},
		"a CronJob":                  {object: cronJob("secrets", "*/5 * * * *", false, shellContainer(call)), want: "CronJob secrets/job", every: 5 * time.Minute},
		"a suspended CronJob":        {object: cronJob("secrets", "* * * * *", true, shellContainer(call))},
		"a Deployment":               {object: deploymentOf("secrets", "opener", 1, shellContainer(call)), want: "Deployment secrets/opener"},
		"one that is scaled to 0":    {object: deploymentOf("secrets", "opener", 0, shellContainer(call))},
		"one in another namespace":   {object: deploymentOf("tools", "opener", 1, shellContainer("VAULT_ADDR=http://vault.secrets.svc:8200 "+call)), want: "Deployment tools/opener"},
		"that of another Vault":      {object: deploymentOf("tools", "opener", 1, shellContainer("VAULT_ADDR=http://vault.other.svc:8200 "+call))},
		"an operator":                {object: deploymentOf("tools", "op", 1, corev1.Container{Name: "manager", Image: "example.test/vault-autounseal-operator:1"}), want: "Deployment tools/op"},
		"instructions for a person":  {edit: sidecar(shellContainer("# " + call + "\necho run vault operator unseal\nsleep 1d"))},
		"a backup of the keys":       {object: cronJob("secrets", "@daily", false, corev1.Container{Name: "unseal-keys-backup", Command: []string{"cp", "/unseal-keys", "/backup"}})},
		"an init container":          {edit: func(spec *corev1.PodSpec) { spec.InitContainers = []corev1.Container{shellContainer(call)} }},
		"a name that only sleeps":    {edit: sidecar(corev1.Container{Name: "unseal-reminder", Command: []string{"sleep", "infinity"}})},
		"a name that notifies":       {edit: sidecar(corev1.Container{Name: "unseal-reminder", Args: []string{"sh", "-c", "vault status || curl -d 'run vault operator unseal' $HOOK"}})},
		"a name and its own program": {edit: sidecar(corev1.Container{Name: "unsealer", Command: []string{"/app"}}), want: "container unsealer"},
		"an unused function":         {edit: sidecar(shellContainer("unseal() { " + call + "; }; echo unseal; sleep 1d"))},
		"a function":                 {edit: sidecar(shellContainer("unseal() { " + call + "; }; main() { unseal; }; main")), want: "container script"},
		"a message in a loop":        {edit: sidecar(shellContainer("while sleep 9; do echo run vault operator unseal; done"))},
		"kubectl exec":               {edit: sidecar(shellContainer("kubectl exec v-0 -- sh -c '" + call + "'")), want: "container script"},
		"unsealer: none":             {explicit: "none"},
		"unsealer: Manual":           {explicit: "Manual", edit: sidecar(shellContainer(call))},
		"unsealer: by hand":          {explicit: "by hand."},
	} {
		t.Run(name, func(t *testing.T) {
			s := helmRaft()
			s.config = map[string]string{"start.sh": c.script}
			if c.edit != nil {
				s.edit = func(set *appsv1.StatefulSet) { c.edit(&set.Spec.Template.Spec) }
			}
			if c.object != nil {
				s.objects = append(s.objects, c.object)
			}
			vault := s.find(t, File{Unsealer: c.explicit})
			traits, err := vault.Traits(t.Context())
			want := UnsealInferred
			if c.want == "" {
				want = UnsealManual
			}
			testutil.Must(t, err)
			if got := traits.Unsealer; got != c.want {
				t.Errorf("Unsealer = %v, want %v", got, c.want)
			}
			if got := traits.Unsealing; got != want {
				t.Errorf("Unsealing = %v, want %v", got, want)
			}
			if got := traits.UnsealEvery; got != c.every {
				t.Errorf("UnsealEvery = %v, want %v", got, c.every)
			}
			// Faults and upgrades use Unsealer, which must not rely on an inferred unsealer.
			if who, err := vault.Unsealer(t.Context()); !errors.Is(err, ErrNoUnsealer) {
				t.Errorf("Unsealer is %q (%v) before RelyOn", who, err)
			}
		})
	}
}

func TestUnreadableWorkloadsDoNotImplyManualUnseal(t *testing.T) {
	vault := helmRaft().find(t, File{})
	vault.Client.(*fake.Clientset).PrependReactor("list", "cronjobs", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(batchv1.Resource("cronjobs"), "", errors.New("no permission"))
	})
	traits, err := vault.Traits(t.Context())
	if err != nil || traits.Unsealing != UnsealUnverified || !strings.Contains(traits.Unknown[TraitUnsealer], "cronjobs") {
		t.Errorf("mode %d, %q (%v)", traits.Unsealing, traits.Unknown[TraitUnsealer], err)
	}
}

func TestLongestInterval(t *testing.T) {
	for schedule, want := range map[string]time.Duration{"* * * * *": time.Minute, "*/10 8-17 * * *": 14*time.Hour + 10*time.Minute, "@hourly": time.Hour, "": 0, "0 0 30 2 *": 0} {
		if got := longestInterval(schedule); got != want {
			t.Errorf("%q: %s, want %s", schedule, got, want)
		}
	}
}
