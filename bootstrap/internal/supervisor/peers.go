package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
)

const (
	// notifyTimeout bounds a notification, and requestTimeout a request for which a peer runs tests.
	notifyTimeout, requestTimeout = time.Second, 4 * time.Second
	responseLimit                 = 4 << 10
)

// peers are the sidecars of the other pods.
type peers struct {
	addresses []string
	client    *http.Client
}

// connectPeers also trusts the CA with which Vault started, because the mounted one may be damaged.
func (c container) connectPeers() peers {
	state := c.control.State()
	// All pods share one certificate. Without a CA, the configuration is nil, and each request reports the failure.
	config, _ := podtls.Trust([]byte(state.Process.CA+"\n"+c.read(caFile)), "127.0.0.1")
	return peers{state.PeerAddresses(), &http.Client{Transport: &http.Transport{TLSClientConfig: config}}}
}

func (p peers) request(ctx context.Context, timeout time.Duration, method, address string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := p.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, responseLimit))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", address, strings.TrimSpace(string(body)))
	}
	return body, err
}

// notify reports to all peers that this pod has no sidecar, and returns the first one that could lead.
func (p peers) notify(ctx context.Context) (address string, err error) {
	type response struct {
		address string
		err     error
	}
	responses := make(chan response, len(p.addresses))
	for _, address := range p.addresses {
		go func() {
			_, err := p.request(ctx, notifyTimeout, http.MethodPost, address+control.AlonePath)
			responses <- response{address, err}
		}()
	}
	err = errors.New("no peer with a sidecar could lead")
	for range p.addresses {
		r := <-responses
		if r.err == nil {
			return r.address, nil
		}
		err = fmt.Errorf("%w; %w", err, r.err)
	}
	return "", err
}

// stepDown has one peer request the step-down. Vault would keep a second request until it is active again.
func (p peers) stepDown(ctx context.Context) error {
	address, err := p.notify(ctx)
	if err == nil {
		_, err = p.request(ctx, requestTimeout, http.MethodPost, address+control.StepDownPath)
	}
	return err
}

// canElect reports whether both peers confirm that their Vaults could serve without this pod.
func (p peers) canElect(ctx context.Context, pod string) bool {
	query := url.Values{"thorough": {"true"}, "pod": {pod}}.Encode()
	for _, address := range p.addresses {
		var report struct{ Available, FastDisk, ReachesRaft bool }
		body, err := p.request(ctx, requestTimeout, http.MethodGet, address+control.ReportPath+"?"+query)
		if err == nil {
			err = json.Unmarshal(body, &report)
		}
		if err != nil || !report.Available || !report.FastDisk || !report.ReachesRaft {
			return false
		}
	}
	return len(p.addresses) == quorumPeers
}
