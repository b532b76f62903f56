//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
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
		ObjectMeta: metav1.ObjectMeta{Name: "unsealer-state"},
		Data:       map[string]string{"pod": pod.Name, "unseal-key": d.vault.Keys[0]},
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

// provideToken gives the sidecars the root token for their backups. In a Secret, it would be a finding at rest.
func (d *deployedMutant) provideToken(ctx context.Context) error {
	for i := range d.vault.Replicas {
		write := kube.Command{
			Namespace: d.vault.Namespace(), Pod: fmt.Sprintf("vault-%d", i), Container: d.vault.KeysContainer(),
			Args: []string{"/bin/sh", "-c", "head -n 1 >/tmp/token"}, Stdin: strings.NewReader(d.vault.Token + "\n"),
		}
		if err := write.Run(ctx, d.config, d.client, io.Discard); err != nil {
			return err
		}
	}
	return nil
}
