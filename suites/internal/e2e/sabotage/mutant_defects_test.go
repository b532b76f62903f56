//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// freezeLabels removes Vault's permission to change its pods.
func (d *deployedMutant) freezeLabels(ctx context.Context) error {
	patch := []byte(`[{"op":"replace","path":"/rules/0/verbs","value":["get","watch","list"]}]`)
	roles := d.client.RbacV1().Roles(d.vault.Namespace())
	_, err := roles.Patch(ctx, "vault-discovery-role", types.JSONPatchType, patch, metav1.PatchOptions{})
	return err
}

// denyLabelsOfStandby limits Vault's permissions to the other pods, and restarts that standby.
func (d *deployedMutant) denyLabelsOfStandby(ctx context.Context) error {
	others := slices.DeleteFunc([]string{"vault-0", "vault-1", "vault-2"}, func(pod string) bool { return pod == d.standby() })
	patch := fmt.Appendf(nil, `[{"op":"add","path":"/rules/0/resourceNames","value":[%q,%q]}]`, others[0], others[1])
	roles := d.client.RbacV1().Roles(d.vault.Namespace())
	if _, err := roles.Patch(ctx, "vault-discovery-role", types.JSONPatchType, patch, metav1.PatchOptions{}); err != nil {
		return err
	}
	return d.restartStandby(ctx)
}

