// Package provision creates and removes the mounts, policy and token that a run's clients use in Vault.
package provision

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Name is the path of the load's kv mount and the name prefix of its policy and token role. The stack's provisioner
// policy allows only this name.
const Name = "vaultproof-probe"

// mountDescription proves that a killed run, of any release, left a mount.
const mountDescription = "load of vaultproof, safe to delete"

// The load's secrets engines in addition to kv.
const (
	transitMount = Name + "-transit"
	sshMount     = Name + "-ssh"
)

// probePolicy allows the load only to use its own mounts, create child tokens with no additional permissions, manage
// its own leases, and read the Raft term.
const probePolicy = `path "` + Name + `/data/*" { capabilities = ["create", "read", "update"] }
path "` + Name + `/config" { capabilities = ["create", "update"] }
path "` + Name + `/metadata/*" { capabilities = ["read", "list", "delete"] }
path "` + transitMount + `/encrypt/` + probe.TransitKey + `" { capabilities = ["create", "update"] }
path "` + transitMount + `/decrypt/` + probe.TransitKey + `" { capabilities = ["update"] }
path "` + sshMount + `/roles/` + probe.LeaseRole + `" { capabilities = ["create", "update"] }
path "` + sshMount + `/creds/` + probe.LeaseRole + `" { capabilities = ["update"] }
path "auth/token/create" { capabilities = ["update"] }
path "auth/token/lookup-self" { capabilities = ["read"] }
path "auth/token/renew-self" { capabilities = ["update"] }
path "auth/token/revoke-self" { capabilities = ["update"] }
path "sys/leases/lookup" {
  capabilities = ["update"]
  allowed_parameters = { "lease_id" = ["` + sshMount + `/*"] }
}
path "sys/leases/revoke" {
  capabilities = ["update"]
  allowed_parameters = { "lease_id" = ["` + sshMount + `/*"], "sync" = [] }
}
path "sys/storage/raft/autopilot/state" { capabilities = ["read"] }
`

// Access holds the load's resources in Vault and the settings to reach them.
type Access struct {
	// Options configures the clients: addresses, certificates, pods, and the load's mount, engines and token. The
	// token is never printed.
	probe.Options
	// LeftOut lists the operations that the target does not allow, with the reasons.
	LeftOut []string

	target *target.Target
	run    time.Duration // the maximum duration of the load
	ends   time.Time     // when the token expires
	mounts []vaultclient.Mount
}

// TokenTTL returns the token TTL for a load that lasts up to run. It adds a margin, because every operation fails
// without the token. The token is not renewed, and is revoked at the end so that it does not outlive the run.
func TokenTTL(run time.Duration) time.Duration { return run + time.Hour }

