package reference

import (
	"context"
	"fmt"
	"net"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
)

// workload identifies a Deployment with one pod and one container.
type workload struct{ namespace, selector string }

var (
	kmsServer         = workload{CloudNamespace, "app=kms"}
	postgres          = workload{CloudNamespace, "app=postgres"}
	ingressController = workload{IngressNamespace, "app.kubernetes.io/name=traefik"}
	agentClient       = workload{ClientNamespace, "app=shop"}
	scriptClient      = workload{ClientNamespace, "app=reports"}
)

func (v *Vault) pod(ctx context.Context, w workload) (*corev1.Pod, error) {
	running := metav1.ListOptions{LabelSelector: w.selector, FieldSelector: "status.phase=Running"}
	pods, err := v.client.CoreV1().Pods(w.namespace).List(ctx, running)
	if err != nil {
		return nil, err
	}
	if len(pods.Items) == 0 {
		return nil, fmt.Errorf("no pod with the label %s is running in namespace %s", w.selector, w.namespace)
	}
	return &pods.Items[0], nil
}

func (v *Vault) exec(ctx context.Context, w workload, args ...string) (string, error) {
	pod, err := v.pod(ctx, w)
	if err != nil {
		return "", err
	}
	command := kube.Command{Namespace: w.namespace, Pod: pod.Name, Container: pod.Spec.Containers[0].Name, Args: args}
	return command.Output(ctx, v.config, v.client)
}

func (v *Vault) dial(ctx context.Context, w workload, port int) (net.Conn, error) {
	pod, err := v.pod(ctx, w)
	if err != nil {
		return nil, err
	}
	return portforward.Dial(ctx, v.config, v.client, w.namespace, pod.Name, port)
}

func (v *Vault) dialIngress(ctx context.Context) (net.Conn, error) {
	return v.dial(ctx, ingressController, 8443)
}
