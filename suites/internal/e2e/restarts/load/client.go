package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
)

// keys is the number of keys that a client writes in rotation. Few keys make the mount quick to delete.
const keys = 50

// client detects lost writes by the versions that Vault assigns: after a loss, a read returns an older version, and the
// next write gets a version that was already acknowledged.
type client struct {
	vault        *api.Client
	route, mount string
	results      *recorder

	mu           sync.Mutex
	acknowledged [keys]int
}

func newClient(config Config, route Route, results *recorder) (*client, error) {
	settings := api.DefaultConfig()
	if settings.Error != nil {
		return nil, settings.Error
	}
	settings.Address, settings.MaxRetries = route.Address, 0
	if route.External {
		// With DisableRedirects, vault/api would report the redirect as an empty response.
		settings.HttpClient.CheckRedirect = func(next *http.Request, _ []*http.Request) error {
			return fmt.Errorf("redirected to %s, which an external client cannot reach", next.URL.Host)
		}
	}
	if err := settings.ConfigureTLS(&api.TLSConfig{CACertBytes: config.CA}); err != nil {
		return nil, err
	}
	if route.HTTP1 {
		trust := settings.TLSConfig()
		trust.NextProtos = nil
		settings.HttpClient.Transport = &http.Transport{TLSClientConfig: trust, MaxIdleConnsPerHost: Rate}
	}
	vault, err := api.NewClient(settings)
	if err != nil {
		return nil, err
	}
	vault.SetToken(config.Token)
	return &client{vault: vault, route: route.Name, mount: config.Mount, results: results}, nil
}

// run starts each request when it is due, even if earlier ones are pending. After stop, it waits for those.
func (c *client) run(ctx context.Context, stop <-chan struct{}) {
	var pending sync.WaitGroup
	defer pending.Wait()
	for i, due := 0, time.Now(); ; i, due = i+1, due.Add(time.Second/Rate) {
		select {
		case <-stop:
			return
		case <-time.After(time.Until(due)):
		}
		pending.Go(func() { c.request(ctx, i) })
	}
}

// request sends and records the request with this number. A key is read halfway between two of its writes.
func (c *client) request(ctx context.Context, number int) {
	r := Request{Route: c.route, Write: number%2 == 0, Start: time.Now()}
	var err error
	if r.Write {
		err = c.write(ctx, number/2%keys)
	} else {
		err = c.read(ctx, (number/2+keys/2)%keys)
	}
	r.Duration = time.Since(r.Start)
	if err != nil {
		r.Error = strings.Join(strings.Fields(err.Error()), " ")
	}
	c.results.add(r)
}

// slowRequest keeps Vault busy with one request for a duration, as a slow database would. Only a failure is recorded.
func (c *client) slowRequest(ctx context.Context, duration time.Duration) {
	start := time.Now()
	query := map[string][]string{"seconds": {fmt.Sprint(duration.Seconds())}}
	response, err := c.vault.Logical().ReadRawWithDataWithContext(ctx, SlowPath, query)
	if err == nil {
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
	}
	if err == nil && time.Since(start) < duration {
		err = errors.New("it ended early")
	}
	if err != nil {
		c.results.add(Request{Route: c.route, Start: start, Error: "the slow request failed: " + err.Error()})
	}
}

func (c *client) eachKey(ctx context.Context, do func(context.Context, int) error) error {
	for key := range keys {
		if err := do(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) name(key int) string { return fmt.Sprintf("%s-%d", c.route, key) }

func (c *client) write(ctx context.Context, key int) error {
	before := c.version(key)
	version, err := versionOf(c.vault.KVv2(c.mount).Put(ctx, c.name(key), map[string]any{"time": time.Now()}))
	if err != nil {
		return err
	}
	if version <= before {
		c.lost("a write", key, version, before)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged[key] = max(c.acknowledged[key], version)
	return nil
}

func (c *client) read(ctx context.Context, key int) error {
	before := c.version(key)
	version, err := versionOf(c.vault.KVv2(c.mount).Get(ctx, c.name(key)))
	if err != nil {
		return err
	}
	if version < before {
		c.lost("a read", key, version, before)
	}
	return nil
}

func versionOf(secret *api.KVSecret, err error) (int, error) {
	if err != nil {
		return 0, err
	}
	if secret.VersionMetadata == nil {
		return 0, errors.New("the response has no version")
	}
	return secret.VersionMetadata.Version, nil
}

// version returns the newest version of a key that Vault has acknowledged.
func (c *client) version(key int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged[key]
}

func (c *client) lost(request string, key, version, acknowledged int) {
	c.results.addLost(fmt.Sprintf("%s: %s of %s returned version %d, but version %d had been acknowledged",
		time.Now().UTC().Format(TimeFormat), request, c.name(key), version, acknowledged))
}
