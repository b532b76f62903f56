// Command checkout is an application that uses Vault directly. /pay needs Vault for each request, and /price serves a
// cached secret. $BUG enables one of four bugs that real applications have had.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"
)

type bug string

const (
	renewalStops bug = "renewal"    // token renewal stops after one error
	neverLogsIn  bug = "login"      // it never logs in again
	cacheExpires bug = "cache"      // its cache expires after 20 s
	staysSilent  bug = "connection" // it keeps a connection that has gone silent
)

type app struct {
	bug   bug
	vault *api.Client
	cache atomic.Pointer[cached]
}

type cached struct {
	secret  *api.KVSecret
	fetched time.Time
}

func main() {
	a := &app{bug: bug(os.Getenv("BUG"))}
	switch a.bug {
	case "", renewalStops, neverLogsIn, cacheExpires, staysSilent:
	default:
		log.Fatalf("BUG is %q: use renewal, login, cache or connection", a.bug)
	}
	if err := a.connect(); err != nil {
		log.Fatal(err)
	}
	for a.logIn() != nil { // Vault may be down when the pod starts
		time.Sleep(time.Second)
	}
	go a.renewToken()
	go a.refreshCache()
	http.HandleFunc("/pay", a.pay)
	http.HandleFunc("/price", a.price)
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// connect reads Vault's address and CA from the environment.
func (a *app) connect() (err error) {
	config := api.DefaultConfig()
	if config.Error != nil {
		return config.Error
	}
	config.Timeout, config.MaxRetries = 2*time.Second, 0
	transport := config.HttpClient.Transport.(*http.Transport)
	if a.bug == staysSilent {
		// No pings, and a wrapper, as for tracing, that hides CloseIdleConnections from the client.
		config.HttpClient.Transport = struct{ http.RoundTripper }{transport}
	} else {
		transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second}
	}
	a.vault, err = api.NewClient(config)
	return err
}

func (a *app) logIn() error {
	jwt, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/token")
	if err != nil {
		log.Fatal(err)
	}
	path := "auth/" + os.Getenv("VAULT_AUTH_MOUNT") + "/login"
	login, err := a.vault.Logical().Write(path, map[string]any{"role": os.Getenv("VAULT_ROLE"), "jwt": string(jwt)})
	if err != nil {
		log.Print("logging in: ", err)
		return err
	}
	a.vault.SetToken(login.Auth.ClientToken)
	return nil
}

// renewToken renews every second, so that even a short failover makes a renewal fail.
func (a *app) renewToken() {
	for range time.Tick(time.Second) {
		_, err := a.vault.Auth().Token().RenewSelf(0)
		if err == nil {
			continue
		}
		log.Print("renewing the token: ", err)
		if a.bug == renewalStops {
			return
		}
		response, responded := errors.AsType[*api.ResponseError](err)
		if responded && response.StatusCode == http.StatusForbidden && a.bug != neverLogsIn {
			_ = a.logIn() // the next renewal retries
		}
	}
}

func (a *app) refreshCache() {
	for ; ; time.Sleep(time.Second) {
		secret, err := a.vault.KVv2(os.Getenv("VAULT_KV")).Get(context.Background(), "price")
		if err == nil {
			a.cache.Store(&cached{secret, time.Now()})
		}
	}
}

func (a *app) price(w http.ResponseWriter, _ *http.Request) {
	maxAge := time.Hour
	if a.bug == cacheExpires {
		maxAge = 20 * time.Second
	}
	entry := a.cache.Load()
	if entry == nil || time.Since(entry.fetched) > maxAge {
		http.Error(w, "the cached price has expired", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, entry.secret.Data["eur"])
}

func (a *app) pay(w http.ResponseWriter, r *http.Request) {
	if _, err := a.vault.KVv2(os.Getenv("VAULT_KV")).Get(r.Context(), "price"); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}