// Load uses the provisioner token to create a kv mount, a policy and a token for a load that lasts up to run. It also
// mounts the other secrets engines if permitted, and replaces the leftovers of a crashed run.
func Load(ctx context.Context, t *target.Target, run time.Duration) (*Access, error) {
	clients, err := clientsOf(ctx, t)
	if err != nil {
		return nil, err
	}
	p := &Access{Options: clients, target: t, run: run}
	err = t.WithProvisioner(ctx, func(c *api.Client) error {
		err := p.prepare(ctx, c)
		if err != nil {
			undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
			defer cancel()
			_ = p.removeOnce(undo, c) // the next run replaces what is left
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("preparing Vault for the test load with the provisioner token: %w", err)
	}
	return p, nil
}

// Expires returns the earliest time at which the load's token expires.
func (p *Access) Expires() time.Time { return p.ends }

// Expired returns an error, with the fix, if the load's token had expired by the given time. Vault rejects every
// operation after that.
func (p *Access) Expired(by time.Time) error {
	if by.Before(p.ends) {
		return nil
	}
	return fmt.Errorf("the test load's token expired at %s because Vault limits token lifetimes: "+
		"raise max_lease_ttl, in Vault's configuration or on auth/token, to %s, or shorten the run",
		p.ends.UTC().Format(time.TimeOnly), TokenTTL(p.run))
}

// prepare creates the mounts, the policy and the token. c must use the provisioner token.
func (p *Access) prepare(ctx context.Context, c *api.Client) error {
	if err := p.mountEmpty(ctx, c, Name, &api.MountInput{Type: "kv", Options: map[string]string{"version": "2"}}); err != nil {
		return err
	}
	requestedAt := time.Now()
	auth, err := target.MakeToken(ctx, c, Name, probePolicy, TokenTTL(p.run).String())
	if err != nil {
		return err
	}
	p.Token = auth.ClientToken
	ttl := time.Duration(auth.LeaseDuration) * time.Second
	p.ends = requestedAt.Add(ttl)
	if ttl < p.run {
		p.LeftOut = append(p.LeftOut, fmt.Sprintf(
			"all operations later than %s from now: Vault's max_lease_ttl does not allow a longer token lifetime", ttl))
	}
	load, err := c.Clone()
	if err != nil {
		return fmt.Errorf("creating a client with the test load's token: %w", err)
	}
	load.SetToken(p.Token)
	// A new kv mount briefly rejects writes while it initializes.
	if err := firstWrite(ctx, load, Name+"/data/ready", map[string]any{"data": map[string]any{"ready": true}}); err != nil {
		return err
	}
	// The load never reads old versions. By default Vault keeps ten per key and deletes them one by one on unmount,
	// which adds 30 s to every run.
	if _, err := load.Logical().WriteWithContext(ctx, Name+"/config", map[string]any{"max_versions": 1}); err != nil {
		return fmt.Errorf("setting max_versions to 1 on %s/: %w", Name, err)
	}
	p.addEngines(ctx, c, load)
	return nil
}

// engine is an optional secrets engine of the load.
type engine struct {
	kind  string // of operations that need it
	path  string
	input api.MountInput
	// first is written with the token of the load before anything else.
	first string
	data  map[string]any
	ready func(*probe.Engines)
}

// engines returns the optional engines.
func engines(ttl string) []engine {
	return []engine{
		{
			kind: "transit", path: transitMount, input: api.MountInput{Type: "transit"},
			first: transitMount + "/encrypt/" + probe.TransitKey, data: map[string]any{"plaintext": "cmVhZHk="},
			ready: func(e *probe.Engines) { e.Transit = transitMount },
		},
		{
			// One-time passwords generate leases without connecting to any host.
			kind: "leases", path: sshMount,
			input: api.MountInput{Type: "ssh", Config: api.MountConfigInput{DefaultLeaseTTL: "1h", MaxLeaseTTL: ttl}},
			first: sshMount + "/roles/" + probe.LeaseRole,
			data:  map[string]any{"key_type": "otp", "default_user": "nobody", "cidr_list": probe.LeaseHost + "/32"},
			ready: func(e *probe.Engines) { e.SSH = sshMount },
		},
	}
}

// addEngines mounts the optional engines. If the target does not allow one, the load omits its operations.
func (p *Access) addEngines(ctx context.Context, provisioner, load *api.Client) {
	for _, e := range engines(TokenTTL(p.run).String()) {
		err := p.mountEmpty(ctx, provisioner, e.path, &e.input)
		if err == nil {
			err = firstWrite(ctx, load, e.first, e.data)
		}
		if err != nil {
			p.LeftOut = append(p.LeftOut, fmt.Sprintf("%s: %v", e.kind, err))
			continue
		}
		e.ready(&p.Engines)
	}
}

// mountEmpty mounts an empty engine. It deletes the leftovers of a crashed run, because the load assumes that it wrote
// every key and would find unknown versions. The mount is local, so performance replication does not forward its
// writes to another cluster, and a run on that cluster has its own mount.
func (p *Access) mountEmpty(ctx context.Context, c *api.Client, path string, input *api.MountInput) error {
	input.Description, input.Local = mountDescription, true
	mount, err := vaultclient.CreateMount(ctx, c, path, input)
	if vaultclient.HasStatus(err, http.StatusBadRequest) { // the path is in use
		if err := sweep(ctx, c, mount); err != nil {
			return err
		}
		mount, err = vaultclient.CreateMount(ctx, c, path, input)
	}
	// After any other error, Vault may have mounted the engine.
	if !vaultclient.HasStatus(err, http.StatusBadRequest) && !vaultclient.Forbidden(err) {
		p.mounts = append(p.mounts, mount)
	}
	return err
}

// sweep unmounts the leftovers of a crashed run, retrying until sweepTimeout. A 403 is not retried.
func sweep(ctx context.Context, c *api.Client, leftover vaultclient.Mount) error {
	defer c.SetClientTimeout(c.ClientTimeout())
	c.SetClientTimeout(unmountTimeout)
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	retry := kube.Retry{Interval: time.Second, Permanent: func(err error) bool { return vaultclient.Forbidden(err) || owned.IsKept(err) }}
	err := retry.Do(ctx, func(ctx context.Context) error { return leftover.Remove(ctx, c) })
	switch path := leftover.Path; {
	case owned.IsKept(err):
		return fmt.Errorf("the test load needs the path %s/: move what is mounted there with `vault secrets move`, or disable it: %w",
			path, err)
	case err != nil:
		return fmt.Errorf("the path %s/ is in use: %w; if an earlier run left it, repeat \"vault secrets disable %s\" until it succeeds",
			path, errors.Join(ctx.Err(), err), path)
	}
	return nil
}

// firstWrite writes to a possibly new mount and retries while it initializes. A 403 is not retried.
func firstWrite(ctx context.Context, load *api.Client, path string, data map[string]any) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	err := kube.Retry{Interval: 250 * time.Millisecond, Permanent: vaultclient.Forbidden}.Do(ctx, func(ctx context.Context) error {
		_, err := load.Logical().WriteWithContext(ctx, path, data)
		return err
	})
	if err != nil {
		return fmt.Errorf("waiting for the first write to %s: %w", path, errors.Join(ctx.Err(), err))
	}
	return nil
}

const (
	// undoTimeout limits the cleanup after a failed setup, when the mounts are almost empty.
	undoTimeout = 10 * time.Second
	// unmountTimeout limits one unmount attempt. Vault deletes each key version through Raft and aborts the request
	// after 90 s or when the client disconnects. The mount is unusable until all are deleted, and the next attempt
	// resumes where the last one stopped.
	unmountTimeout = 90 * time.Second
	// removeTimeout limits the cleanup at the end of a run. The next run removes anything that remains.
	removeTimeout = 3 * time.Minute
	// sweepTimeout limits the removal of an earlier run's mounts. Twelve hours of journals take most of it if a Raft
	// write takes 10 ms.
	sweepTimeout = 30 * time.Minute
)

// Remove deletes everything that Load created, starting with the token, its children and their leases. It retries
// for three minutes, because a failover may be in progress. It is idempotent. It keeps what an operator has replaced or
// changed, and logs a warning.
func (p *Access) Remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	err := kube.Retry{Interval: time.Second}.Do(ctx, func(ctx context.Context) error {
		return p.target.WithProvisioner(ctx, func(c *api.Client) error { return p.removeOnce(ctx, c) })
	})
	if err != nil {
		return fmt.Errorf("removing the test load's resources from Vault: %w", errors.Join(ctx.Err(), err))
	}
	return nil
}

