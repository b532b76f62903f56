package target

import (
	"crypto/x509"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// vaultSet returns a StatefulSet like those of the common charts.
func vaultSet(namespace, name string, labels map[string]string, spec corev1.PodSpec) *appsv1.StatefulSet {
	if spec.Containers == nil {
		spec.Containers = []corev1.Container{{Name: "vault"}}
	}
	return &appsv1.StatefulSet{
		Namespace: namespace, Name: name, Labels: labels,
		Spec: appsv1.StatefulSetSpec{
			ServiceName: name + "-internal",
			Selector:    &metav1.LabelSelector{MatchLabels: labels},
			Template:    corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		},
	}
}

func serviceOf(namespace, name, clusterIP string, selector map[string]string) *corev1.Service {
	return &corev1.Service{
		Namespace: namespace, Name: name,
		Spec: corev1.ServiceSpec{ClusterIP: clusterIP, Selector: selector},
	}
}

func with(labels map[string]string, key, value string) map[string]string {
	out := maps.Clone(labels)
	out[key] = value
	return out
}

// searched runs discovery in a cluster with these objects, where no pod responds.
func searched(t *testing.T, file File, objects ...runtime.Object) (*Target, error) {
	t.Helper()
	target := &Target{Client: fake.NewClientset(objects...), Config: &rest.Config{Host: "https://127.0.0.1:1"}}
	return target, target.discover(t.Context(), file, Options{})
}

func TestVaultsOfTheCommonCharts(t *testing.T) {
	helm := map[string]string{NameLabel: "vault", "app.kubernetes.io/instance": "v", "component": "server"}
	banzai := map[string]string{NameLabel: "vault", "vault_cr": "vault"}
	// The operator configures the CA in the unsealer container, and passes Vault's settings to an init container.
	tls, config := corev1.VolumeMount{Name: "vault-tls", MountPath: "/vault/tls"}, corev1.VolumeMount{Name: "vault-config", MountPath: "/vault/config"}
	operated := corev1.PodSpec{
		InitContainers: []corev1.Container{{Name: "config-templating", VolumeMounts: []corev1.VolumeMount{config, tls, {Name: "vault-raw-config", MountPath: "/tmp"}}}},
		Containers: []corev1.Container{
			{Name: "vault", VolumeMounts: []corev1.VolumeMount{config, tls}},
			{Name: "bank-vaults", Env: []corev1.EnvVar{{Name: "VAULT_CACERT", Value: "/vault/tls/ca.crt"}}, VolumeMounts: []corev1.VolumeMount{tls}},
		},
		Volumes: []corev1.Volume{
			{Name: "vault-raw-config", Secret: &corev1.SecretVolumeSource{SecretName: "vault-raw-config"}},
			{Name: "vault-config", EmptyDir: &corev1.EmptyDirVolumeSource{}},
			{Name: "vault-tls", Secret: &corev1.SecretVolumeSource{SecretName: "vault-tls"}},
		},
	}
	for name, c := range map[string]struct {
		objects []runtime.Object
		want    map[string]string // expected entries of Found
		unseen  []string
	}{
		"hashicorp/vault": {
			[]runtime.Object{
				vaultSet("secrets", "v", helm, corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Env: []corev1.EnvVar{{Name: "VAULT_ADDR", Value: "http://127.0.0.1:8200"}}}}}),
				vaultSet("secrets", "v-injector", with(helm, "component", "webhook"), corev1.PodSpec{}),
				serviceOf("secrets", "v", "10.0.0.1", helm), serviceOf("secrets", "v-active", "10.0.0.2", with(helm, ActiveLabel, "true")),
				serviceOf("secrets", "v-standby", "10.0.0.3", with(helm, ActiveLabel, "false")), serviceOf("secrets", "v-internal", corev1.ClusterIPNone, helm),
				&networkingv1.Ingress{Namespace: "secrets", Name: "v", Spec: networkingv1.IngressSpec{Rules: []networkingv1.IngressRule{{
					Host: "vault.example.org", HTTP: &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{
						{Backend: networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "v-active"}}}}},
				}}}},
			},
			map[string]string{
				"namespace": "secrets", "statefulSet": "v", "service of the active pod": "v-active", "services for clients": "v, v-active", "headless service": "v-internal",
				"tls": "off, from the pods' VAULT_ADDR, because no pod responds", "address": "http://v-active.secrets.svc:8200", "ingress": "vault.example.org",
			},
			[]string{"custody", "sidecar", "place outside"},
		},
		"bank-vaults": {
			[]runtime.Object{
				vaultSet("default", "vault", banzai, operated),
				serviceOf("default", "vault", "10.0.0.1", banzai),
				&corev1.Secret{Namespace: "default", Name: "vault-tls", Data: map[string][]byte{"ca.crt": []byte("pem")}},
			},
			map[string]string{"statefulSet": "vault", "service of the active pod": "vault", "address": "https://vault.default.svc:8200", "CA": "Secret vault-tls, key ca.crt"},
			[]string{"custody", "headless service", "ingress", "service of the active pod", "sidecar"},
		},
	} {
		target, err := searched(t, File{}, c.objects...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		found := target.Found()
		for what, want := range c.want {
			if found[what] != want {
				t.Errorf("%s: %s is %q, want %q", name, what, found[what], want)
			}
		}
		unseen := target.Unseen()
		for _, what := range c.unseen {
			if unseen[what] == "" {
				t.Errorf("%s: no reason is given for the missing %s: %v", name, what, unseen)
			}
		}
		target.logDiscovery() // must work for any result
	}
}

