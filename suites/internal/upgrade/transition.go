package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// OtherProduct is a change between Vault, Vault Enterprise and OpenBao.
var OtherProduct = conformance.Cause{
	ID: "product-changed", Risk: conformance.RiskData, Problem: "Another product opens the existing data",
	Fix: "Deploy the other product separately and copy the secrets, or first test it on a restored snapshot.",
}

func readRevision(ctx context.Context, t *target.Target) (v nextstart.Revision, routes []ingress.Door, err error) {
	v.Cluster = nextstart.NewCluster(ctx, t.Client, t.Namespace)
	if v.Start, err = nextstart.ReadManifests(ctx, t); err != nil {
		return v, nil, err
	}
	if v.Traits, err = t.Traits(ctx); err != nil {
		return v, nil, err
	}
	ways, err := ingress.ToAnyPod(ctx, t)
	for _, route := range ways.Doors {
		if route.Passthrough {
			v.Hosts = append(v.Hosts, route.Host)
		}
	}
	for _, proxy := range ways.Proxies {
		if !proxy.LoadBalancer { // its hosts are unknown, so it may serve any
			ways.Doors = append(ways.Doors, ingress.Door{Object: proxy.Object})
		}
	}
	return v, slices.Concat(ways.Doors, ways.Plain), err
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
		if !slices.ContainsFunc(routes, func(now ingress.Door) bool { return now.Host == "" || route.Host == "" || now.Serves(route.Name()) }) {
			host := cmp.Or(route.Host, "*")
			r.Defects = append(r.Defects, nextstart.Defect{Cause: nextstart.AddressLost.Of(host), Where: route.Object, What: "no route leads from host " + host + " to Vault any longer"})
		}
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
		r.Defects = append(r.Defects, nextstart.Defect{Cause: OtherProduct.Of(strings.ToLower(to)), Where: changed.Workload(), What: what + ", which is not a supported upgrade of the existing data"})
	}
	return r, nil
}