// removeOnce makes one cleanup attempt. c must use the provisioner token.
func (p *Access) removeOnce(ctx context.Context, c *api.Client) error {
	c.SetClientTimeout(unmountTimeout)
	var errs []error
	if err := vaultclient.RevokeToken(ctx, c, p.Token); err != nil {
		errs = append(errs, fmt.Errorf("revoking the test load's token: %w", err))
	}
	errs = append(errs, target.RemoveRole(ctx, c, Name))
	var left []vaultclient.Mount
	for _, mount := range p.mounts {
		if err := owned.Warn(mount.Remove(ctx, c)); err != nil {
			errs, left = append(errs, err), append(left, mount)
		}
	}
	p.mounts = left
	return errors.Join(errs...)
}

// CheckToken verifies, without changing anything, that a token with the permissions that Load needs is available. An
// unresponsive Vault is not an error here, because the checks report it.
func CheckToken(ctx context.Context, t *target.Target) error {
	const fix = "pass --token-file with a token that has the policy of `vaultproof setup failover --policy`"
	token, err := t.ProvisionerToken(ctx)
	if err != nil {
		return errors.New("the test load requires a Vault token: " + fix)
	}
	clear(token)
	err = t.WithProvisioner(ctx, func(c *api.Client) error { return target.Grants(ctx, c, "sys/mounts/"+Name, "update", "delete") })
	if vaultclient.Forbidden(err) {
		return errors.New("the token is invalid or expired, or has the wrong policy (HTTP 403 from sys/capabilities-self): " + fix)
	}
	if errors.Is(err, target.ErrNoPrivilege) {
		return fmt.Errorf("%w: %s", err, fix)
	}
	return nil
}