// pinService makes the active Service select the leader by its name instead of its label.
func (d *deployedMutant) pinService(ctx context.Context) error {
	patch := fmt.Appendf(nil, `{"spec":{"selector":{%q:null,%q:%q}}}`, target.ActiveLabel, appsv1.StatefulSetPodNameLabel, d.leader.Name)
	services := d.client.CoreV1().Services(d.vault.Namespace())
	_, err := services.Patch(ctx, "vault-active", types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// relabelFormerLeader labels the replacement of the leader as active.
func (d *deployedMutant) relabelFormerLeader(ctx context.Context) error {
	pod, err := d.replacement(ctx)
	if pod == nil || pod.Labels[target.ActiveLabel] != "false" {
		return err
	}
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"true"}}}`, target.ActiveLabel)
	_, err = d.client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// storeKeyAfterRestart writes an unseal key to a ConfigMap once the leader has been replaced.
func (d *deployedMutant) storeKeyAfterRestart(ctx context.Context) error {
	pod, err := d.replacement(ctx)
	if pod == nil {
		return err
	}
	_, err = d.client.CoreV1().ConfigMaps(pod.Namespace).Create(ctx, &corev1.ConfigMap{
		Name: "unsealer-state",
		Data: map[string]string{"pod": pod.Name, "unseal-key": d.vault.Keys[0]},
	}, metav1.CreateOptions{})
	return ctrl.IgnoreAlreadyExists(err)
}

// replacement returns the pod that replaced the leader, or nil if there is none yet.
func (d *deployedMutant) replacement(ctx context.Context) (*corev1.Pod, error) {
	pod, err := d.client.CoreV1().Pods(d.vault.Namespace()).Get(ctx, d.leader.Name, metav1.GetOptions{})
	if err != nil || pod.UID == d.leader.UID {
		return nil, ctrl.IgnoreNotFound(err)
	}
	return pod, nil
}

// unsealLate acts as an operator who unseals a pod after three times the promise's bound. The run would otherwise wait
// five minutes for it.
func (d *deployedMutant) unsealLate(ctx context.Context) error {
	pods, err := d.client.CoreV1().Pods(d.vault.Namespace()).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, pod := range pods.Items {
		for _, c := range pod.Status.ContainerStatuses {
			late := c.State.Running != nil && time.Since(c.State.Running.StartedAt.Time) > time.Minute
			if late && !c.Ready && pod.DeletionTimestamp == nil {
				err = errors.Join(err, d.vault.Unseal(ctx, pod.Name))
			}
		}
	}
	return err
}

// provideToken gives the sidecars the root token for their backups. Its case is swapped, because the token itself would
// be a finding at rest.
func (d *deployedMutant) provideToken(ctx context.Context) error {
	for i := range d.vault.Replicas {
		write := kube.Command{
			Namespace: d.vault.Namespace(), Pod: fmt.Sprintf("vault-%d", i), Container: d.vault.KeysContainer(),
			Args: []string{"/bin/sh", "-c", "head -n 1 | tr a-zA-Z A-Za-z >/vault/data/token"}, Stdin: strings.NewReader(d.vault.Token + "\n"),
		}
		if err := write.Run(ctx, d.config, d.client, io.Discard); err != nil {
			return err
		}
	}
	return nil
}

// widenServiceWhilePodIsDown removes the active label from the selector of the active Service until every pod is ready.
func (d *deployedMutant) widenServiceWhilePodIsDown(ctx context.Context) error {
	set, err := d.client.AppsV1().StatefulSets(d.vault.Namespace()).Get(ctx, "vault", metav1.GetOptions{})
	if err != nil {
		return err
	}
	if int(set.Status.ReadyReplicas) < d.vault.Replicas {
		return d.widenService(ctx)
	}
	return d.selectActiveLabel(ctx, `"true"`)
}

// widenService removes the active label from the selector of the active Service.
func (d *deployedMutant) widenService(ctx context.Context) error {
	return d.selectActiveLabel(ctx, "null")
}

func (d *deployedMutant) selectActiveLabel(ctx context.Context, jsonValue string) error {
	patch := fmt.Appendf(nil, `{"spec":{"selector":{%q:%s}}}`, target.ActiveLabel, jsonValue)
	services := d.client.CoreV1().Services(d.vault.Namespace())
	_, err := services.Patch(ctx, "vault-active", types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// standby returns the name of a pod that was a standby at rest.
func (d *deployedMutant) standby() string {
	if d.leader.Name == "vault-0" {
		return "vault-1"
	}
	return "vault-0"
}

// restartStandby makes the sidecar of a standby unseal it before the run.
func (d *deployedMutant) restartStandby(ctx context.Context) error {
	pods := d.client.CoreV1().Pods(d.vault.Namespace())
	if err := pods.Delete(ctx, d.standby(), metav1.DeleteOptions{}); err != nil {
		return err
	}
	found, err := target.Find(ctx, d.config, target.Options{Namespace: d.vault.Namespace()})
	if err != nil {
		return err
	}
	_, err = found.WaitHealthy(ctx)
	return err
}

// unsealerPod copies the keys to another namespace, and returns a pod that unseals Vault from there.
func (d *deployedMutant) unsealerPod(ctx context.Context, hooks string) (corev1.PodSpec, error) {
	namespace, core := d.vault.HelperNamespace(), d.client.CoreV1()
	_, err := core.Namespaces().Create(ctx, &corev1.Namespace{Name: namespace}, metav1.CreateOptions{})
	if ctrl.IgnoreAlreadyExists(err) != nil {
		return corev1.PodSpec{}, err
	}
	keys, err := core.Secrets(d.vault.Namespace()).Get(ctx, "vault-keys", metav1.GetOptions{})
	if err != nil {
		return corev1.PodSpec{}, err
	}
	copied := &corev1.Secret{Name: keys.Name, Data: keys.Data}
	if _, err := core.Secrets(namespace).Create(ctx, copied, metav1.CreateOptions{}); err != nil {
		return corev1.PodSpec{}, err
	}
	script := unsealerScript + hooks + `
		echo watching
		while sleep 2; do for i in 0 1 2; do
			VAULT_ADDR=http://vault-$i.vault-internal.` + d.vault.Namespace() + `.svc:8200
			if timeout 1 wget -qO- $VAULT_ADDR/v1/sys/seal-status 2>/dev/null | grep -q '"sealed":true'; then unseal; fi
		done; done`
	return corev1.PodSpec{
		NodeSelector: d.leader.Spec.NodeSelector, Tolerations: d.leader.Spec.Tolerations, TerminationGracePeriodSeconds: new(int64(1)),
		Containers: []corev1.Container{{
			Name: "unsealer", Image: d.image, Command: []string{"/bin/sh", "-c", script},
			VolumeMounts: []corev1.VolumeMount{{Name: "keys", MountPath: "/vault/userconfig/vault-keys"}},
		}},
		Volumes: []corev1.Volume{{Name: "keys", Secret: &corev1.SecretVolumeSource{SecretName: keys.Name}}},
	}, nil
}

// startBareUnsealer runs an unsealer without a controller on Vault's node.
func (d *deployedMutant) startBareUnsealer(ctx context.Context) error {
	spec, err := d.unsealerPod(ctx, "")
	if err != nil {
		return err
	}
	spec.NodeName = d.leader.Spec.NodeName
	pod := &corev1.Pod{Name: "unsealer", Spec: spec}
	// Kubernetes refuses the pod until it has created the ServiceAccount of the new namespace.
	return retry.OnError(wait.Backoff{Duration: time.Second, Steps: 30}, apierrors.IsForbidden, func() error {
		_, err := d.client.CoreV1().Pods(d.vault.HelperNamespace()).Create(ctx, pod, metav1.CreateOptions{})
		return err
	})
}

// deployUnsealer runs an unsealer in another namespace, which logs each key that it submits.
func (d *deployedMutant) deployUnsealer(ctx context.Context) error {
	pod, err := d.unsealerPod(ctx, `on_key() { echo "submitting unseal key $1"; }`)
	if err != nil {
		return err
	}
	app := map[string]string{"app": "unsealer"}
	_, err = d.client.AppsV1().Deployments(d.vault.HelperNamespace()).Create(ctx, &appsv1.Deployment{
		Name: "unsealer",
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: app},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: app}, Spec: pod},
		},
	}, metav1.CreateOptions{})
	return err
}

// removeSelector recreates the active Service without a selector, and with an EndpointSlice for a script.
func (d *deployedMutant) removeSelector(ctx context.Context) error {
	services := d.client.CoreV1().Services(d.vault.Namespace())
	if err := services.Delete(ctx, "vault-active", metav1.DeleteOptions{}); err != nil {
		return err
	}
	err := wait.PollUntilContextCancel(ctx, time.Second, false, func(ctx context.Context) (bool, error) {
		left, err := kube.EndpointSlices(ctx, d.client, d.vault.Namespace(), "vault-active")
		return len(left) == 0, err
	})
	if err != nil {
		return err
	}
	_, err = services.Create(ctx, &corev1.Service{
		Name: "vault-active",
		Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "http", Port: 8200}}},
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	_, err = d.client.DiscoveryV1().EndpointSlices(d.vault.Namespace()).Create(ctx, &discoveryv1.EndpointSlice{
		Name: "scripted", Labels: map[string]string{discoveryv1.LabelServiceName: "vault-active"},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8200))}},
	}, metav1.CreateOptions{})
	return err
}

// publishAddress writes the address of a ready pod with this value of the active label to that slice, without a targetRef.
func publishAddress(label string) func(*deployedMutant, context.Context) error {
	return func(d *deployedMutant, ctx context.Context) error {
		labeled := metav1.ListOptions{LabelSelector: target.ActiveLabel + "=" + label}
		pods, err := d.client.CoreV1().Pods(d.vault.Namespace()).List(ctx, labeled)
		if err != nil {
			return err
		}
		for _, pod := range pods.Items {
			if target.PodReady(&pod) {
				patch := fmt.Appendf(nil, `{"endpoints":[{"addresses":[%q]}]}`, pod.Status.PodIP)
				all := d.client.DiscoveryV1().EndpointSlices(pod.Namespace)
				_, err = all.Patch(ctx, "scripted", types.MergePatchType, patch, metav1.PatchOptions{})
				break
			}
		}
		return err
	}
}
