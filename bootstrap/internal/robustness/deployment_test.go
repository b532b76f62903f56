//go:build e2e && linux

package robustness

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	bootstrapkube "github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const namespace = "vault"

// snapshotPatch takes the directory of the snapshots. The interval leaves time for a re-execution between two.
const snapshotPatch = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {
  volumes: [{name: snapshots, hostPath: {path: %q}}],
  containers: [{name: bootstrap,
    env: [{name: SNAPSHOT_EVERY, value: 8s}, {name: SNAPSHOT_KEEP, value: "1000"}],
    volumeMounts: [{name: snapshots, mountPath: /snapshots}]}]}}}`

// deployment is the stack in a Kubernetes cluster of its own. All of a world's have the same key store and snapshots.
type deployment struct {
	w       *world
	id, dir string
	subnet  int32
	objects kube.Objects
	set     appsv1.StatefulSet
	pods    []*pod
	api     *apiServer
	client  client
	http    *http.Client

	ca        *issuer.CA
	pair      issuer.Keypair
	clusterCA []byte
	// completed is when each command last succeeded.
	completed map[string]time.Time

	cutOff, filesDamaged atomic.Bool
	exists               context.Context
	remove               func()
	background           sync.WaitGroup
}

// deploy creates a deployment whose pods have not started.
func (w *world) deploy(role string, asCopy bool) *deployment {
	w.deployments++
	d := &deployment{w: w, id: fmt.Sprint(role, w.deployments), subnet: subnets.Add(1), completed: map[string]time.Time{}}
	d.dir, d.api = filepath.Join(w.dir, d.id), &apiServer{d: d, pods: map[string]*corev1.Pod{}}
	d.render(asCopy)
	for i := range stack.Pods {
		p := &pod{w: w, d: d, name: fmt.Sprint("vault-", i), ip: d.address(i + 1)}
		must(w.t, os.MkdirAll(p.path("failpoints"), 0o700))
		p.newVolume()
		d.pods = append(d.pods, p)
	}
	exists, end := context.WithCancel(context.Background())
	d.exists, d.remove = exists, sync.OnceFunc(func() {
		d.powerOff()
		end()
		d.background.Wait()
		for _, p := range d.pods {
			w.ok(unix.Unmount(p.volume("data"), unix.MNT_DETACH))
		}
	})
	w.t.Cleanup(d.remove)
	d.connect()
	var err error
	d.ca, err = issuer.NewCA("vault", time.Hour)
	must(w.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(d.ca.PEM())
	// The kubelet's probes and `kubectl port-forward` also open a connection for each request.
	d.http = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "localhost"}}}
	d.pair = d.issue()
	d.publishFiles()
	w.logf("%s is %s", d.id, d.name())
	return d
}

func (d *deployment) render(asCopy bool) {
	w := d.w
	options := stack.Options{
		Seal: stack.Shamir, Copy: asCopy, Snapshots: "file:///snapshots",
		Patches: []stack.Patch{{Text: fmt.Sprintf(snapshotPatch, w.snapshotDir())}},
		Custody: stack.Custody{Endpoint: keyStoreEndpoint, CAPEM: w.keyStore.CAPEM,
			Project: secretmanagertest.Project, Audience: secretmanagertest.Audience},
	}
	if w.cloudKMS {
		options.Seal = stack.CloudKMS(secretmanagertest.SealKey)
	}
	var err error
	d.objects, err = stack.Manifests(options, []netip.AddrPort{netip.MustParseAddrPort(d.address(0) + ":443")})
	must(w.t, err)
	must(w.t, runtime.DefaultUnstructuredConverter.FromUnstructured(d.objects.Find("StatefulSet", "vault").Object, &d.set))
}

func (d *deployment) configMap(name string) map[string]string {
	data, _, err := unstructured.NestedStringMap(d.objects.Find("ConfigMap", name).Object, "data")
	d.w.ok(err)
	return data
}

func (d *deployment) sidecarSpec() corev1.Container {
	return kube.Container(d.set.Spec.Template.Spec, sidecarContainer)
}

// name is the one by which the claim knows the deployment.
func (d *deployment) name() string { return namespace + "@" + bootstrapkube.ClusterOf(d.clusterCA) }

// changeCA adds a CA to the cluster's bundle, as the first step of its rotation does.
func (d *deployment) changeCA() {
	ca, err := issuer.NewCA("kubernetes", time.Hour)
	must(d.w.t, err)
	d.clusterCA = append(d.clusterCA, ca.PEM()...)
	d.publishFiles()
	d.w.logf("%s is now %s", d.id, d.name())
}

func (d *deployment) pod(name string) *pod {
	return d.pods[slices.IndexFunc(d.pods, func(p *pod) bool { return p.name == name })]
}

func (d *deployment) others(than *pod) []*pod {
	return slices.DeleteFunc(slices.Clone(d.pods), func(p *pod) bool { return p == than })
}

// active waits until the Service has an endpoint.
func (d *deployment) active() (p *pod) {
	d.w.t.Helper()
	d.w.require("an active pod in "+d.id, func() error {
		p = d.api.endpoint()
		if p == nil {
			return d.describe()
		}
		return nil
	})
	return p
}

func (d *deployment) each(do func(*pod)) {
	var all sync.WaitGroup
	for _, p := range d.pods {
		all.Go(func() { do(p) })
	}
	all.Wait()
}

func (d *deployment) start()    { d.each((*pod).start) }
func (d *deployment) powerOff() { d.each((*pod).powerOff) }

func (d *deployment) issue() issuer.Keypair {
	internal := "*.vault-internal"
	names := []string{"localhost", "127.0.0.1", "vault-active", internal, internal + "." + namespace + ".svc.cluster.local"}
	pair, err := d.ca.Server("vault", names, time.Hour)
	d.w.ok(err)
	return pair
}

// files returns the contents of the Secrets, ConfigMaps and tokens, by volume and file.
func (d *deployment) files() map[string]map[string]string {
	config, ca := d.configMap("vault-config"), string(d.ca.PEM())
	config["extra.hcl"] += "\nraw_storage_endpoint = true\n" // for deleteUpgradeKeys
	token, err := d.w.keyStore.Server.Token(secretmanagertest.Principal(namespace, "vault"))
	d.w.ok(err)
	return map[string]map[string]string{
		"config":          config,
		"tls":             {"tls.crt": string(d.pair.Cert), "tls.key": string(d.pair.Key), "ca.crt": ca},
		"published-ca":    {"ca.crt": ca},
		"custody":         {"ca.crt": string(d.w.keyStore.CAPEM)},
		"custody-token":   {"token": token},
		"kube-api-access": {"token": apiToken, "ca.crt": string(d.clusterCA), "namespace": namespace},
	}
}

func (d *deployment) publishFiles() {
	for volume, files := range d.files() {
		d.publish(volume, files)
	}
}

// publish replaces all files of a volume atomically, as the kubelet does.
func (d *deployment) publish(volume string, files map[string]string) {
	w, dir := d.w, filepath.Join(d.dir, volume)
	version := fmt.Sprint("..", time.Now().UnixNano())
	w.ok(os.MkdirAll(filepath.Join(dir, version), 0o700))
	for name, content := range files {
		w.ok(os.WriteFile(filepath.Join(dir, version, name), []byte(content), 0o600))
		_ = os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)) // it may exist
	}
	w.ok(os.Symlink(version, filepath.Join(dir, "..next")))
	w.ok(os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
}
