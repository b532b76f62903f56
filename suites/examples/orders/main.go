// Command orders is an application with dynamic PostgreSQL credentials from Vault.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/jackc/pgx/v5"
)

type app struct {
	vault       *api.Client
	credentials atomic.Pointer[api.Secret]
}

func main() {
	config := api.DefaultConfig()
	config.Timeout, config.MaxRetries = 2*time.Second, 0
	pings := &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second}
	config.HttpClient.Transport.(*http.Transport).HTTP2 = pings
	vault, err := api.NewClient(config)
	if err != nil {
		log.Fatal(err)
	}
	a := &app{vault: vault}
	a.logInUntilDone()
	go a.keepRenewing()
	http.HandleFunc("/orders", a.orders)
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func (a *app) logInUntilDone() {
	for err := a.logIn(); err != nil; err = a.logIn() {
		log.Print("logging in: ", err)
		time.Sleep(time.Second)
	}
}

// logIn also replaces the credentials, because Vault revokes a lease together with the token that requested it.
func (a *app) logIn() error {
	jwt, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/token")
	if err != nil {
		return err
	}
	path := "auth/" + os.Getenv("VAULT_AUTH_MOUNT") + "/login"
	login, err := a.vault.Logical().Write(path, map[string]any{"role": os.Getenv("VAULT_ROLE"), "jwt": string(jwt)})
	if err != nil {
		return err
	}
	a.vault.SetToken(login.Auth.ClientToken)
	credentials, err := a.vault.Logical().Read(os.Getenv("VAULT_DATABASE_CREDS"))
	if err == nil {
		a.credentials.Store(credentials)
	}
	return err
}

// keepRenewing retries after an outage, and logs in again if Vault rejects the token or the lease.
func (a *app) keepRenewing() {
	for range time.Tick(2 * time.Second) {
		_, err := a.vault.Auth().Token().RenewSelf(0)
		if err == nil {
			_, err = a.vault.Sys().Renew(a.credentials.Load().LeaseID, 0)
		}
		if response, ok := errors.AsType[*api.ResponseError](err); ok && response.StatusCode/100 == 4 {
			a.logInUntilDone()
		}
	}
}

// orders connects for each request. $PGHOST and $PGDATABASE select the database.
func (a *app) orders(w http.ResponseWriter, r *http.Request) {
	account := a.credentials.Load().Data
	conn, err := pgx.Connect(r.Context(), fmt.Sprintf("sslmode=require user=%s password=%s", account["username"], account["password"]))
	if err == nil {
		defer conn.Close(r.Context())
		_, err = conn.Exec(r.Context(), "CREATE TABLE IF NOT EXISTS orders (id serial); SELECT count(*) FROM orders")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}
