package cloudlogin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
)

// MetadataHost is the variable that names Google's metadata server.
const MetadataHost = "GCE_METADATA_HOST"

// GoogleVariables are the variables that [Pod.Google] reads.
var GoogleVariables = []string{MetadataHost}

// Google returns the login for GKE Workload Identity, or for the service account of a node.
func (p Pod) Google() (Login, error) {
	host := p.Variables[MetadataHost]
	if host == "" {
		return nil, &UnnamedError{MetadataHost, "metadata.google.internal"}
	}
	address, err := url.Parse("http://" + host + egress.TokenPath)
	if err != nil || address.Host != host || !validHost(address) {
		return nil, errors.New("invalid " + MetadataHost + ": must be HOST or HOST:PORT")
	}
	// A metadata server that supports scopes then issues a token that no other API accepts.
	address.RawQuery = url.Values{"scopes": {"https://www.googleapis.com/auth/cloudkms"}}.Encode()
	return func(ctx context.Context) (Credential, error) {
		requested := time.Now()
		body, err := p.send(ctx, http.MethodGet, address, http.Header{"Metadata-Flavor": {"Google"}}, "")
		if err != nil {
			return Credential{}, err
		}
		var token struct {
			Value   string `json:"access_token"`
			Seconds int32  `json:"expires_in"`
		}
		err = json.Unmarshal(body, &token)
		if err != nil || token.Value == "" {
			return Credential{}, fmt.Errorf("the response of %s has no access token: check %s", host, MetadataHost)
		}
		return Credential{Token: token.Value, Expiration: requested.Add(time.Duration(token.Seconds) * time.Second)}, nil
	}, nil
}
