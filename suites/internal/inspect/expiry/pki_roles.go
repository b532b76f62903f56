package expiry

import (
	"cmp"
	"context"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// systemMaxTTL is Vault's default for a mount without a max TTL of its own.
const systemMaxTTL = 32 * assess.Day

// pkiRole is a role of a PKI mount.
type pkiRole struct {
	path, issuer string
	// ttl is the lifetime of a certificate for a request without one; 0 if the role leaves it to the client or the mount.
	ttl    time.Duration
	stores bool
}

// pkiRoles returns the roles of a mount, as far as they can be read.
func (r Reader) pkiRoles(ctx context.Context, path string, mount *api.MountOutput) (roles []pkiRole, coverage report.Coverage, failed error) {
	names, failed := walk.Keys(ctx, r.Client, path+"roles")
	coverage = report.Coverage{What: "roles of " + path, Checked: min(len(names), maxPerMount), Total: len(names)}
	limit := cmp.Or(time.Duration(mount.Config.MaxLeaseTTL)*time.Second, systemMaxTTL)
	for _, name := range names[:coverage.Checked] {
		if role, err := r.read(ctx, path+"roles/"+name); err != nil {
			failed = err
		} else if role != nil {
			ttl := min(role.Seconds("ttl"), limit)
			roles = append(roles, pkiRole{path + "roles/" + name, cmp.Or(role.Text("issuer_ref"), "default"), ttl, role["no_store"] != true})
		}
	}
	return roles, coverage, failed
}

// issuingEnds reports a role that soon cannot issue, because its certificates would outlast the issuer.
func (r Reader) issuingEnds(ctx context.Context, mount string, i issuer, roles []pkiRole) (result assess.Result) {
	own := i.chain[0]
	var longest pkiRole
	for _, role := range roles {
		// A TTL that never fitted shows that the clients request a shorter one.
		if i.signsFor(role) && role.ttl > longest.ttl && role.ttl < own.NotAfter.Sub(own.NotBefore)-time.Minute {
			longest = role
		}
	}
	ends := own.NotAfter.Add(-longest.ttl)
	overdue := Overdue(own.NotBefore, ends, r.Now)
	if longest.ttl == 0 || r.Now.After(own.NotAfter) || !overdue && ends.Sub(r.Now) >= min(notice, ends.Sub(own.NotBefore)/4) {
		return result
	}
	// With truncate or permit, Vault issues until the issuer expires.
	settings, err := r.read(ctx, mount+"issuer/"+i.id)
	if behavior := settings.Text("leaf_not_after_behavior"); behavior == "truncate" || behavior == "permit" {
		return result
	}
	result.Unchecked("whether "+i.place(mount)+" shortens the certificates that would outlast it", err)
	verb := "stops"
	if r.Now.After(ends) {
		verb = "stopped"
	}
	result.Row(report.Expiry{Kind: "PKI role", Name: longest.path, At: ends, Detail: "its certificates would outlast the issuer"})
	result.FailIf(endsSoon.Of(longest.path), overdue && err == nil, "issuing with %s %s on %s, because its TTL of %s would outlast %s, which expires on %s: rotate the issuer",
		longest.path, verb, assess.When(ends, r.Now), assess.Span(longest.ttl), i.place(mount), assess.When(own.NotAfter, r.Now))
	return result
}
