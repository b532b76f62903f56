package installer

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// WithoutCluster resolves the settings into a deployment without add-ons, and returns it with its manifests as YAML.
func (s Settings) WithoutCluster() (Deployment, []byte, error) {
	d, err := s.base()
	if err != nil {
		return d, nil, err
	}
	d.selectOverlay(s.Platform == platformGKE)
	if err := s.pin(&d); err != nil {
		return d, nil, err
	}
	if err := s.checkWithoutCluster(d.Stack); err != nil {
		return d, nil, err
	}
	apiServer, err := s.apiServer()
	if err != nil {
		return d, nil, err
	}
	objects, err := stack.Manifests(d.Stack, apiServer)
	if err != nil {
		return d, nil, err
	}
	manifests, err := printable(objects)
	return d, manifests, err
}

func (s Settings) checkWithoutCluster(opts stack.Options) error {
	_, notAnIP := netip.ParseAddrPort(s.Custody.Endpoint)
	switch {
	case opts.Registry == "":
		return errNoRegistry
	case s.Platform == "":
		return errors.New("without a cluster, the platform is required: set platform or --platform to gke or other")
	case len(s.APIServer) == 0:
		return errors.New("without a cluster, the API server's addresses are required: set apiServer or --api-server " +
			"to each IP:PORT that `kubectl --context CONTEXT get service,endpointslice -n default kubernetes` shows")
	case len(opts.Custody.CIDRs) == 0 && notAnIP != nil:
		return errors.New("without a cluster, the key store's addresses are required: set custody.networks or " +
			"--custody-networks to the CIDRs at which the pods reach custody.endpoint")
	}
	return target.Startable(images.VaultImage(s.VaultVersion))
}

func (s Settings) apiServer() (addresses []netip.AddrPort, err error) {
	for i, text := range s.APIServer {
		address, err := netip.ParseAddrPort(text)
		if err != nil || address.Port() == 0 {
			return nil, invalid(fmt.Sprintf("apiServer[%d]", i),
				"apiServer contains %q, which is not an IP address with a port, such as 10.0.0.2:443", text)
		}
		if ip := address.Addr().Unmap(); ip.IsLoopback() || ip.IsUnspecified() {
			return nil, invalid(fmt.Sprintf("apiServer[%d]", i),
				"apiServer contains %s, at which a pod reaches only itself: use each IP:PORT that "+
					"`kubectl --context CONTEXT get service,endpointslice -n default kubernetes` shows, not the address in your kubeconfig", text)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

// printable returns the stack's objects as YAML for the user, and logs the warning that a deployment would.
func printable(objects kube.Objects) ([]byte, error) {
	if err := stack.WarnOfLowLimit(slog.Default(), objects); err != nil {
		return nil, err
	}
	return objects.YAML()
}
