package reference

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const (
	deployTimeout       = 10 * time.Minute
	certificateLifetime = 365 * 24 * time.Hour
)

// deploy replaces any earlier reference Vault.
func (v *Vault) deploy(t testing.TB) {
	loadImages(t)
	ctx, cancel := context.WithTimeout(t.Context(), deployTimeout)
	defer cancel()
	servers, err := kube.Backends(ctx, v.client, metav1.NamespaceDefault, "kubernetes")
	harness.Must(t, err)
	v.APIServer = servers[0].Addr().String()
	fixture := v.fixture(t)
	remove := func(ctx context.Context) error { return errors.Join(os.RemoveAll(v.dir), fixture.Remove(ctx)) }
	harness.Must(t, remove(ctx))
	if !*keep {
		harness.Cleanup(t, remove)
	}
	harness.Must(t, os.MkdirAll(v.dir, 0o700))

	began := time.Now()
	step := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		t.Logf("%s: done after %s", what, time.Since(began).Round(time.Second))
	}
	services := slices.Concat(v.clusterObjects(t), v.objects(t, CloudNamespace, "cloud.yaml"),
		v.objects(t, Namespace, "default-deny.yaml"), v.objects(t, ClientNamespace, "default-deny.yaml"))
	v.Apply(t, services)
	step("creating the seal's key", v.configureKMS(ctx))
	v.KMSAddress = v.serviceAddress(t, CloudNamespace, "kms")
	v.Apply(t, slices.Concat(v.certificates(t), v.Manifests(t, Image), v.ingress(t)))
	v.publishIngress(t)
	step("starting PostgreSQL", fixture.StartStandIns(ctx, nil))
	step("initializing Vault", v.initialize(ctx, fixture))
	step("configuring Vault", v.configure(ctx, fixture.PostgresURL()))
	v.Apply(t, v.objects(t, ClientNamespace, "clients.yaml"))
	step("taking the first snapshot", v.Snapshot(ctx))
	step("waiting for the Raft voters", v.WaitHealthy(ctx))
	// A first login adds metadata to its alias, which a later comparison of states would report.
	step("checking the clients", v.checkClients(ctx, firstHeartbeat))
	harness.Must(t, v.save(ctx))
}

// Apply sends objects, such as edited [Installation.Manifests], to the cluster, as a merge in Git does. It restarts no
// Vault pod, and deletes no object.
func (v *Vault) Apply(t testing.TB, objects kube.Objects) {
	t.Helper()
	objects = objects.DeepCopy()
	objects.ClusterScoped().Manage()
	harness.Must(t, v.fixture(t).Apply(t.Context(), objects))
}

func loadImages(t testing.TB) {
	kindenv.LoadVault(t, Version)
	env := kindenv.Environment(t)
	harness.Must(t, env.LoadPostgreSQL(t.Context()))
	archive := filepath.Join(t.TempDir(), "cloud.tar")
	harness.Must(t, env.Builder().WriteImage(t.Context(), images.SecretManagerRef, archive))
	content, err := os.ReadFile(archive)
	harness.Must(t, err)
	key := fmt.Sprintf("%x", sha256.Sum256(content))
	harness.Must(t, kindenv.Nodes(t).LoadOnceBeside(t.Context(), CloudNamespace, archive, key))
}

// clusterObjects have vaultproof's label, which permits their deletion. All other objects look like a user's.
func (i Installation) clusterObjects(t testing.TB) kube.Objects {
	objects := slices.Concat(i.Manifests(t, Image), i.ingress(t)).ClusterScoped()
	for _, name := range []string{CloudNamespace, IngressNamespace, ClientNamespace} {
		objects = append(objects, coreObject("Namespace", "", name, nil))
	}
	objects.Manage()
	return objects
}

func (v *Vault) fixture(t testing.TB) *sandbox.Fixture {
	fixture, err := sandbox.NewFixture(v.config, sandbox.FixtureOptions{
		Namespace: Namespace, StandInNamespace: CloudNamespace, Objects: v.clusterObjects(t),
		Replicas: replicas, TLS: true, Raft: true, RetryJoin: true, PostgreSQL: true,
	})
	harness.Must(t, err)
	return fixture
}

