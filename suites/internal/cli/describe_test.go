package cli

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestDescription(t *testing.T) {
	pod := func(name string, ready corev1.ConditionStatus) corev1.Pod {
		return corev1.Pod{Name: name, Spec: corev1.PodSpec{NodeName: "n1"},
			Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}}}
	}
	d := described{
		kubernetes: "v1.37.2",
		found:      map[string]string{"namespace": "vault", "sidecar": ""},
		unseen:     map[string]string{"custody": "there is no\nConfigMap"},
		traits: target.Traits{
			Version: "1.21.1", Storage: "consul", Servers: []target.RaftServer{{ID: "vault-0", Voter: true}, {ID: "vault-1", Address: "vault-1:8201"}},
			How: map[string]string{target.TraitStorage: "sys/seal-status of vault-0"}, Unknown: map[string]string{target.TraitSeal: "no pod\nanswers"},
		},
		pods: []target.PodState{
			{Pod: pod("vault-0", corev1.ConditionTrue), Zone: "a", Initialized: true, IsSelf: true, Version: "1.21.1"},
			{Pod: pod("vault-1", corev1.ConditionFalse), Zone: "b", Initialized: true, Sealed: true, Version: "1.21.1"},
			{Pod: pod("vault-2", corev1.ConditionTrue), Err: errors.New("connection refused")},
		},
		inapplicable: map[string][]string{"its storage is consul, not raft": {"RES-05", "RES-07"}},
	}
	var out bytes.Buffer
	if err := d.print(&out); err != nil {
		t.Fatal(err)
	}
	// Column widths depend on the content, so whitespace is normalized.
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"Vault 1.21.1 namespace vault", "storage consul sys/seal-status of vault-0", "raft servers vault-0, vault-1 at vault-1:8201 (non-voter)", "seal unknown no pod answers",
		"vault-0 n1 a 1.21.1 active", "vault-1 n1 b 1.21.1 sealed, not ready", "unreachable: connection refused",
		"key store there is no ConfigMap", "RES-05, RES-07 its storage is consul, not raft",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, out.String())
		}
	}
	j := d.asJSON()
	if j.Vault != "1.21.1" || j.NotApplicable["RES-07"] != "its storage is consul, not raft" || len(j.Traits) == 0 ||
		j.Pods[1] != (podJSON{Name: "vault-1", Node: "n1", Zone: "b", Vault: "1.21.1", State: "sealed"}) || j.Pods[2].Error != "connection refused" {
		t.Errorf("as JSON: %+v", j)
	}
	const forged = "\nFORGED\x1b[2J\u202e"
	d.kubernetes, d.pods[0].Version, d.found["namespace"], d.pods[2].Err = forged, forged, forged, errors.New(forged)
	if err := d.print(&out); err != nil || injected.MatchString(out.String()) {
		t.Errorf("text from the cluster is not escaped (%v):\n%s", err, out.String())
	}
	if strings.Contains(text, "sidecar") {
		t.Error("an empty value was printed")
	}
}

func TestDescriptionFits120Columns(t *testing.T) {
	g := NewWithT(t)
	const node = "gke-production-europe-west1-vault-pool-8f3a2c1d-x7kq"
	d := described{
		kubernetes: "v1.34.3",
		found: map[string]string{
			"pods":    "app.kubernetes.io/instance=vault,app.kubernetes.io/name=vault,component=server",
			"address": "https://" + strings.Repeat("long-name.", 25) + "svc:8200",
		},
		unseen: map[string]string{
			"ingress": "no Ingress in namespace vault routes to Vault, and no target file names one; " +
				"the ingress checks also search other namespaces and Gateway routes",
			"place outside": "no external host is configured (outside in the --target file), so no outbound " +
				"connection is attempted and the NetworkPolicies are only evaluated statically",
		},
		traits: target.Traits{
			Zones: 3,
			Servers: []target.RaftServer{
				{ID: "4bcbe1ed-518d-e17b-038c-a3f4d5a8ade1", Address: "vault-0.vault-internal:8201", Voter: true},
				{ID: "839d3850-71ae-2845-c4f3-87777205e6ed", Address: "vault-1.vault-internal:8201", Voter: true},
			},
			How: map[string]string{
				target.TraitZones: "label topology.kubernetes.io/zone of the nodes for Vault's pods: zone-a, zone-b, zone-c",
			},
		},
		pods: []target.PodState{{
			Pod:  corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}, Spec: corev1.PodSpec{NodeName: node}},
			Zone: "europe-west1-b",
			Err:  errors.New("error upgrading connection: error dialing backend: dial tcp 10.0.0.7:10250: i/o timeout"),
		}},
		inapplicable: map[string][]string{"its storage is " + strings.Repeat("é", 200): slices.Repeat([]string{"RES-05"}, 40)},
	}
	var out bytes.Buffer
	g.Expect(d.print(&out)).To(Succeed())
	for line := range strings.SplitSeq(out.String(), "\n") {
		g.Expect(utf8.RuneCountInString(line)).To(BeNumerically("<=", 120), line)
	}
	g.Expect(out.String()).To(ContainSubstring(node), "a name that fits stays intact")
	g.Expect(out.String()).To(ContainSubstring(`
NOT FOUND      REASON
ingress        no Ingress in namespace vault routes to Vault, and no target file names one; the ingress checks also
               search other namespaces and Gateway routes
`))

	// A value in the last column is continuous once the line breaks and the indentation are removed.
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), "") }
	for _, value := range []string{
		d.found["pods"], d.found["address"], d.unseen["place outside"], d.traits.How[target.TraitZones],
		d.pods[0].Err.Error(), "vault-1.vault-internal:8201", strings.Repeat("é", 200),
	} {
		g.Expect(squeeze(out.String())).To(ContainSubstring(squeeze(value)))
	}
}

