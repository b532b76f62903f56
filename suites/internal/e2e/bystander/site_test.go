//go:build e2e

package bystander

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

const (
	vaultNamespace = "bystander"
	shopNamespace  = "bystander-shop"
	stackNamespace = "bystander-stack"

	// ownerLabel marks what the test created, so that the next one can delete it if this one is killed.
	ownerLabel, owner = "vaultproof.test/owner", "bystander"

	// waitTimeout limits each wait for a condition. Only a failing test waits that long.
	waitTimeout  = 3 * time.Minute
	pollInterval = 500 * time.Millisecond
)

//go:embed testdata/neighbors.yaml
var neighbors string

// site is the third party's Vault, database, cluster and key store.
type site struct {
	config   *rest.Config
	client   kubernetes.Interface
	vault    *shape.Vault
	target   *target.Target
	keyStore *keyStore
	// image is the image that Vault runs, and nextImage that of the next release line.
	image, nextImage string
	// Both target files have the root token. The first leaves unsealing to the operator, and the second is for --unseal.
	targetFile, targetFileWithKeys string
	// artifacts is the directory for the runs of the current scenario.
	artifacts string
}

// setUp creates the site for the duration of the test.
func setUp(t *testing.T) *site {
	began := time.Now()
	rest.SetDefaultWarningHandler(rest.NoWarnings{}) // each recording lists deprecated resources
	s := &site{config: harness.Config(t), client: harness.Client(t), image: kindenv.LoadVault(t, images.PortableVault)}
	harness.Must(t, kindenv.Environment(t).LoadPostgreSQL(t.Context()))
	s.nextImage = s.stackImage(t)
	t.Logf("loading the images took %s", time.Since(began).Round(time.Second))

	s.renderVault(t)
	harness.Must(t, s.remove(t.Context()))
	harness.Cleanup(t, s.remove)
	harness.Must(t, s.vault.Deploy(t.Context()))
	s.disown(t)
	databasePassword := rand.Text()
	s.createNeighbors(t, databasePassword)
	s.writeTargetFiles(t)
	var err error
	s.target, err = target.Find(t.Context(), s.config, target.Options{File: s.targetFile})
	harness.Must(t, err)
	s.keyStore = s.fillKeyStore(t)
	s.fillVault(t, databasePassword)
	t.Logf("the setup took %s", time.Since(began).Round(time.Second))
	return s
}

// stackImage returns the image of the hardened stack's Vault, which the nodes already have.
func (s *site) stackImage(t *testing.T) string {
	set, err := s.client.AppsV1().StatefulSets(stack.DefaultNamespace).Get(t.Context(), "vault", metav1.GetOptions{})
	harness.Must(t, err)
	image := set.Spec.Template.Spec.Containers[0].Image
	if !strings.Contains(image, "hashicorp/vault:2.") {
		t.Fatalf("the stack runs %s, but the test needs the image of Vault 2: run `make up` without VAULT_VERSION", image)
	}
	return image
}

// renderVault renders three pods that an operator unseals, with the update strategy OnDelete. They restart and elect
// a leader faster than with the chart's defaults.
func (s *site) renderVault(t *testing.T) {
	var err error
	s.vault, err = shape.New(s.config, shape.Shape{
		Name: owner, InNamespace: vaultNamespace, Image: s.image, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Manual,
		TLS: true, NodeIDs: true, ReadyOnly: true, Exec: true,
	})
	harness.Must(t, err)
	const dataPath = `path = "/vault/data"`
	harness.Must(t, s.vault.EditConfig(dataPath, dataPath+"\n  performance_multiplier = 3"))
	harness.Must(t, s.vault.EditPod(func(pod *corev1.PodSpec) {
		health := &corev1.HTTPGetAction{
			Scheme: corev1.URISchemeHTTPS, Port: intstr.FromInt(8200), Path: "/v1/sys/health?standbyok=true",
		}
		pod.Containers[0].Lifecycle = nil
		// Without a request, Vault gets no CPU time on a busy machine.
		pod.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m")}
		pod.Containers[0].ReadinessProbe = &corev1.Probe{
			HTTPGet: health, PeriodSeconds: 1, TimeoutSeconds: 5,
		}
	}))
}

