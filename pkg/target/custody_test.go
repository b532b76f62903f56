package target

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
)

func clusterWithKeyStore(namespaceLabels map[string]string, endpoint string) *fake.Clientset {
	client := fake.NewClientset(
		&corev1.Namespace{Name: "team", Labels: namespaceLabels},
		&corev1.ServiceAccount{Namespace: SystemNamespace, Name: RunnerAccount},
		&corev1.ConfigMap{Namespace: "team", Name: custodyName, Data: map[string]string{"project": "prod", "endpoint": endpoint}},
	)
	client.PrependReactor("create", "serviceaccounts", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, &authenticationv1.TokenRequest{Status: authenticationv1.TokenRequestStatus{Token: "t"}}, nil
	})
	return client
}

func TestKeyStoreOfASandboxIsIgnored(t *testing.T) {
	for _, endpoint := range []string{"", "store.example.org:443"} {
		found := &Target{Client: clusterWithKeyStore(map[string]string{SandboxLabel: "team"}, endpoint), Namespace: "team"}
		// findCustody stops without data, before it uses any credentials.
		if data, err := found.custodyData(t.Context(), File{}); data != nil || err != nil || !strings.Contains(found.Unseen()["custody"], "comes from the manifests") {
			t.Errorf("endpoint %q: got %v, %v and the reason %q", endpoint, data, err, found.CustodyReason)
		}
	}
	client := clusterWithKeyStore(nil, "")
	client.PrependReactor("get", "namespaces", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("timeout") })
	if data, err := (&Target{Client: client, Namespace: "team"}).custodyData(t.Context(), File{}); data != nil || err == nil {
		t.Errorf("without the labels of the namespace: got %v, %v", data, err)
	}
}

func TestKeyStoreIsLoggedAndGuardedUnlessTheUserNamesIt(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	defer func() { newGuard = dialguard.New }()
	newGuard = func(config *rest.Config, client kubernetes.Interface, namespace string) *dialguard.Guard {
		guard := dialguard.New(config, client, namespace)
		guard.Lookup = func(context.Context, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("169.254.0.9")}, nil
		}
		guard.Connect = func(context.Context, netip.AddrPort) (net.Conn, error) { return nil, errors.New("dialed") }
		return guard
	}
	const discovered, named = "store.example.org:443", "127.0.0.1:8443"
	for _, c := range []struct {
		file File
		opts Options
		want string
	}{
		{want: discovered},
		{file: File{Custody: &FileCustody{ConfigMap: custodyName}}, want: discovered},
		{file: File{Custody: &FileCustody{ConfigMap: custodyName, Endpoint: named}}, want: named},
		{opts: Options{CustodyEndpoint: named}, want: named},
	} {
		log.Reset()
		found := &Target{Client: clusterWithKeyStore(nil, discovered), Namespace: "team"}
		if err := found.findCustody(t.Context(), c.file, c.opts); err != nil { // connects only on the first read
			t.Fatal(err)
		}
		config := found.KeyStoreConfig()
		if config.Endpoint != c.want || config.TokenSource != nil || (config.Dial != nil) != (c.want == discovered) {
			t.Fatalf("%+v: got %+v", c, config)
		}
		if !strings.Contains(log.String(), "endpoint="+c.want+" project=prod") {
			t.Errorf("%+v: logged %q", c, &log)
		}
		if config.Dial == nil {
			continue
		}
		if _, err := config.Dial(t.Context(), config.Endpoint); !errors.Is(err, dialguard.ErrRefused) || !strings.Contains(err.Error(), "--custody-endpoint") {
			t.Errorf("%+v: got %v, want a refusal with the fix", c, err)
		}
	}
}
