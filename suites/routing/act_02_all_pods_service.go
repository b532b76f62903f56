package routing

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// forwardedPath is a path that standbys forward. It requires a token, so a denial shows that the request reached the
// active pod.
const forwardedPath = "auth/token/lookup-self"

// endpoint is an address of a Service, and the result of a request to its pod.
type endpoint struct {
	address, owner string // owner is "" if the address is not a Vault pod's
	refused        error  // why the pod does not serve requests
}

// requestEach sends a request to each endpoint of a Service that routes to all pods, which is the default with
// bank-vaults. Every standby must be able to forward requests.
func requestEach(ctx context.Context, t *target.Target, states []target.PodState, ready []target.Endpoint) (endpoints []endpoint, _ error) {
	for _, listed := range ready {
		e := endpoint{address: listed.Address}
		for _, s := range states {
			if !slices.Contains(addressesOf(s), e.address) {
				continue
			}
			e.owner = describePod(s)
			if s.Err != nil {
				return nil, fmt.Errorf("querying pod %s, an endpoint of Service %s: %w", s.Pod.Name, t.ActiveService, s.Err)
			}
			client, closeClient, err := t.Pod(ctx, s.Pod.Name)
			if err != nil {
				return nil, err
			}
			_, err = client.Logical().ReadWithContext(ctx, forwardedPath)
			closeClient()
			e.refused = unserved(err)
		}
		endpoints = append(endpoints, e)
	}
	return endpoints, nil
}

func addressesOf(s target.PodState) []string {
	addresses := []string{s.Pod.Status.PodIP}
	for _, ip := range s.Pod.Status.PodIPs {
		addresses = append(addresses, ip.IP)
	}
	return addresses
}

// unserved interprets the response to a request without a token. It returns nil if Vault rejected the request with a
// client error, or redirected it to the active pod's address.
func unserved(err error) error {
	var response *api.ResponseError
	var redirect *target.RedirectError
	switch {
	case errors.As(err, &response) && response.StatusCode < http.StatusInternalServerError:
		return nil
	case errors.As(err, &redirect) && redirect.URL != nil && redirect.URL.Host != "":
		return nil
	default:
		return err
	}
}

// serveRequests succeeds if every endpoint is a Vault pod that serves requests.
func serveRequests(service string) OmegaMatcher {
	return conformance.Matcher(func(endpoints []endpoint) error {
		if len(endpoints) == 0 {
			return fmt.Errorf("the EndpointSlices of Service %s have no ready address; "+
				"want the addresses of pods that serve clients", service)
		}
		var wrong []string
		for _, e := range endpoints {
			switch {
			case e.owner == "":
				wrong = append(wrong, e.address+" does not belong to a Vault pod")
			case e.refused != nil:
				wrong = append(wrong, fmt.Sprintf("%s (%s) does not serve requests: %s",
					e.address, e.owner, strings.Join(strings.Fields(e.refused.Error()), " ")))
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("Service %s routes clients to %d ready addresses, of which %s; "+
			"each must serve requests or forward them to the active pod", service, len(endpoints), strings.Join(wrong, ", and "))
	})
}

func describePod(s target.PodState) string {
	switch {
	case s.Err != nil:
		return s.Pod.Name + ", not responding"
	case s.Sealed:
		return s.Pod.Name + ", sealed"
	case s.IsSelf:
		return s.Pod.Name + ", active"
	default:
		return s.Pod.Name + ", standby"
	}
}