func TestInapplicableChecks(t *testing.T) {
	raft := conformance.NeedRaft
	got := inapplicable([]conformance.Check{{ID: "ACT-01"}, {ID: "RES-05", Needs: raft}, {ID: "RES-07", Needs: raft}}, target.Traits{Storage: "consul"})
	if len(got) != 1 {
		t.Fatalf("%v, want one reason", got)
	}
	for why, ids := range got {
		if !strings.Contains(why, "consul") || !reflect.DeepEqual(ids, []string{"RES-05", "RES-07"}) {
			t.Errorf("%v because %s", ids, why)
		}
	}
}

func TestWriteTarget(t *testing.T) {
	path := filepath.Join(t.TempDir(), "vault.yaml")
	file := target.File{Namespace: "secrets", Port: 8443, Services: target.FileServices{Clients: []string{"keeper"}}}
	if err := writeTarget(path, file); err != nil {
		t.Fatal(err)
	}
	got, err := target.LoadFile(path)
	if err != nil || got.Namespace != "secrets" || got.Port != 8443 || !reflect.DeepEqual(got.Services, file.Services) {
		t.Errorf("it is read as %+v (%v)", got, err)
	}
	if text, _ := os.ReadFile(path); strings.Contains(string(text), "tokenFile") || strings.Contains(string(text), "{}") {
		t.Errorf("unknown fields were written:\n%s", text)
	}
	if err := writeTarget(path, file); err == nil || !strings.Contains(err.Error(), "was not overwritten") {
		t.Errorf("a file that exists: %v", err)
	}
	if err := writeTarget(filepath.Join(path, "x"), file); err == nil || !strings.Contains(err.Error(), "an existing directory") {
		t.Errorf("a folder that does not exist: %v", err)
	}
}

func TestIngressIsEitherFoundOrNotFound(t *testing.T) {
	for _, found := range []bool{true, false} {
		d := described{unseen: map[string]string{"ingress": "none in this namespace"}, traits: target.Traits{Entrance: found}}
		var out bytes.Buffer
		if err := d.print(&out); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out.String(), "NOT FOUND") == found || (len(d.asJSON().NotFound) == 0) != found {
			t.Errorf("with an ingress: %t, the JSON has %v, and the text is:\n%s", found, d.asJSON().NotFound, &out)
		}
	}
}

func TestOnlyTheStackMissesItsParts(t *testing.T) {
	g, vault := NewWithT(t), &target.Target{HeadlessService: "vault-internal", CustodyReason: "no access"}
	keyStore := map[string]string{"custody": "no access"}
	g.Expect(described{unseen: vault.Unseen()}.notFound()).To(BeEmpty())
	g.Expect(described{unseen: vault.Unseen(), keyStore: true}.notFound()).To(Equal(keyStore))
	vault.SidecarContainer = "bootstrap"
	g.Expect(described{unseen: vault.Unseen()}.notFound()).To(Equal(keyStore))
}

func TestDescribePrintsRawLogLinesOnlyIfVerbose(t *testing.T) {
	isolate(t)
	const statefulSet = `{"metadata": {"namespace": "vault", "name": "vault", "labels": {"app.kubernetes.io/name": "vault"}},
		"spec": {"replicas": 1, "selector": {"matchLabels": {"component": "server"}},
		"template": {"spec": {"containers": [{"name": "vault", "image": "hashicorp/vault:1.21.4"}]}}}}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch path.Base(r.URL.Path) {
		case "version":
			fmt.Fprint(w, `{"major": "1", "minor": "34", "gitVersion": "v1.34.3"}`)
		case "statefulsets":
			fmt.Fprint(w, `{"items": [`+statefulSet+`]}`)
		case "vault-custody":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, `{}`)
		}
	}))
	defer server.Close()
	g, kubeconfig := NewWithT(t), writeFile(t, t.TempDir(), "kubeconfig", fmt.Sprintf(`{"current-context": "a",
		"clusters": [{"name": "a", "cluster": {"server": %q}}], "contexts": [{"name": "a", "context": {"cluster": "a"}}]}`, server.URL))

	_, stderr, err := execute(t, "describe", "--kubeconfig", kubeconfig)
	g.Expect(stderr).To(ContainSubstring("the Vault under test"), "error: %v", err)
	g.Expect(stderr).NotTo(ContainSubstring("level=INFO"))
	_, stderr, _ = execute(t, "describe", "--kubeconfig", kubeconfig, "--verbose")
	g.Expect(stderr).To(ContainSubstring("level=INFO"))
}
