package expiry

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// caFields are the settings with the CAs that an auth method trusts for its identity provider, by mount type.
var caFields = map[string][]string{
	"kubernetes": {"kubernetes_ca_cert"},
	"jwt":        {"oidc_discovery_ca_pem", "jwks_ca_pem"},
	"oidc":       {"oidc_discovery_ca_pem", "jwks_ca_pem"},
	"ldap":       {"certificate"},
}

// AuthCertificates evaluates the CAs on which logins depend.
func (r Reader) AuthCertificates(ctx context.Context) (result assess.Result) {
	mounts, err := r.Client.Sys().ListAuthWithContext(ctx)
	if err != nil {
		result.Unchecked("the CAs of auth methods", err)
		return result
	}
	result = r.each(ctx, "auth mounts", mountsOf(mounts, slices.Collect(maps.Keys(caFields))...), walk.MaxMounts, func(ctx context.Context, mount string) (assess.Result, error) {
		return r.providerCAs(ctx, "auth/"+mount, caFields[mounts[mount].Type])
	})
	result.Add(r.trustedCertificates(ctx, mountsOf(mounts, "cert")))
	return result
}

func (r Reader) providerCAs(ctx context.Context, mount string, names []string) (result assess.Result, err error) {
	config, err := r.read(ctx, mount+"config")
	for _, name := range names {
		ca := Certificate{
			Certificate: Last(issuer.Certificates([]byte(config.Text(name)))), Place: name + " in " + mount + "config", Manual: true,
			Fix: "write the current CA to that setting, or logins at this mount fail",
		}
		if ca.Certificate == nil {
			continue
		}
		if ca.overdue(r.Now) {
			roles, err := walk.Keys(ctx, r.Client, mount+"role")
			result.Unchecked("whether the expiring CA of "+mount+" is in use", err)
			ca.InUse = len(roles) > 0 && !strings.HasPrefix(config.Text("kubernetes_host"), "http://")
		}
		result.Add(ca.Evaluate(r.Now))
	}
	return result, err
}

// trustedCertificates evaluates the roles of TLS certificate auth mounts. An expired role may be left over from a
// retired client, so it is a defect only if no role of its mount accepts logins for longer.
func (r Reader) trustedCertificates(ctx context.Context, mounts []string) (result assess.Result) {
	type role struct{ mount, path string }
	var roles []role
	for _, mount := range mounts {
		names, err := walk.Keys(ctx, r.Client, "auth/"+mount+"certs")
		result.Unchecked("auth/"+mount, err)
		for _, name := range names {
			roles = append(roles, role{mount, "auth/" + mount + "certs/" + name})
		}
	}
	type trusted struct {
		mount string
		Certificate
	}
	found, coverage, err := walk.Sample(ctx, r.Rand, "certificate auth roles", roles, walk.MaxRoles, func(ctx context.Context, one role) (trusted, error) {
		settings, err := r.read(ctx, one.path)
		return trusted{one.mount, Certificate{
			Certificate: Last(issuer.Certificates([]byte(settings.Text("certificate")))), Place: one.path, Manual: true,
			Fix: "write a current certificate to the role, or delete the role if no client uses it",
		}}, err
	})
	result.Unchecked("certificate auth roles", err)
	result.Cover(coverage)
	found = slices.DeleteFunc(found, func(t trusted) bool { return t.Certificate.Certificate == nil })
	works := map[string]bool{}
	for _, t := range found {
		works[t.mount] = works[t.mount] || !t.overdue(r.Now)
	}
	for _, t := range found {
		t.InUse = !works[t.mount] && coverage.Checked == coverage.Total
		result.Add(t.Evaluate(r.Now))
	}
	return result
}
