package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// OtherProduct is a change between Vault, Vault Enterprise and OpenBao.
var OtherProduct = conformance.Cause{
	ID: "product-changed", Risk: conformance.RiskData, Problem: "Another product opens the existing data",
	Fix: "Deploy the other product separately and copy the secrets, or first test it on a restored snapshot.",
}

func readRevision(ctx context.Context, t *target.Target) (v nextstart.Revision, routes []ingress.Route, err error) {
	v.Cluster = nextstart.NewCluster(ctx, t.Client, t.Namespace)
	if v.Start, err = nextstart.ReadManifests(ctx, t); err != nil {
		return v, nil, err
	}
	if v.Traits, err = t.Traits(ctx); err != nil {
		return v, nil, err
	}
	discovered, err := ingress.ToAnyPod(ctx, t)
	for _, route := range discovered.Doors {
		if route.Passthrough {
			v.Hosts = append(v.Hosts, route.Host)
		}
	}
	for _, proxy := range discovered.Proxies {
		if !proxy.LoadBalancer { // its hosts are unknown, so it may serve any
			discovered.Doors = append(discovered.Doors, ingress.Route{Object: proxy.Object})
		}
	}
	return v, slices.Concat(discovered.Doors, discovered.Plain), err
}

// compareRevisions adds the product and the public hosts to [nextstart.CompareManifests].
func compareRevisions(ctx context.Context, base, changed *target.Target) (nextstart.Report, error) {
	old, oldRoutes, oldErr := readRevision(ctx, base)
	next, routes, nextErr := readRevision(ctx, changed)
	pods, err := base.Pods(ctx)
	if err = errors.Join(oldErr, nextErr, err); err != nil {
		return nextstart.Report{}, err
	}
	r := nextstart.CompareManifests(ctx, old, next, pods)
	for _, route := range oldRoutes {
		compareRoute(&r, route, routes)
	}
	if image := next.Vault().Image; image != old.Vault().Image && (old.Traits.Version == "" || next.Traits.Version == "") &&
		old.Traits.Product == next.Traits.Product {
		r.Warnings = append(r.Warnings, changed.Workload()+": its image changes, but the old or the new tag is not a version, "+
			"so a downgrade and Vault's breaking changes are not checked: use versions as tags")
	}
	from, to := productName(old.Traits.Product), productName(productIn(next.Vault().Image, old.Vault().Image, old.Traits.Product))
	if target.IsEnterprise(old.Traits.Version) && next.Traits.Version != "" && !target.IsEnterprise(next.Traits.Version) {
		from += " Enterprise"
	}
	switch what := fmt.Sprintf("its image changes the product from %s to %s", strings.TrimSpace(from+" "+old.Traits.Version), to); {
	case from == to, old.Traits.Storage == "inmem":
	case from == "Vault" && strings.HasPrefix(old.Traits.Version, "1.14."): // the version in OpenBao's migration guide
		r.Warnings = append(r.Warnings, changed.Workload()+": "+what+": take a snapshot, and follow OpenBao's migration guide")
	default:
		r.Defects = append(r.Defects, assess.Defect{Cause: OtherProduct.Of(strings.ToLower(to)), Where: changed.Workload(), What: what + ", which is not a supported upgrade of the existing data"})
	}
	return r, nil
}

// compareRoute verifies that one of the new routes serves the clients of an old one.
func compareRoute(r *nextstart.Report, old ingress.Route, routes []ingress.Route) {
	host := cmp.Or(old.Host, "*")
	routes = slices.DeleteFunc(slices.Clone(routes), func(now ingress.Route) bool {
		return now.Host != "" && old.Host != "" && !now.Serves(old.Name()) || servesAPI(old) && !servesAPI(now)
	})
	if len(routes) == 0 {
		r.Defects = append(r.Defects, assess.Defect{
			Cause: nextstart.AddressLost.Of(host), Where: old.Object, What: "no route leads from host " + host + " to Vault's API any longer",
		})
	} else if !slices.ContainsFunc(routes, func(now ingress.Route) bool { return now.Parent == old.Parent || now.Object != old.Object }) {
		r.Warn("%s: host %s moves to another ingress class or Gateway: confirm that its DNS record follows", old.Object, host)
	}
}

// servesAPI is false if no path of the route can match /v1/. Patterns are assumed to match.
func servesAPI(route ingress.Route) bool {
	return route.Passthrough || len(route.Paths) == 0 || slices.ContainsFunc(route.Paths, func(path string) bool {
		return strings.HasPrefix("/v1", path) || strings.HasPrefix(path, "/v1") || strings.ContainsAny(path, "*+([^")
	})
}
