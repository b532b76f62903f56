package expiry

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// maxEncryptions is the limit for one AES-GCM key in NIST SP 800-38D.
	maxEncryptions = 1 << 32
	// rotationOverdue is just above the 90% of that limit at which Vault rotates the key by default.
	rotationOverdue = 0.91
	quotaPath       = "sys/quotas/lease-count"
)

// EncryptionKey evaluates how often the barrier's key has been used.
func (r Reader) EncryptionKey(ctx context.Context) (result assess.Result) {
	status, err := r.read(ctx, "sys/key-status")
	if err != nil {
		result.Unchecked("the operation count of the encryption key", err)
		return result
	}
	return encryptionKey(status.Number("term"), status.Number("encryptions"))
}

func encryptionKey(term, encryptions int64) (result assess.Result) {
	used := float64(encryptions) / maxEncryptions
	result.Row(report.Expiry{Kind: "encryption key", Name: fmt.Sprintf("barrier key, term %d", term), Used: new(min(used, 1)), Detail: fmt.Sprintf("%d of 2^32 encryptions", encryptions)})
	if used >= rotationOverdue {
		result.Warn("Vault's encryption key has been used for %d of at most 2^32 encryptions and was not rotated: run vault operator rotate, and enable automatic rotation in sys/rotate/config", encryptions)
	}
	return result
}

// LeaseQuotas evaluates the lease count quotas of Vault Enterprise.
func (r Reader) LeaseQuotas(ctx context.Context) (result assess.Result) {
	names, err := walk.Keys(ctx, r.Client, quotaPath)
	if err != nil {
		result.Unchecked("lease count quotas", err)
		return result
	}
	return r.each(ctx, "lease count quotas", names, walk.MaxMounts, func(ctx context.Context, name string) (assess.Result, error) {
		quota, err := r.read(ctx, quotaPath+"/"+name)
		return leaseQuota(name, quota.Number("counter"), quota.Number("max_leases")), err
	})
}

func leaseQuota(name string, leases, limit int64) (result assess.Result) {
	if limit <= 0 {
		return result
	}
	used := float64(leases) / float64(limit)
	result.Row(report.Expiry{Kind: "lease count quota", Name: name, Used: new(min(used, 1)), Detail: fmt.Sprintf("%d of %d leases", leases, limit)})
	if used >= nearlyUsedUp {
		result.FailIf(exhausted.Of(name), leases >= limit, "lease count quota %s has %d of %d leases, and Vault rejects logins and new leases at the limit: shorten the TTLs under its path, or raise max_leases", name, leases, limit)
	}
	return result
}
