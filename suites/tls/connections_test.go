package tls

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var errLoopback = fmt.Errorf("localhost was %w, because it is a loopback address", ingress.ErrNotDialed)

func TestRefusedAddressIsReportedAsNotChecked(t *testing.T) {
	partly, _ := routeThrough(nil)
	partly.NotDialed = []error{errLoopback}
	refused := partly
	refused.Entries = nil
	for name, d := range map[string]ingress.Route{"its only address": refused, "one of its addresses": partly} {
		evaluate := func(configured ...target.FileIngress) error {
			return sorted(dialable(t.Context(), ingress.Ways{Doors: withConfigured([]ingress.Route{d}, configured)}, configured).Doors).all()
		}
		testutil.WantError(t, name, evaluate(), "was not checked: "+errLoopback.Error())
		testutil.WantError(t, name+", with another host in the target file", evaluate(target.FileIngress{Host: "other.example.org", Address: "192.0.2.9"}), "was not checked")
		testutil.WantError(t, name+", with its host in the target file", evaluate(target.FileIngress{Host: d.Host, Address: "192.0.2.9"}), "")
	}
}

func TestRefusedAddressIsNotAClosedHTTPPort(t *testing.T) {
	d, _ := routeThrough(nil)
	d.Entries[0].DialHTTP = func(context.Context) (net.Conn, error) { return nil, errLoopback }
	_, err := allRedirect(t.Context(), &conformance.Case{}, []ingress.Route{d}, "canary")
	testutil.WantError(t, "TLS-04", err, "was not checked")
}
