package reference

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// CheckClients returns an error unless every client works. The running clients must read a new secret, and PostgreSQL
// must accept Vault Agent's credentials. With each auth method, a new client must log in through the Ingress and use
// every configured secrets engine. Call it when Vault is healthy.
func (v *Vault) CheckClients(ctx context.Context) error {
	heartbeat := rand.Text()
	err := v.AsAdmin(ctx, func(c *api.Client) error {
		_, err := c.Logical().WriteWithContext(ctx, heartbeatPath, fields{"data": fields{"value": heartbeat}})
		return err
	})
	if err != nil {
		return err
	}
	return v.checkClients(ctx, heartbeat)
}

func (v *Vault) checkClients(ctx context.Context, heartbeat string) error {
	// This also waits until the Service and the Ingress route to a new active pod.
	errs := []error{v.waitForRunningClients(ctx, heartbeat)}
	for _, id := range identities {
		if err := v.checkIdentity(ctx, id); err != nil {
			errs = append(errs, fmt.Errorf("client %s with %s auth: %w", id.name, id.method, err))
		}
	}
	return errors.Join(errs...)
}

func (v *Vault) waitForRunningClients(ctx context.Context, heartbeat string) error {
	return poll(ctx, func(ctx context.Context) error {
		for _, client := range []workload{scriptClient, agentClient} {
			content, err := v.exec(ctx, client, "cat", "/secrets/heartbeat")
			if err != nil || !strings.Contains(content, heartbeat) {
				return errors.Join(fmt.Errorf("the client %s has not read the current %s", client.selector, heartbeatPath), err)
			}
		}
		credentials, err := v.exec(ctx, agentClient, "cat", "/secrets/database")
		if err != nil {
			return err
		}
		user, password, _ := strings.Cut(strings.TrimSpace(credentials), " ")
		return v.logInToDatabase(ctx, user, password)
	})
}

func (v *Vault) checkIdentity(ctx context.Context, id identity) error {
	certificate, err := tls.X509KeyPair([]byte(v.ClientCertificate), []byte(v.ClientCertificate))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(v.CA)
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}},
		DialContext:     func(context.Context, string, string) (net.Conn, error) { return v.dialIngress(ctx) },
	}
	defer transport.CloseIdleConnections()
	config := &api.Config{Address: "https://" + Host, HttpClient: &http.Client{Transport: transport}, Timeout: time.Minute}
	client, err := vaultclient.New(config, "")
	if err != nil {
		return err
	}
	if err := v.login(ctx, client, id); err != nil {
		return err
	}
	s := &session{ctx: ctx, client: client}
	v.useEngines(s)
	v.useDatabase(s)
	return errors.Join(s.err, client.Auth().Token().RevokeSelfWithContext(ctx, ""))
}

func (v *Vault) useEngines(s *session) {
	s.write("auth/token/renew-self", nil)
	s.require(s.read("legacy/" + team + "/config").Data["value"] == storedValue, "the KV 1 secret has changed")
	versioned, _ := s.read("secret/data/" + team + "/config").Data["data"].(fields)
	s.require(versioned["value"] == storedValue, "the KV 2 secret has changed")
	_, err := s.client.Logical().ReadWithContext(s.ctx, "secret/data/payroll/config")
	s.require(vaultclient.Forbidden(err), "Vault did not deny access to another team's secret")

	s.field(s.write("transit/encrypt/"+team, fields{"plaintext": storedValue}), "ciphertext")
	decrypted := s.write("transit/decrypt/"+team, fields{"ciphertext": v.Ciphertext})
	s.require(decrypted.Data["plaintext"] == storedValue, "transit returned another plaintext")
	s.field(s.write("pki/issue/services", fields{"common_name": "web." + team + ".test"}), "certificate")
	s.field(s.write("ssh/issue/users", fields{"key_type": "ed25519"}), "signed_key")
	s.field(s.read("totp/code/"+team), "code")
}

// useDatabase creates, renews, uses and revokes an account.
func (v *Vault) useDatabase(s *session) {
	lease := s.read("database/creds/" + team)
	user, password := s.field(lease, "username"), s.field(lease, "password")
	s.write("sys/leases/renew", fields{"lease_id": lease.LeaseID})
	if s.err == nil {
		s.err = v.logInToDatabase(s.ctx, user, password)
	}
	s.write("sys/leases/revoke/"+lease.LeaseID, fields{"sync": true})
}

// logInToDatabase connects to the pod's own address, because PostgreSQL requires no password on the loopback address.
func (v *Vault) logInToDatabase(ctx context.Context, user, password string) error {
	const script = `PGPASSWORD=$1 psql --host="$HOSTNAME" --username="$0" --command="SELECT 1" vault`
	if _, err := v.exec(ctx, postgres, "sh", "-c", script, user, password); err != nil {
		return fmt.Errorf("logging in to PostgreSQL as %s: %w", user, err)
	}
	return nil
}
