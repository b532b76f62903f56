package kube

import (
	"net/netip"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAPIServerEgressOutlastsAPrivateAddress(t *testing.T) {
	for addresses, want := range map[string][]any{
		"10.96.0.1:443 172.18.0.2:6443":           {TCPEgress("10.96.0.0/16", 443), TCPEgress("172.18.0.0/16", 6443)},
		"10.0.1.7:443 10.0.2.9:443 10.0.2.9:6443": {TCPEgress("10.0.0.0/16", 443), TCPEgress("10.0.0.0/16", 6443)},
		"100.65.3.4:443":                          {TCPEgress("100.65.0.0/16", 443)},
		"[::ffff:192.168.1.2]:443":                {TCPEgress("192.168.0.0/16", 443)},
		"[fd00:1:2:3::4]:443":                     {TCPEgress("fd00:1:2::/48", 443)},
		"198.51.100.7:443 [2001:db8::1]:443":      {TCPEgress("198.51.100.7/32", 443), TCPEgress("2001:db8::1/128", 443)},
	} {
		var servers []netip.AddrPort
		for address := range strings.FieldsSeq(addresses) {
			servers = append(servers, netip.MustParseAddrPort(address))
		}
		NewWithT(t).Expect(APIServerEgress(servers)).To(Equal(want), addresses)
	}
}
