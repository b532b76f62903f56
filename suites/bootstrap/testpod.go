package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

const (
	// testPodStartTimeout is how long a test pod's containers may take to start. Their images are already on the nodes.
	testPodStartTimeout = 90 * time.Second
	// testPodDeleteTimeout is how long a test pod may take to be deleted.
	testPodDeleteTimeout = 30 * time.Second
)

// testPod is a pod created from the target's pod template. It has the same images, arguments and certificates, but
// empty storage, no peers, and its own secrets in the key store. It lets a check observe a first start without
// affecting the real Vault. No client or peer connects to it.
type testPod struct {
	target *target.Target
	pod    *corev1.Pod
	// prefix is the name prefix of this test pod's secrets, and run is the ID of its run.
	prefix, run string
	store       *custody.Client
}

// startTestPod creates a test pod, with edit applied to its spec, and waits until its containers are running. The test
// pod is deleted when the check ends.
func startTestPod(ctx context.Context, r *conformance.Case, edit func(*corev1.PodSpec)) (*testPod, error) {
	if r.Target.SidecarContainer == "" {
		return nil, r.Skip("the pods of StatefulSet %s have no bootstrap container", r.Target.StatefulSet)
	}
	tw := &testPod{target: r.Target, prefix: testPodPrefix(r), run: r.ID}
	if err := tw.mayErase(ctx, r); err != nil {
		return nil, err
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	tw.pod = tw.manifest(template, testPodName(r.Check.ID, r.ID), r.ID)
	edit(&tw.pod.Spec)
	if err := tw.verifyUnselected(ctx); err != nil {
		return nil, r.Inconclusive("%w", err)
	}
	configs, err := tw.configs(ctx)
	if err != nil {
		return nil, r.Inconclusive("%w", err)
	}
	r.DeferCleanup(tw.remove)
	if err := tw.create(ctx, configs); err != nil {
		return nil, r.ObservationError(err)
	}
	if err := (probe.Pods{Helpers: tw.helpers(), Config: r.Target.Config}).Deliver(ctx, tw.pod, testPodStartTimeout); err != nil {
		return nil, r.ObservationError(err)
	}
	_, err = tw.helpers().WaitPod(ctx, tw.pod.Name, testPodStartTimeout, func(pod *corev1.Pod) (bool, error) { return kube.ContainersRunning(pod), nil })
	return tw, r.ObservationError(err)
}

// manifest builds the pod.
func (tw *testPod) manifest(template corev1.PodTemplateSpec, name, run string) *corev1.Pod {
	pod := testpod.New(tw.target, template, name, run, tw.makeStandalone)
	delete(pod.Labels, testpod.InstanceLabel)
	return pod
}

// makeStandalone configures a container for a single-server Vault.
func (tw *testPod) makeStandalone(c *corev1.Container) {
	switch c.Name {
	case tw.target.Container:
		// The test pod is empty, and the node may have no room for a second Vault of full size.
		testpod.CapRequests(c, corev1.ResourceList{
			corev1.ResourceCPU: resource.MustParse("250m"), corev1.ResourceMemory: resource.MustParse("128Mi"),
		})
		// A single server does not need an address that peers can resolve.
		testpod.SetEnv(c, corev1.EnvVar{Name: "VAULT_API_ADDR", Value: "https://127.0.0.1:8200"})
		testpod.SetEnv(c, corev1.EnvVar{Name: "VAULT_CLUSTER_ADDR", Value: "https://127.0.0.1:8201"})
	case tw.target.SidecarContainer:
		c.Args = without(c.Args, "peers", "fence", "custody-prefix", "snapshot-url")
		testpod.SetEnv(c, corev1.EnvVar{Name: "PEERS", Value: ""})
		// A restore would mistake the test pod's snapshot for the real Vault's latest.
		testpod.SetEnv(c, corev1.EnvVar{Name: "SNAPSHOT_URL", Value: ""})
		// The test pod must not change the labels of the real pods.
		testpod.SetEnv(c, corev1.EnvVar{Name: "FENCE", Value: "false"})
		testpod.SetEnv(c, corev1.EnvVar{Name: "CUSTODY_PREFIX", Value: tw.prefix})
	}
}

// without removes flags from args, including a value that is a separate argument.
func without(args []string, names ...string) []string {
	var kept []string
	for i := 0; i < len(args); i++ {
		flag, _, joined := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || !slices.Contains(names, flag) {
			kept = append(kept, args[i])
			continue
		}
		if !joined && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			i++
		}
	}
	return kept
}

