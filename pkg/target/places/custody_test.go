package places

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	secretmanager "cloud.google.com/go/secretmanager/apiv1"
	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
	"google.golang.org/api/option"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// fakeKeyStore is a key store with a few secrets.
type fakeKeyStore struct {
	secretmanagerpb.UnimplementedSecretManagerServiceServer
	secrets []*secretmanagerpb.Secret
	refuse  error // returned when versions are listed

	api *secretmanager.Client
}

func (k *fakeKeyStore) API() *secretmanager.Client { return k.api }

func (k *fakeKeyStore) ListSecrets(_ context.Context, r *secretmanagerpb.ListSecretsRequest) (*secretmanagerpb.ListSecretsResponse, error) {
	if r.GetParent() != "projects/p" {
		return nil, status.Error(codes.NotFound, r.GetParent())
	}
	return &secretmanagerpb.ListSecretsResponse{Secrets: k.secrets}, nil
}

func (k *fakeKeyStore) ListSecretVersions(_ context.Context, r *secretmanagerpb.ListSecretVersionsRequest) (*secretmanagerpb.ListSecretVersionsResponse, error) {
	return &secretmanagerpb.ListSecretVersionsResponse{Versions: []*secretmanagerpb.SecretVersion{{Name: r.GetParent() + "/versions/1"}}}, k.refuse
}

// custodyOf serves secrets, each with annotations.
func custodyOf(t *testing.T, annotations map[string]map[string]string) *fakeKeyStore {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	k := &fakeKeyStore{}
	for name, values := range annotations {
		k.secrets = append(k.secrets, &secretmanagerpb.Secret{Name: "projects/p/secrets/" + name, Annotations: values})
	}
	server := grpc.NewServer()
	secretmanagerpb.RegisterSecretManagerServiceServer(server, k)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	if k.api, err = secretmanager.NewClient(t.Context(), option.WithGRPCConn(conn)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.api.Close() })
	return k
}

func TestKeyStoreMetadata(t *testing.T) {
	k := custodyOf(t, map[string]map[string]string{
		"vault-root-token": {"note": "was " + token}, "vault-unseal-share-0": nil, "another-root-token": {"note": token},
	})
	scanner, err := leak.New(leak.Needle{Name: "root-token", Value: []byte(token)})
	if err != nil {
		t.Fatal(err)
	}
	vault := &target.Target{CustodyProject: "p", CustodyPrefix: "vault"}
	var seen, dirty []string
	visit := func(item string, content io.Reader) error {
		text, err := io.ReadAll(content)
		if !strings.Contains(string(text), "/versions/1") {
			t.Errorf("%s has no versions: %s", item, text)
		}
		seen = append(seen, item)
		if len(scanner.ScanBytes(text)) > 0 {
			dirty = append(dirty, item)
		}
		return err
	}
	if err := records(k, vault).Each(t.Context(), visit); err != nil {
		t.Fatal(err)
	}
	slices.Sort(seen)
	if !slices.Equal(seen, []string{"key store metadata of vault-root-token", "key store metadata of vault-unseal-share-0"}) ||
		!slices.Equal(dirty, []string{"key store metadata of vault-root-token"}) {
		t.Errorf("seen %q, a secret in %q; want those of this target, and the one with a note", seen, dirty)
	}
	stop := errors.New("that is enough")
	if err := records(k, vault).Each(t.Context(), func(string, io.Reader) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("%v, want the error from visit", err)
	}
	k.refuse = status.Error(codes.PermissionDenied, "secretmanager.versions.list")
	if err := records(k, vault).Each(t.Context(), visit); err == nil || !strings.Contains(err.Error(), "secretmanager.versions.list") {
		t.Errorf("versions that may not be listed: %v", err)
	}
	if err := records(k, &target.Target{CustodyProject: "other"}).Each(t.Context(), visit); err == nil || !strings.Contains(err.Error(), "listing the secrets in the key store") {
		t.Errorf("a project that may not be seen: %v", err)
	}
}
