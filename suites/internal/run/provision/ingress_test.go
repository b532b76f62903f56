package provision

import (
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

func TestChooseIngress(t *testing.T) {
	pending := ingress.Route{Object: "Ingress a/pending", Host: "vault.test", Secrets: []string{"a/tls"}}
	ready := ingress.Route{Object: "HTTPRoute a/ready", Host: "other.test", Addresses: []string{"192.0.2.1"}}
	if got, err := chooseIngress([]ingress.Route{pending, ready}, nil); err != nil || got.Object != ready.Object {
		t.Errorf("chose %q (%v), want the one with an address", got.Object, err)
	}
	got, err := chooseIngress([]ingress.Route{pending, ready}, []target.FileIngress{{Host: "vault.test", Address: "192.0.2.2:8443"}})
	if err != nil || got.Addresses[0] != "192.0.2.2" || got.Port != 8443 || !slices.Equal(got.Secrets, pending.Secrets) {
		t.Errorf("with a target file: %+v (%v), want its address and the Secret of the Ingress", got, err)
	}
	for want, candidates := range map[string][]ingress.Route{"no Ingress, Gateway or Route": nil, "Ingress a/pending has no host, or no address": {pending}} {
		if _, err := chooseIngress(candidates, nil); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "target file") {
			t.Errorf("got %v, want %q and the fix", err, want)
		}
	}
}

func TestThePrivateKeyOfAnIngressIsDropped(t *testing.T) {
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("public")})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("private")})
	if got := certificates(slices.Concat(key, certificate, key)); string(got) != string(certificate) {
		t.Errorf("kept %s", got)
	}
}