// disown replaces the label with which package shape marks its namespaces as vaultproof's.
func (s *site) disown(t *testing.T) {
	patch := fmt.Appendf(nil, `{"metadata": {"labels": {%q: null, %q: %q}}}`, kube.ManagedByLabel, ownerLabel, owner)
	for _, name := range []string{vaultNamespace, s.vault.HelperNamespace()} {
		_, err := s.client.CoreV1().Namespaces().Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
		harness.Must(t, err)
	}
}

func (s *site) createNeighbors(t *testing.T, databasePassword string) {
	values := strings.NewReplacer("${POSTGRES_IMAGE}", images.PostgresRef, "${POSTGRES_PASSWORD}", databasePassword)
	objects, err := kube.Decode([]byte(values.Replace(neighbors)))
	harness.Must(t, err)
	for _, object := range objects.ClusterScoped() {
		object.SetLabels(labels.Merge(object.GetLabels(), labels.Set{ownerLabel: owner}))
	}
	client, err := ctrl.New(s.config, ctrl.Options{})
	harness.Must(t, err)
	for _, object := range objects {
		// The API server refuses a pod until the default service account of its namespace exists.
		await(t, "creating "+kube.String(object), func(ctx context.Context) error { return client.Create(ctx, object) })
	}
}

func (s *site) writeTargetFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		harness.Must(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	write("token", s.vault.Token)
	write("unseal-keys", strings.Join(s.vault.Keys, "\n"))
	const shared = "namespace: " + vaultNamespace + "\ntls: {caSecret: vault-tls}\ntokenFile: token\n"
	s.targetFile = write("vault.yaml", shared+"unsealer: its operator\n")
	s.targetFileWithKeys = write("vault-with-keys.yaml", shared+"sharesFile: unseal-keys\n")
}

// remove deletes the site from the cluster, and waits until it is gone.
func (s *site) remove(ctx context.Context) error {
	own := metav1.ListOptions{LabelSelector: ownerLabel + "=" + owner}
	err := poll(ctx, func(ctx context.Context) error {
		namespaces, err := s.client.CoreV1().Namespaces().List(ctx, own)
		if err != nil {
			return err
		}
		var left []error
		for _, namespace := range namespaces.Items {
			left = append(left, fmt.Errorf("namespace %s still exists", namespace.Name),
				s.client.CoreV1().Namespaces().Delete(ctx, namespace.Name, metav1.DeleteOptions{}),
				// The namespace controller would wait for the full grace period of each pod.
				s.client.CoreV1().Pods(namespace.Name).DeleteCollection(ctx, *metav1.NewDeleteOptions(1), metav1.ListOptions{}))
		}
		return errors.Join(append(left, s.removeFinalizers(ctx))...)
	})
	return errors.Join(err,
		s.client.RbacV1().ClusterRoleBindings().DeleteCollection(ctx, metav1.DeleteOptions{}, own), s.vault.Remove(ctx))
}

// begin prepares a scenario. It unseals the pods that a failed one may have left sealed.
func (s *site) begin(t *testing.T) {
	s.artifacts = harness.Reports(t, t.Name())
	harness.Must(t, os.RemoveAll(s.artifacts)) // the journals of an earlier test refer to another Vault
	s.unseal(t)
}

// unseal unseals all pods as an operator does, and waits until Vault is healthy.
func (s *site) unseal(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	harness.Must(t, s.vault.UnsealAll(ctx, s.vault.Keys))
	harness.Must(t, s.vault.WaitHealthy(ctx))
}

// asRoot calls do with a client for the active pod that has the root token.
func (s *site) asRoot(ctx context.Context, do func(*api.Client) error) error {
	client, done, err := s.target.ActiveClient(ctx)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(s.vault.Token)
	return do(client)
}

func poll(ctx context.Context, condition func(context.Context) error) error {
	return harness.Poll(ctx, pollInterval, waitTimeout, condition)
}

// await ends the test unless a condition is met in time. It also works in a cleanup.
func await(t *testing.T, what string, condition func(context.Context) error) {
	t.Helper()
	if err := poll(context.Background(), condition); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
