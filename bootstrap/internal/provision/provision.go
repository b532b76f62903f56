// Package provision reconciles an unsealed Vault's policies, token roles and audit devices, and the tokens in the key
// store: two, plus a third if snapshots are enabled. It reads before it writes, so it changes nothing on a provisioned
// Vault.
//
// The root token is needed only initially. Once provisioning is complete, it is revoked and its version in the key
// store is destroyed. The provisioner token then issues its own successor and the other tokens, each through a token
// role that restricts them. Drift that only a root token can fix is reported with the command that generates one. A
// root token found in the key store is used and revoked again.
//
// Every step is idempotent, and a crash between any two leaves a working token in the key store:
//
//	create the token in Vault    expires unused after a period if nothing follows
//	store it as a new version    readers find two versions, both valid
//	read it back, look it up
//	disable the old version      its token is not revoked, so clients can keep
//	                             using it for a period
package provision

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Provisioner provisions one Vault.
type Provisioner struct {
	Vault    *vault.Client
	Ring     *keys.Ring
	Policies map[string]string // name to HCL
	// PolicyDir, if set, replaces Policies at each pass.
	PolicyDir string
	Period    time.Duration // of the tokens
	// HandoverPeriod is the handover token's period, if longer than Period. That token and the unseal keys let
	// break-glass recover a Vault that was down for longer than Period.
	HandoverPeriod time.Duration
	// MaxAge is the age at which a token is replaced; 0 means never.
	MaxAge time.Duration
	// AuditFiles are paths on Vault's side, or "stdout"; one file device each.
	AuditFiles []string
	KeepRoot   bool // leave the root token alive
	Snapshots  bool // keep a token that takes snapshots, too
	// Pod and Namespace identify this pod in suggested commands. Either may be empty.
	Pod, Namespace string
	// Holder identifies this deployment in the claim (see keys.FirstHolder). It is empty without Kubernetes.
	Holder string
	Copy   bool // see keys.User
	Log    *slog.Logger

	shared bool   // another deployment uses the same secrets
	prefix string // of the names of the policies and token roles
}

// recheckInterval is the delay before the next pass after warnings, because an administrator may have generated a
// root token.
const recheckInterval = time.Minute

// deniedRetryInterval is the delay after a denied key store write. Each attempt leaves a token that stays valid for a
// period.
const deniedRetryInterval = time.Hour

// Result of a pass.
type Result struct {
	RenewIn time.Duration // until the next pass is due
	// Reservation describes what could not be checked or fixed although the provisioner token is valid.
	Reservation string
	// Denied is the key store's permission error, if any, while the provisioner token is valid.
	Denied error
	// Tokens holds the expiry of each valid token, by role name. It is nil if unknown, and may be set with an error.
	Tokens map[string]time.Time
}

// asError returns the reservation as an error, or nil if there is none.
func (r Result) asError() error {
	if r.Reservation == "" {
		return nil
	}
	return errors.New(r.Reservation)
}

// ErrDead means that there is no valid provisioner token.
var ErrDead = errors.New("the provisioner token in the key store is no longer valid")

// Ensure checks everything, fixes drift, and renews tokens that are due.
//
// ErrDead means that there is no valid provisioner token. Any other error means that this is unknown, or that the
// caller should retry soon.
func (p *Provisioner) Ensure(ctx context.Context) (Result, error) {
	have, err := p.lookupAll(ctx)
	// Renew first, so that unrelated failures cannot let a token expire.
	late := p.renew(ctx, have)
	if err != nil {
		return Result{}, errors.Join(err, late)
	}
	r, err := p.ensure(ctx, have)
	r.Tokens = have.last()
	switch {
	case err != nil && !have.of(provisioner).alive:
		err = fmt.Errorf("%w: %w", ErrDead, errors.Join(err, late))
	case late != nil:
		err = errors.Join(late, err, r.asError()) // the drift may be the cause
	}
	return r, err
}

