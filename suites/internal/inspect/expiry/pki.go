package expiry

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// maxPerMount limits the issuers, and the roles, that are read from one PKI mount.
const maxPerMount = 25

// PKI evaluates the issuers and the CRL of each PKI mount.
func (r Reader) PKI(ctx context.Context) (result assess.Result) {
	mounts, err := r.Client.Sys().ListMountsWithContext(ctx)
	if err != nil {
		result.Unchecked("PKI issuers", err)
		return result
	}
	return r.each(ctx, "PKI mounts", mountsOf(mounts, "pki"), walk.MaxMounts, func(ctx context.Context, path string) (assess.Result, error) {
		return r.pkiMount(ctx, path, mounts[path])
	})
}

// pkiIssuer is one CA of a PKI mount.
type pkiIssuer struct {
	id, name  string
	isDefault bool
	// chain starts with the issuer's own certificate.
	chain []*x509.Certificate
}

func (r Reader) pkiMount(ctx context.Context, mount string, settings *api.MountOutput) (result assess.Result, err error) {
	issuers, total, err := r.issuers(ctx, mount)
	if err != nil || len(issuers) == 0 {
		return result, err
	}
	result.Cover(report.Coverage{What: "issuers of " + mount, Checked: len(issuers), Total: total})
	roles, coverage, err := r.pkiRoles(ctx, mount, settings)
	result.Cover(coverage)
	// A policy names each PKI mount. Until an issuer is about to expire, a missing one is not worth an inconclusive result.
	denied := target.Denied(err)
	if denied { // Vault's response names neither the policy nor the fix
		err = fmt.Errorf("the token may not read the mount's roles: repeat the PKI lines of the audit policy for it%.0w", err)
	}
	if denied && !slices.ContainsFunc(issuers, func(i pkiIssuer) bool { return i.chain[0].NotAfter.Sub(r.Now) < notice }) {
		result.NotTested("cannot check whether the certificates of PKI mount %s would outlast their issuer: repeat the PKI lines of the audit policy for it", mount)
	} else {
		result.Unchecked("whether an expiring issuer of "+mount+" is in use", err)
	}
	for _, one := range issuers {
		expires, issuing := one.evaluate(mount, roles, denied, r.Now), r.issuingEnds(ctx, mount, one, roles)
		if len(issuing.Defects) > 0 { // it has both dates
			expires.Defects, expires.Warnings = nil, nil
		}
		result.Add(expires, issuing)
	}
	if !slices.ContainsFunc(issuers, func(i pkiIssuer) bool { return i.isDefault }) {
		return result, nil
	}
	crl, err := r.crl(ctx, mount)
	result.Add(crl)
	return result, err
}

// issuers reads the default issuer first. Vault serves these paths without a token.
func (r Reader) issuers(ctx context.Context, mount string) (issuers []pkiIssuer, total int, err error) {
	list, err := r.Client.Logical().ListWithContext(ctx, mount+"issuers")
	if err != nil {
		return nil, 0, fmt.Errorf("listing the issuers: %w", err)
	}
	if list == nil {
		return nil, 0, nil
	}
	for _, id := range walk.Strings(list.Data["keys"]) {
		info := walk.Fields(list.Data).Object("key_info").Object(id)
		one := pkiIssuer{id: id, name: info.Text("issuer_name"), isDefault: info["is_default"] == true}
		if one.isDefault {
			issuers = slices.Insert(issuers, 0, one)
		} else {
			issuers = append(issuers, one)
		}
	}
	total, issuers = len(issuers), issuers[:min(len(issuers), maxPerMount)]
	for i := range issuers {
		found, err := r.read(ctx, mount+"issuer/"+issuers[i].id+"/json")
		if err != nil {
			return nil, 0, err
		}
		for _, text := range append([]string{found.Text("certificate")}, walk.Strings(found["ca_chain"])...) {
			issuers[i].chain = append(issuers[i].chain, issuer.Certificates([]byte(text))...)
		}
	}
	return slices.DeleteFunc(issuers, func(i pkiIssuer) bool { return len(i.chain) == 0 }), total, nil
}

func (i pkiIssuer) signsFor(role pkiRole) bool {
	return role.issuer == i.id || role.issuer == i.name || role.issuer == "default" && i.isDefault
}

func (i pkiIssuer) place(mount string) string {
	return "PKI issuer " + mount + "issuer/" + cmp.Or(i.name, i.id)
}

// firstToExpire follows the chain to the root. Where a parent was reissued or cross-signed, the longer one counts.
func (i pkiIssuer) firstToExpire() *x509.Certificate {
	first, child := i.chain[0], i.chain[0]
	for range i.chain {
		parent := Last(slices.DeleteFunc(slices.Clone(i.chain), func(c *x509.Certificate) bool { return child.CheckSignatureFrom(c) != nil }))
		if parent == nil || slices.Equal(child.RawIssuer, child.RawSubject) {
			break
		}
		child = parent
		if parent.NotAfter.Before(first.NotAfter) {
			first = parent
		}
	}
	return first
}

// evaluate ignores the expiry of a retired issuer, which is neither the default nor referenced by a role. If the roles
// are hidden, the default issuer counts as used until it has expired, after which the mount may be abandoned.
func (i pkiIssuer) evaluate(mount string, roles []pkiRole, hidden bool, now time.Time) assess.Result {
	used := slices.ContainsFunc(roles, i.signsFor) || hidden && i.isDefault && now.Before(i.chain[0].NotAfter)
	ca := Certificate{
		Certificate: i.firstToExpire(), Place: i.place(mount), Manual: true,
		Fix: "rotate the issuer, because Vault cannot issue a certificate that outlasts it",
	}
	// Clients may trust a reissued parent that this mount does not have.
	ca.InUse = used && ca.Certificate == i.chain[0]
	result := ca.Evaluate(now)
	switch {
	case used || i.isDefault:
		return result
	case now.After(ca.NotAfter):
		return assess.Result{}
	}
	return assess.Result{Rows: result.Rows}
}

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
func (r Reader) issuingEnds(ctx context.Context, mount string, i pkiIssuer, roles []pkiRole) (result assess.Result) {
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
