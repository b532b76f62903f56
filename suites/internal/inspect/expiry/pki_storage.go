package expiry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// manyCertificates is the size at which HashiCorp's PKI considerations advise no_store.
	manyCertificates = 250_000
	// fewCertificates is the size below which a mount's growth is not projected.
	fewCertificates = 1000
	// growthSample is the number of certificates whose dates give the rate.
	growthSample = 20
	// listTimeout limits the list of a mount's certificates, which Vault cannot page.
	listTimeout = 15 * time.Second
)

// StoredCertificates warns about the PKI mounts that accumulate certificates. total is their number in the mounts that
// still store new ones.
func (r Reader) StoredCertificates(ctx context.Context) (result assess.Result, total int) {
	mounts, err := r.Client.Sys().ListMountsWithContext(ctx)
	if err != nil {
		result.Unchecked("the certificates that PKI mounts store", err)
		return result, 0
	}
	var sum atomic.Int64
	result = r.each(ctx, "PKI mounts", mountsOf(mounts, "pki"), maxPerMount, func(ctx context.Context, path string) (assess.Result, error) {
		result, count, err := r.storedIn(ctx, path, mounts[path])
		sum.Add(int64(count))
		if target.Denied(err) { // this part only gives advice
			result.NotTested("cannot check how many certificates PKI mount %s stores: repeat the PKI lines of the audit policy for it", path)
			return result, nil
		}
		return result, err
	})
	return result, int(sum.Load())
}

func (r Reader) storedIn(ctx context.Context, path string, mount *api.MountOutput) (result assess.Result, count int, err error) {
	roles, _, err := r.pkiRoles(ctx, path, mount)
	i := slices.IndexFunc(roles, func(role pkiRole) bool { return role.stores })
	if i < 0 {
		return result, 0, err
	}
	tidy, err := r.read(ctx, path+"config/auto-tidy")
	if err != nil {
		return result, 0, err
	}
	tidied := tidy["enabled"] == true && tidy["tidy_cert_store"] == true
	advice := fmt.Sprintf("they slow down every start, snapshot and Raft join; set no_store=true in %s", roles[i].path)
	if !tidied {
		advice += fmt.Sprintf(", or enabled=true and tidy_cert_store=true in %sconfig/auto-tidy", path)
	}
	limited, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	serials, err := walk.Keys(limited, r.Client, path+"certs")
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		result.Warn("PKI mount %s did not list its certificates within %s, so it may store very many: %s", path, listTimeout, advice)
		return result, 0, nil
	}
	count = len(serials)
	if err != nil || count < fewCertificates || tidied && count < manyCertificates {
		return result, count, err
	}
	perDay, err := r.issuedPerDay(ctx, path, serials)
	if err == nil && float64(count)+perDay*365 >= manyCertificates {
		result.Warn("PKI mount %s stores %d certificates and grows by about %.0f a day: %s", path, count, perDay, advice)
	}
	return result, count, err
}

// issuedPerDay estimates the rate from the age of the newer half of a sample. A second list would double the load.
func (r Reader) issuedPerDay(ctx context.Context, mount string, serials []string) (float64, error) {
	// The serial numbers are random, so the first ones are a sample. Vault serves certificates without a token.
	var ages []time.Duration
	for _, serial := range serials[:min(len(serials), growthSample)] {
		found, err := r.read(ctx, mount+"cert/"+serial)
		if err != nil {
			return 0, err
		}
		for _, c := range issuer.Certificates([]byte(found.Text("certificate"))) {
			ages = append(ages, r.Now.Sub(c.NotBefore))
		}
	}
	if len(ages) == 0 {
		return 0, nil
	}
	slices.Sort(ages)
	return float64(len(serials)) / 2 / (max(ages[len(ages)/2], time.Second).Hours() / 24), nil
}
