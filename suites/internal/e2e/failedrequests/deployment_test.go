package failedrequests

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	day        = 24 * time.Hour
	namespace  = "vault"
	publicHost = "vault.example.com"
	adminToken = "hvs.admin0123456789abcdefghijklmn"
	rootToken  = "hvs.root0123456789abcdefghijklmno"
)

// deployment describes a healthy Vault and its cluster. A test changes it to introduce a defect.
type deployment struct {
	t *testing.T
	// manifests are the Kubernetes objects, except for those that the fake API server derives from them.
	manifests string
	// pods are the Vault pods. The first is active.
	pods [3]pod
	// data has the data of Vault's responses to requests with a token, by path. The path of a list ends in a slash.
	data map[string]string
	// logs has the logs that differ from the default, by POD/CONTAINER.
	logs map[string]string
	// permissions overrides what Vault's service account may do, by "VERB RESOURCE NAME".
	permissions map[string]bool
	// admits is the admission control of Vault's namespace.
	admits func(*corev1.Pod) bool
	// ingressCertificate is what the ingress controller presents for a server name. If it is nil, the controller
	// passes TLS through.
	ingressCertificate func(serverName string) *tls.Certificate
	// connects overrides whether test pods reach an address, by "NAMESPACE ADDRESS". By default, they reach those that
	// they should.
	connects map[string]bool
	// plainStatus is the status with which the ingress responds to plain HTTP.
	plainStatus int
	// webStatus is the status with which the application web responds.
	webStatus int
	// tokenPaths is the prefix of the paths that a valid token may use.
	tokenPaths string
	// rootValid means that the initial root token was not revoked.
	rootValid bool
	// keyStore has the versions of each secret, newest first. It is nil without the sidecar.
	keyStore  map[string][]version
	accessLog []fault.CustodyCall
	file      target.File

	ca, certificate, otherCA *tls.Certificate
}

// pod describes one Vault pod.
type pod struct {
	name, clusterID, zoneOfVolume string
	// edit changes the object.
	edit func(*corev1.Pod)
	// listener is nil if the pod serves plain HTTP.
	listener, clusterListener *tls.Config
	clockOffset               time.Duration
	disconnected              bool
	// public has the responses that need no token and differ from the default, by path.
	public map[string]string
	// output is what a script prints in the container, by a part of the script.
	output map[string]string
}

type version struct {
	payload string
	state   custody.State
}

func healthy(t *testing.T) *deployment {
	d := &deployment{
		t: t, data: healthyData(), logs: map[string]string{}, permissions: map[string]bool{}, admits: restricted,
		connects: map[string]bool{}, plainStatus: http.StatusPermanentRedirect, webStatus: http.StatusOK,
		file: target.File{
			Probes: []target.FileProbe{{Name: "web", HTTP: &target.FileHTTP{URL: "http://web.vault.svc:8080/"}}},
			Backup: target.FileBackup{External: "disk snapshots"},
		},
	}
	for _, name := range []string{"../../lint/testdata/vault.yaml", "testdata/cluster.yaml"} {
		d.add(string(must(os.ReadFile(name))))
	}
	d.ca, d.otherCA = issue(nil, 3650*day), issue(nil, 3650*day)
	d.certificate = d.issue(365 * day)
	d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: vault-tls}, data: {ca.crt: %s, %s}}`, encode(certificatePEM(d.ca)), keyPair(d.certificate)))
	d.add(fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: kube-root-ca.crt}, data: {ca.crt: %q}}`, certificatePEM(d.ca)))
	d.replace(`vault-internal:8200"
      }`, `vault-internal:8200"
        leader_ca_cert_file = "/vault/tls/ca.crt"
      }`)
	d.replace("          env:\n", "          env:\n            - {name: VAULT_RAFT_NODE_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}\n")
	d.replace("kind: StatefulSet\n", "kind: StatefulSet\nstatus: {updateRevision: vault-1}\n")
	// A test pod needs the labels that the NetworkPolicy selects, without being selected by a Service or the budget.
	d.manifests = strings.NewReplacer(
		"selector: {app: vault", "selector: {component: server, app: vault",
		"selector: {matchLabels: {app: vault", "selector: {matchLabels: {component: server, app: vault",
		"labels: {app: vault", "labels: {component: server, app: vault",
	).Replace(d.manifests)
	d.ingressCertificate = func(serverName string) *tls.Certificate {
		if serverName == publicHost {
			return nil
		}
		return d.otherCA
	}
	for i := range d.pods {
		cluster := listener(d.otherCA)
		cluster.ClientAuth, cluster.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
		d.pods[i] = pod{
			name: fmt.Sprint("vault-", i), clusterID: "11111111-1111", zoneOfVolume: fmt.Sprint("zone-", i), edit: func(*corev1.Pod) {},
			listener: listener(d.certificate), clusterListener: cluster, public: map[string]string{},
			output: map[string]string{
				"core_pattern":   "== limits\nMax core file size 0 0 bytes\n== status\nVmSwap: 0 kB\nVmLck: 0 kB\n== meminfo\nSwapTotal: 0 kB\n",
				"Max open files": "Max open files 65536 65536 files\n== /vault/data\n/dev/sda 10485760 1024 10484736 1% /vault/data\n",
				"${dir#/proc/}":  "1 vault\n",
				"stat -L":        "0\n" + string(certificatePEM(d.certificate)),
				"/proc/mounts":   "ok\n",
			},
		}
	}
	return d
}