func (p *Provisioner) ensure(ctx context.Context, have tokens) (Result, error) {
	// The tokens were just read, so an unavailable claim means that a region is down, which also fails every write.
	standing, outage := p.announce(ctx)
	if !standing.MayWrite() {
		return Result{RenewIn: min(have.due(), recheckInterval), Reservation: standing.Err().Error()}, nil
	}
	if outage != nil && (!errors.Is(outage, custody.ErrUnavailable) || !have.of(provisioner).alive) {
		return Result{}, outage
	}
	root, err := p.root().find(ctx)
	if err != nil {
		return Result{}, err
	}
	if root.client == nil && !have.of(provisioner).alive {
		return Result{}, fmt.Errorf("secret %s needs a new token, but no root token is available to create it (%s): %s",
			p.Ring.Provisioner(), root.why, p.remediation())
	}
	if err := p.findPrefix(ctx, root.client, have); err != nil {
		return Result{}, err
	}
	if p.PolicyDir != "" {
		p.Policies, err = policies.Load(p.PolicyDir)
		if err != nil {
			return Result{}, err
		}
	}
	var warn warnings
	if root.client != nil {
		err = p.establish(ctx, root.client)
	} else {
		err = p.compare(ctx, have.of(provisioner).client, root.why, &warn)
	}
	if err != nil {
		return Result{}, err
	}
	if outage != nil {
		// Each attempt to replace a token would leave one that is valid, but not stored.
		warn.add("cannot verify that the initialization claim lists this Vault; until the key store recovers, no token is "+
			"replaced or revoked, and no other Vault is superseded: %s", outage)
	} else if err := p.updateTokens(ctx, root, have, &warn); err != nil {
		return Result{}, err
	}
	r := Result{RenewIn: min(have.due(), p.oldest(have)), Reservation: strings.Join(warn.texts, "; "), Denied: warn.denied}
	switch {
	case warn.left:
		r.RenewIn = min(r.RenewIn, deniedRetryInterval)
	case r.Reservation != "":
		r.RenewIn = min(r.RenewIn, recheckInterval)
	}
	return r, nil
}

// updateTokens replaces the tokens that need it, and then retires the root token.
func (p *Provisioner) updateTokens(ctx context.Context, root rootFound, have tokens, warn *warnings) error {
	if err := p.replace(ctx, root, have, warn); err != nil {
		return err
	}
	if p.KeepRoot || !root.found {
		return nil
	}
	err := p.root().Retire(ctx)
	if errors.Is(err, custody.ErrDenied) { // retrying does not help
		warn.add("%s", err)
		warn.denied = errors.Join(warn.denied, err)
		return nil
	}
	return err
}

// announce evaluates the claim, and lists this Vault there before it writes to the key store.
func (p *Provisioner) announce(ctx context.Context) (keys.Standing, error) {
	user := keys.User{Ring: p.Ring, Holder: p.Holder, Copy: p.Copy}
	history, err := user.Read(ctx, nil)
	if err == nil {
		_, others := history.Users(keys.DeploymentOf(p.Holder))
		p.shared = len(others) > 0
		err = user.Announce(ctx, history)
	}
	if errors.Is(err, custody.ErrDenied) || errors.Is(err, custody.ErrCorrupt) {
		err = nil // retrying does not help, and the sidecar logs it
	}
	return user.Standing(history), err
}

func (p *Provisioner) root() *RootToken {
	return &RootToken{Vault: p.Vault, Ring: p.Ring, Log: p.Log, shared: p.shared}
}

// establish writes the configuration that requires the root token.
func (p *Provisioner) establish(ctx context.Context, root *api.Client) error {
	if err := p.policies(ctx, root); err != nil {
		return err
	}
	if err := p.roles(ctx, root); err != nil {
		return err
	}
	return p.audit(ctx, root)
}

// warnings are nonfatal problems, reported in Result.Reservation.
type warnings struct {
	texts  []string
	denied error // the key store's permission error
	left   bool  // a token that could not be stored is still valid
}

func (w *warnings) add(format string, args ...any) {
	w.texts = append(w.texts, fmt.Sprintf(format, args...))
}

// remediation tells an administrator how to provide a root token.
func (p *Provisioner) remediation() string {
	return "run \"" + Command(p.Namespace, p.Pod) + "\", which generates a root token from the unseal keys (sys/generate-root) and stores it in secret " +
		p.Ring.Root() + "; the sidecar then uses that token to fix the problem and revokes it"
}

// Command returns the command that generates a root token from the unseal keys. It must run in the active pod.
func Command(namespace, pod string) string {
	if pod == "" {
		pod = "<pod of the active Vault>"
	}
	if namespace != "" {
		pod = "-n " + namespace + " " + pod
	}
	return "kubectl --context CONTEXT exec " + pod + " -c bootstrap -- /usr/local/bin/bootstrap break-glass"
}