// verifyUnselected returns an error if a Service or the StatefulSet would select the test pod.
func (tw *testPod) verifyUnselected(ctx context.Context) error {
	services, err := tw.target.Client.CoreV1().Services(tw.target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("listing the Services that could select the test pod: %w", err)
	}
	if err := testpod.Unselected(tw.target, tw.pod.Labels, services.Items); err != nil {
		return fmt.Errorf("%w: the selector does not include %s", err, testpod.InstanceLabel)
	}
	return nil
}

// create creates the pod and then its ConfigMaps, which the pod owns so that they are garbage collected with it.
// The kubelet waits for the ConfigMaps.
func (tw *testPod) create(ctx context.Context, configs []corev1.ConfigMap) error {
	core := tw.target.Client.CoreV1()
	made, err := tw.helpers().CreatePod(ctx, tw.pod)
	if err != nil {
		return err
	}
	for _, config := range configs {
		config.Labels = map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: tw.pod.Labels[target.RunLabel]}
		config.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: made.Name, UID: made.UID}}
		if _, err := core.ConfigMaps(tw.target.Namespace).Create(ctx, &config, metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("creating ConfigMap %s/%s for the test pod: %w", tw.target.Namespace, config.Name, err)
		}
	}
	return nil
}

func (tw *testPod) helpers() kube.Helpers {
	return kube.Helpers{Client: tw.target.Client, Namespace: tw.target.Namespace, Purpose: "test"}
}

// remove deletes the pod and waits until it is gone. It then deletes the test pod's secrets from the key store, and any
// that an aborted run left behind.
func (tw *testPod) remove(ctx context.Context) error {
	if err := tw.helpers().DeletePod(ctx, tw.pod.Name); err != nil {
		return err
	}
	if err := tw.helpers().WaitPodDeleted(ctx, tw.pod.Name, testPodDeleteTimeout); err != nil {
		return err
	}
	return tw.deleteSecrets(ctx)
}

// clusterSettings are the settings that make Vault join a cluster or set pod labels.
var clusterSettings = []string{"retry_join", "service_registration"}

// configs returns single-server copies of Vault's ConfigMaps, and changes the pod to mount them.
func (tw *testPod) configs(ctx context.Context) ([]corev1.ConfigMap, error) {
	files, err := tw.target.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	var made []corev1.ConfigMap
	for i := range tw.pod.Spec.Volumes {
		v := &tw.pod.Spec.Volumes[i]
		if v.ConfigMap == nil {
			continue
		}
		data := map[string]string{}
		for name, text := range files {
			key, mounted := strings.CutPrefix(name, v.ConfigMap.Name+"/")
			if !mounted || !slices.Contains([]string{"hcl", "json"}, key[strings.LastIndexByte(key, '.')+1:]) {
				continue
			}
			if data[key], err = standaloneConfig(text); err != nil {
				return nil, fmt.Errorf("creating the test pod's configuration from ConfigMap %s: %w", name, err)
			}
		}
		if len(data) == 0 {
			continue
		}
		config := corev1.ConfigMap{Name: tw.pod.Name + "-" + v.Name, Namespace: tw.target.Namespace, Data: data}
		v.ConfigMap.Name = config.Name
		made = append(made, config)
	}
	if len(made) == 0 {
		return nil, errors.New("cannot create the test pod: no mounted ConfigMap contains Vault's configuration")
	}
	return made, nil
}

// standaloneConfig removes clusterSettings from a Vault configuration.
func standaloneConfig(config string) (string, error) {
	return vaulthcl.Without(config, clusterSettings...)
}