// withSidecar lets the vaultproof sidecar manage Vault. Runs then take their tokens from the key store.
func (d *deployment) withSidecar() {
	d.replace("      containers:\n        - name: vault\n", `      containers:
        - name: bootstrap
          image: vaultproof/bootstrap
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        - name: vault
`)
	d.keyStore = map[string][]version{
		"vault-init-claim":        {{`{"holder":"vault-0","phase":"stored"}`, custody.Enabled}},
		"vault-root-token":        {{rootToken, custody.Enabled}},
		"vault-provisioner-token": {{adminToken, custody.Enabled}},
		"vault-unseal-share-0":    {{"q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJAB", custody.Enabled}},
	}
}

// withoutTLS disables TLS on Vault's API port.
func (d *deployment) withoutTLS() {
	d.replace(`tls_cert_file = "/vault/tls/tls.crt"`, "tls_disable = true")
	d.replace(`tls_key_file  = "/vault/tls/tls.key"`, "")
	d.replace("https://vault-internal", "http://vault-internal")
	for i := range d.pods {
		d.pods[i].listener = nil
	}
}

// add adds a Kubernetes object.
func (d *deployment) add(object string) { d.manifests += "\n---\n" + object }

// replace changes the manifests.
func (d *deployment) replace(old, new string) { d.manifests = d.replaced(d.manifests, old, new) }

// replaceData changes a response of Vault.
func (d *deployment) replaceData(path, old, new string) {
	d.data[path] = d.replaced(d.data[path], old, new)
}

func (d *deployment) replaced(text, old, new string) string {
	d.t.Helper()
	if !strings.Contains(text, old) {
		d.t.Fatalf("cannot replace %q: the deployment does not contain it", old)
	}
	return strings.Replace(text, old, new, 1)
}

// restricted approximates the restricted Pod Security Standard.
func restricted(p *corev1.Pod) bool {
	for _, c := range p.Spec.Containers {
		if s := c.SecurityContext; s == nil || s.Privileged != nil || s.Capabilities == nil {
			return false
		}
	}
	for _, v := range p.Spec.Volumes {
		if v.HostPath != nil {
			return false
		}
	}
	return !p.Spec.HostNetwork && p.Spec.SecurityContext != nil && p.Spec.SecurityContext.RunAsNonRoot != nil
}

func listener(certificate *tls.Certificate) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*certificate}, MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
		CurvePreferences: []tls.CurveID{tls.X25519}, // the fastest
	}
}

// issue returns a certificate for all names of Vault.
func (d *deployment) issue(remaining time.Duration) *tls.Certificate { return issue(d.ca, remaining) }

// issue returns a certificate that is 100 days old. Without an issuer, it is a CA.
func issue(issuer *tls.Certificate, remaining time.Duration) *tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-100 * day), NotAfter: time.Now().Add(remaining)}
	if issuer == nil {
		template.Subject, template.IsCA, template.BasicConstraintsValid = pkix.Name{CommonName: "CA"}, true, true
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	} else {
		template.Subject, template.IPAddresses = pkix.Name{CommonName: "vault"}, []net.IP{net.IPv4(127, 0, 0, 1)}
		template.DNSNames = []string{publicHost, "vault-active.vault.svc", "vault-internal", "*.vault-internal"}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey))
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

func certificatePEM(c *tls.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})
}

// keyPair returns the entries of a TLS Secret.
func keyPair(c *tls.Certificate) string {
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(c.PrivateKey))})
	return fmt.Sprintf("tls.crt: %s, tls.key: %s", encode(certificatePEM(c)), encode(key))
}

func encode(data []byte) string { return base64.StdEncoding.EncodeToString(data) }

// ago returns a time in the past, in the format of both APIs.
func ago(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }

// must panics on an error, which is a mistake in the fakes.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