func TestCandidates(t *testing.T) {
	labels := map[string]string{NameLabel: "vault"}
	labelled := *vaultSet("a", "vault", labels, corev1.PodSpec{})
	unlabelled := *vaultSet("b", "keeper", nil, corev1.PodSpec{})
	database := *vaultSet("c", "db", nil, corev1.PodSpec{Containers: []corev1.Container{{Name: "postgres"}}})
	webhook := *vaultSet("a", "injector", with(labels, "component", "webhook"), corev1.PodSpec{})
	for name, c := range map[string]struct {
		all  []appsv1.StatefulSet
		file File
		want []string
	}{
		"by label":             {[]appsv1.StatefulSet{labelled, unlabelled, database, webhook}, File{}, []string{"vault"}},
		"by container":         {[]appsv1.StatefulSet{unlabelled, database}, File{}, []string{"keeper"}},
		"from the target file": {[]appsv1.StatefulSet{labelled, unlabelled, database}, File{StatefulSet: "keeper"}, []string{"keeper"}},
		"none":                 {[]appsv1.StatefulSet{database}, File{}, nil},
	} {
		var got []string
		for _, s := range candidates(c.all, c.file) {
			got = append(got, s.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestTargetFileTakesPrecedence(t *testing.T) {
	plaintext := true
	labels := map[string]string{"app": "keeper"}
	objects := []runtime.Object{
		vaultSet("secrets", "keeper", labels, corev1.PodSpec{Containers: []corev1.Container{{Name: "server"}}}),
		serviceOf("secrets", "keeper", "10.0.0.1", labels), serviceOf("secrets", "leader", "10.0.0.2", nil),
		&corev1.ConfigMap{Namespace: "vault", Name: custodyName, Data: map[string]string{"project": "p", "prefix": "vault"}},
	}
	file := File{
		Namespace: "secrets", StatefulSet: "keeper", Container: "server",
		Services: FileServices{Active: "leader"}, TLS: FileTLS{Plaintext: &plaintext, ServerName: "keeper.example.org"},
		Ingress: []FileIngress{{Host: "keeper.example.org", Address: "203.0.113.5"}},
	}
	target, err := searched(t, file, objects...)
	if err != nil {
		t.Fatal(err)
	}
	if got := target.Container; got != "server" {
		t.Errorf("Container = %q, want server", got)
	}
	if got := target.ActiveService; got != "leader" {
		t.Errorf("ActiveService = %q, want leader", got)
	}
	if got := target.Address(); got != "http://keeper.example.org:8200" {
		t.Errorf("Address() = %q, want http://keeper.example.org:8200", got)
	}
	if got := target.Ingress[0].Address; got != "203.0.113.5" {
		t.Errorf("Ingress[0].Address = %q, want 203.0.113.5", got)
	}
	data, err := target.custodyData(t.Context(), File{Custody: &FileCustody{ConfigMap: "vault/" + custodyName, Prefix: "keeper"}})
	if err != nil || data["project"] != "p" || data["prefix"] != "keeper" {
		t.Errorf("custody %v, %v", data, err)
	}
	for want, file := range map[string]File{
		"check custody.configMap":        {StatefulSet: "keeper", Container: "server", Custody: &FileCustody{ConfigMap: "none"}},
		"names Service none":             {StatefulSet: "keeper", Container: "server", Services: FileServices{Clients: []string{"none"}}},
		"(Secret secrets/none, key tls)": {StatefulSet: "keeper", Container: "server", TLS: FileTLS{CASecret: "none", CAKey: "tls"}},
		"no container named vault":       {StatefulSet: "keeper"},
		"no StatefulSet labeled":         {StatefulSet: "absent"},
	} {
		if _, err := searched(t, file, objects...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestAForbiddenCAIsReportedAsNotFound(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("get", "secrets", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, caName, nil)
	})
	target := &Target{Client: client, Namespace: "vault"}
	if err := target.findCA(t.Context(), File{}, corev1.PodSpec{}, nil); err != nil || !strings.Contains(target.Unseen()["CA"], "lacks permission to read Secret vault-ca") {
		t.Errorf("%v, unseen %v", err, target.Unseen())
	}
}

func TestSourcesOfMountedFiles(t *testing.T) {
	spec := corev1.PodSpec{
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{
			{Name: "secret", MountPath: "/vault/tls"}, {Name: "projected", MountPath: "/vault/trust/"}, {Name: "one", MountPath: "/etc/ca.pem", SubPath: "root.pem"}, {Name: "data", MountPath: "/vault/tlsdata"},
		}}},
		Volumes: []corev1.Volume{
			{Name: "secret", Secret: &corev1.SecretVolumeSource{SecretName: "server", Items: []corev1.KeyToPath{{Key: "issuer", Path: "ca.crt"}}}},
			{Name: "projected", Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
				{ConfigMap: &corev1.ConfigMapProjection{Name: "trust"}}}}},
			{Name: "one", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "roots"}},
			{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		},
	}
	got := mountedBundles(spec, kube.Container(spec, "vault"), "/vault/tls/ca.crt", "/vault/trust/ca.crt", "/etc/ca.pem", "/vault/tlsdata/ca.crt", "/elsewhere/ca.crt")
	want := []bundle{{inSecret, "server", "issuer"}, {inConfigMap, "trust", "ca.crt"}, {inConfigMap, "roots", "root.pem"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	files := map[string]string{"a/vault.hcl": `retry_join { leader_ca_cert_file = "/vault/tls/ca.crt" }`}
	spec.Containers[0].Env = []corev1.EnvVar{{Name: "VAULT_CACERT", Value: "/etc/ca.pem"}}
	if got := caPaths(spec, "vault", files); !slices.Equal(got, []string{"/etc/ca.pem", "/vault/tls/ca.crt"}) {
		t.Errorf("CA files %v", got)
	}
}

func TestCALocationsInThePodSpec(t *testing.T) {
	mounts := []corev1.VolumeMount{{Name: "roots", MountPath: "/roots"}, {Name: "certificate", MountPath: "/vault/tls"}}
	explicit := []corev1.EnvVar{{Name: "VAULT_CACERT", Value: "/ca/root.pem"}}
	sidecar := corev1.Container{Name: "unsealer", Env: explicit, VolumeMounts: []corev1.VolumeMount{{Name: "roots", MountPath: "/ca"}}}
	volumes := []corev1.Volume{
		{Name: "roots", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "roots"}},
		{Name: "certificate", Secret: &corev1.SecretVolumeSource{SecretName: "server"}},
	}
	vault := corev1.Container{Name: "vault", VolumeMounts: mounts}
	nextToCertificate := bundle{inSecret, "server", "ca.crt"}
	for name, c := range map[string]struct {
		spec corev1.PodSpec
		want []bundle
	}{
		"no VAULT_CACERT":             {corev1.PodSpec{Containers: []corev1.Container{vault}}, []bundle{nextToCertificate}},
		"a sidecar, by its own mount": {corev1.PodSpec{Containers: []corev1.Container{vault, sidecar}}, []bundle{{inConfigMap, "roots", "root.pem"}, nextToCertificate}},
		"a sidecar that starts first": {corev1.PodSpec{Containers: []corev1.Container{vault}, InitContainers: []corev1.Container{sidecar}}, []bundle{{inConfigMap, "roots", "root.pem"}, nextToCertificate}},
	} {
		c.spec.Volumes = volumes
		if got := referencedBundles(c.spec, "vault", nil); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestPlaintextDetection(t *testing.T) {
	sealed := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	plain, secure := httptest.NewServer(sealed), httptest.NewTLSServer(sealed)
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)
	for address, want := range map[string]bool{plain.Listener.Addr().String(): true, secure.Listener.Addr().String(): false} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := isPlainHTTP(conn); err != nil || got != want {
			t.Errorf("%s: plain %t, error %v, want %t", address, got, err, want)
		}
		conn.Close()
	}
	mute, refused := net.Pipe()
	refused.Close()
	if _, err := isPlainHTTP(mute); err == nil {
		t.Error("a connection that closes immediately caused no error")
	}
}

func TestServerNameMatchesTheCertificate(t *testing.T) {
	target := &Target{Namespace: "vault", StatefulSet: "vault", ActiveService: "vault-active", ClientServices: []string{"vault", "vault-active"}, HeadlessService: "vault-internal"}
	for want, leaf := range map[string]*x509.Certificate{
		"vault-active.vault.svc": {DNSNames: []string{"localhost", "vault-active.vault.svc"}},
		"vault-0.vault-internal": {DNSNames: []string{"*.vault-internal"}},
		"vault.vault.svc":        {DNSNames: []string{"vault.vault.svc"}},
		"127.0.0.1":              {IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}},
	} {
		if got, fits := nameFor(leaf, target.serverNames()); !fits || got != want {
			t.Errorf("name %q (%t), want %q", got, fits, want)
		}
	}
	if _, fits := nameFor(&x509.Certificate{DNSNames: []string{"example.org"}}, target.serverNames()); fits {
		t.Error("a certificate for another host matches")
	}
}
