// Package dialguard connects to addresses that were read from a cluster. Any user who can write an Ingress status or a
// ConfigMap chooses such an address, so it must not lead to this machine, to its metadata service, or to an unrelated
// host that has the address of a pod or Service. Addresses that the user specified do not go through a guard.
package dialguard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

const (
	// dialTimeout limits one connection attempt, and one DNS lookup.
	dialTimeout = 5 * time.Second
	// queryTimeout limits the API requests for one address.
	queryTimeout = 30 * time.Second
)

// ErrRefused means that the guard sent nothing to an address.
var ErrRefused = errors.New("not dialed")

// Guard dials the discovered addresses of one Vault. It is safe for concurrent use.
type Guard struct {
	// Lookup and Connect are the system's resolver and dialer. Tests replace them.
	Lookup  func(ctx context.Context, host string) ([]netip.Addr, error)
	Connect func(ctx context.Context, address netip.AddrPort) (net.Conn, error)

	client    kubernetes.Interface
	namespace string
	// inCluster is true if this process is a pod of the cluster, where pod and Service addresses are valid.
	inCluster bool

	queries singleflight.Group
	// reasons caches the results of queries, so that reconnecting during a fault does not need the API server.
	reasons sync.Map
	logged  sync.Map
}

// New returns a guard for the Vault in a namespace. It sends no request. config may be nil.
func New(config *rest.Config, client kubernetes.Interface, namespace string) *Guard {
	ownAPIServer := "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	return &Guard{
		client: client, namespace: namespace, inCluster: config != nil && config.Host == ownAPIServer,
		Lookup: func(ctx context.Context, host string) ([]netip.Addr, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		},
		Connect: func(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
			return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address.String())
		},
	}
}

// Dial connects to host:port over TCP. It connects to the addresses that Resolve verified, so a second DNS response
// cannot redirect it. Each address is logged before its first use.
func (g *Guard) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return nil, refusal(address, "it is not host:port")
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, refusal(address, "its port is not a number")
	}
	ips, err := g.Resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, ip := range ips {
		resolved := netip.AddrPortFrom(ip, uint16(port))
		if _, logged := g.logged.LoadOrStore(resolved, true); !logged {
			slog.Info("connecting to an address that was found in the cluster", "address", address, "ip", ip.String())
		}
		conn, err := g.Connect(ctx, resolved)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Resolve returns the IP addresses of a host. The error matches ErrRefused unless all of them may be dialed, or the
// DNS lookup failed.
func (g *Guard) Resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if reason := g.query(ctx, "sandbox", g.sandboxReason); reason != "" {
		return nil, refusal(host, reason)
	}
	ip, err := netip.ParseAddr(host)
	ips := []netip.Addr{ip}
	if err != nil {
		if reason := g.nameReason(host); reason != "" {
			return nil, refusal(host, reason)
		}
		if ips, err = g.Lookup(ctx, host); err != nil {
			return nil, err
		}
	}
	for i, ip := range ips {
		ips[i] = ip.Unmap()
		if reason := g.addressReason(ctx, ips[i]); reason != "" {
			return nil, refusal(host, reason)
		}
	}
	return ips, nil
}

func refusal(address, reason string) error {
	return fmt.Errorf("%.260q was %w, because %s", address, ErrRefused, reason)
}

// nameReason returns why a name must not be sent to this machine's resolver; empty if it may.
func (g *Guard) nameReason(host string) string {
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	switch {
	case name == "":
		return "it is empty"
	case !g.inCluster && (strings.HasSuffix(name, ".svc") || strings.HasSuffix(name, ".cluster.local")):
		return "that name is valid only inside the cluster"
	}
	return ""
}

var (
	// metadataServices lists the metadata addresses that are not link-local: AWS and Google Cloud over IPv6, Azure,
	// Alibaba Cloud and Oracle Cloud.
	metadataServices = []string{"fd00:ec2::254", "fd20:ce::254", "168.63.129.16", "100.100.100.200", "192.0.0.192"}
	// nat64 embeds IPv4 addresses (RFC 6052).
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
)

// addressReason returns why an address must not be dialed; empty if it may.
func (g *Guard) addressReason(ctx context.Context, ip netip.Addr) string {
	ip = ip.WithZone("")
	if nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	switch {
	case ip.IsLoopback() || ip.IsUnspecified():
		return ip.String() + " is a loopback address"
	case ip.IsLinkLocalUnicast():
		return ip.String() + " is a link-local address"
	case slices.Contains(metadataServices, ip.String()):
		return ip.String() + " is the address of a cloud metadata service"
	case !ip.IsGlobalUnicast():
		return ip.String() + " is not a unicast address"
	case g.inCluster:
		return ""
	}
	return g.query(ctx, ip.String(), func(ctx context.Context) (string, error) { return g.clusterReason(ctx, ip) })
}

// query returns the cached reason of find. A failure is a reason too, but is not cached. find continues after ctx ends,
// because a client with a short connection timeout would otherwise never connect in a large cluster.
func (g *Guard) query(ctx context.Context, key string, find func(context.Context) (string, error)) string {
	if reason, ok := g.reasons.Load(key); ok {
		return reason.(string)
	}
	done := g.queries.DoChan(key, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
		defer cancel()
		reason, err := find(ctx)
		if err == nil {
			g.reasons.Store(key, reason)
		}
		return reason, err
	})
	var err error
	select {
	case <-ctx.Done():
		err = context.Cause(ctx)
	case result := <-done:
		if err = result.Err; err == nil {
			return result.Val.(string)
		}
	}
	return fmt.Sprintf("it could not be verified (%v)", err)
}