func (v *Vault) serviceAddress(t testing.TB, namespace, name string) string {
	service, err := v.client.CoreV1().Services(namespace).Get(t.Context(), name, metav1.GetOptions{})
	harness.Must(t, err)
	return service.Spec.ClusterIP
}

// publishIngress gives the Ingress the cluster IP of its controller, because kind has no load balancer.
func (v *Vault) publishIngress(t testing.TB) {
	v.IngressAddress = v.serviceAddress(t, IngressNamespace, "traefik")
	patch := fmt.Appendf(nil, `{"status": {"loadBalancer": {"ingress": [{"ip": %q}]}}}`, v.IngressAddress)
	ingresses := v.client.NetworkingV1().Ingresses(IngressNamespace)
	_, err := ingresses.Patch(t.Context(), "vault", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	harness.Must(t, err)
}

// certificates issues Vault's certificate, and returns it with the CAs that Vault and its clients trust.
func (v *Vault) certificates(t testing.TB) kube.Objects {
	names := []string{Host, "127.0.0.1", "*." + StatefulSet + "-internal"}
	for _, service := range []string{StatefulSet, StatefulSet + "-active"} {
		names = append(names, service+"."+Namespace+".svc", service+"."+Namespace+".svc.cluster.local")
	}
	ca, err := issuer.NewCA(Namespace, certificateLifetime)
	harness.Must(t, err)
	pair, err := ca.Server(StatefulSet, names, certificateLifetime)
	harness.Must(t, err)
	v.CA = pair.CA
	harness.Must(t, os.WriteFile(v.CAFile(), v.CA, 0o600))
	return kube.Objects{
		coreObject("Secret", Namespace, "vault-tls", fields{
			"type":       string(corev1.SecretTypeTLS),
			"stringData": fields{"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(v.CA)},
		}),
		configMap(Namespace, "cloud-ca", "ca.crt", v.Cloud.CAPEM),
		configMap(Namespace, "vault-ca", "ca.crt", string(v.CA)),
		configMap(ClientNamespace, "vault-ca", "ca.crt", string(v.CA)),
	}
}

// initialize stores the recovery keys, and replaces the root token with an administrator's.
func (v *Vault) initialize(ctx context.Context, fixture *sandbox.Fixture) error {
	err := fixture.Initialize(ctx, func(_ string, keys []string) error {
		return os.WriteFile(v.RecoveryKeysFile(), []byte(strings.Join(keys, "\n")+"\n"), 0o600)
	})
	if err != nil {
		return err
	}
	root, err := fixture.Client(StatefulSet + "-0")
	if err != nil {
		return err
	}
	const everything = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`
	err = poll(ctx, func(ctx context.Context) error { return root.Sys().PutPolicyWithContext(ctx, "admin", everything) })
	if err != nil {
		return err
	}
	request := &api.TokenCreateRequest{DisplayName: "admin", Policies: []string{"admin"}, NoDefaultPolicy: true, TTL: "720h"}
	admin, err := root.Auth().Token().CreateOrphanWithContext(ctx, request)
	if err != nil {
		return err
	}
	if err := os.WriteFile(v.AdminTokenFile(), []byte(admin.Auth.ClientToken), 0o600); err != nil {
		return err
	}
	if err := root.Auth().Token().RevokeSelfWithContext(ctx, ""); err != nil {
		return err
	}
	return poll(ctx, v.discover)
}

// Snapshot runs the CronJob now, and waits until it has written vault.snap to the PVC "snapshots".
func (v *Vault) Snapshot(ctx context.Context) error {
	cronJob, err := v.client.BatchV1().CronJobs(Namespace).Get(ctx, "snapshot", metav1.GetOptions{})
	if err != nil {
		return err
	}
	owner := metav1.NewControllerRef(cronJob, batchv1.SchemeGroupVersion.WithKind("CronJob"))
	jobs := v.client.BatchV1().Jobs(Namespace)
	created, err := jobs.Create(ctx, &batchv1.Job{
		GenerateName: "snapshot-", OwnerReferences: []metav1.OwnerReference{*owner},
		Spec: cronJob.Spec.JobTemplate.Spec,
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	return poll(ctx, func(ctx context.Context) error {
		job, err := jobs.Get(ctx, created.Name, metav1.GetOptions{})
		if err == nil && job.Status.CompletionTime == nil {
			return fmt.Errorf("the Job %s/%s has not completed", Namespace, job.Name)
		}
		return err
	})
}
