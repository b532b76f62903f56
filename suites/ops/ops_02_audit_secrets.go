package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ops02 = conformance.Check{
	ID: "OPS-02", Area: area, Level: conformance.Must,
	Title:     "the audit log contains no plaintext token or key",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "audit devices have log_raw disabled, and the audit log contains no plaintext token, JWT or unseal key",
	Source:    "audit/index.mdx (log_raw, request headers, audit_non_hmac_request_keys); Vault's own scan of logs for secrets",
	Observe: "reads sys/audit, sys/mounts, sys/auth and sys/config/auditing/request-headers with the supplied admin token, or with a root token that is revoked afterward, and writes a canary secret to that token's cubbyhole, which it deletes afterward; " +
		"scans the records of every device on every pod (including rotated files, up to 512 MB per device and pod) for the canary, the token and every secret in the key store, in all encodings and with a positive control; the canary request must be logged with its HMAC. " +
		"The kubelet serves only the newest log file of the current and the previous container; a note in the timeline lists older records that were not scanned",
	Timeout: 10 * time.Minute, // three pods may have 320 MiB of audit files each
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The audit log is missing or exposes secrets",
		Impact:  "Without an audit log, you cannot determine who accessed which secrets after an incident. A log with plaintext values exposes secrets to anyone who can read it.",
		Fix: "Vault refuses all requests when it cannot write to any audit device, so enable two with different " +
			"destinations and without log_raw. Only then disable a device that has log_raw.",
		Example: `vault audit enable -path=stdout file file_path=stdout
vault audit enable -path=file file file_path=/vault/audit/audit.log    # use a dedicated volume: server.auditStorage in HashiCorp's chart
`,
	},
}

var _ = conformance.Assert(ops02, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	needles := conformance.Observe(r.Target.Needles(ctx))
	if !slices.ContainsFunc(needles, func(n leak.Needle) bool { return n.Kind == leak.UnsealKey }) {
		r.PassesAs("the audit log contains no plaintext token")
	}
	err := r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
		return expectAll(ctx, r, func(g Gomega) {
			r.By("reading the audit settings")
			list := conformance.Observe(devices(ctx, root))
			g.Expect(list).To(hashSecrets())
			g.Expect(readClearSettings(ctx, root)).To(exemptNoSecretFromHashing())

			r.By("writing a canary secret and scanning the audit records")
			c := auditScanner{r: r, root: root, needles: needles}
			canary, err := c.plant(ctx)
			defer c.remove(ctx, canary)
			conformance.Prepare(err)
			found := conformance.Observe(c.search(ctx, list, canary))
			if errors.Is(checkRecords(found.records, canary), errGap) {
				found = conformance.Observe(c.search(ctx, list, canary)) // container logs are written with a short delay
			}
			var size int64
			for _, rec := range found.records {
				size += rec.bytes
			}
			r.Measure("audit_logs_total", float64(len(found.records)))
			r.Measure("audit_logs_bytes", float64(size))
			r.Measure("audit_logs_cut_total", float64(len(found.cut)))
			for _, cut := range found.cut {
				r.Note("%s", cut)
			}
			if len(found.cut) > 0 {
				r.Omit("the older records of %s, which the timeline names", english.Count(len(found.cut), "audit log"))
			}
			g.Expect(found).To(containOnlyHashedSecrets(r, canary))
		})
	})
	if errors.Is(err, target.ErrRawAudit) {
		return errors.New(err.Error()) // this is the finding, so it must not count as a missing permission
	}
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Inconclusive("cannot read sys/audit: %w", err)
	}
	return err
})

// auditScanner looks for secrets in the audit log.
type auditScanner struct {
	r       *conformance.Case
	root    *api.Client
	needles []leak.Needle // the secrets in the key store
}

// hashSecrets requires at least one audit device, and log_raw disabled on all of them.
func hashSecrets() OmegaMatcher {
	return conformance.Matcher(func(list []device) error {
		if len(list) == 0 {
			return noAuditDevice.Errorf("", "no audit device is enabled (sys/audit is empty), so no requests are logged; enable two devices")
		}
		for _, d := range list {
			if raw, err := strconv.ParseBool(cmp.Or(d.options["log_raw"], "false")); raw || err != nil {
				return fmt.Errorf("audit device %s has log_raw=%s, so tokens and secrets are logged in plaintext; set it to false (audit/index.mdx)", d, d.options["log_raw"])
			}
		}
		return nil
	})
}

// clearSettings are the settings that make Vault log values in plaintext.
type clearSettings struct {
	// headers maps each audited request header to whether it is hashed.
	headers map[string]bool
	// keys maps each mount to its unhashed request and response keys.
	keys map[string][]string
}

func readClearSettings(ctx context.Context, root *api.Client) (clearSettings, error) {
	s := clearSettings{headers: map[string]bool{}, keys: map[string][]string{}}
	secret, err := root.Logical().ReadWithContext(ctx, "sys/config/auditing/request-headers")
	if err != nil {
		return s, fmt.Errorf("reading sys/config/auditing/request-headers: %w", err)
	}
	if secret != nil {
		headers, _ := secret.Data["headers"].(map[string]any)
		for name, v := range headers {
			options, _ := v.(map[string]any)
			s.headers[name], _ = options["hmac"].(bool)
		}
	}
	mounts, err := root.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return s, fmt.Errorf("reading sys/mounts: %w", err)
	}
	auths, err := root.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return s, fmt.Errorf("reading sys/auth: %w", err)
	}
	for path, m := range mounts {
		s.keys[path] = slices.Concat(m.Config.AuditNonHMACRequestKeys, m.Config.AuditNonHMACResponseKeys)
	}
	for path, a := range auths {
		s.keys["auth/"+path] = slices.Concat(a.Config.AuditNonHMACRequestKeys, a.Config.AuditNonHMACResponseKeys)
	}
	return s, nil
}

// Headers and keys that carry secrets, in lowercase.
var (
	secretHeaders = []string{"authorization", "cookie", "proxy-authorization", "x-vault-token", "x-vault-wrap-token"}
	secretKeys    = []string{"client_token", "data", "jwt", "key", "password", "private_key", "secret", "secret_id", "token", "value"}
)

func exemptNoSecretFromHashing() OmegaMatcher {
	return conformance.Matcher(func(s clearSettings) error {
		for _, name := range slices.Sorted(maps.Keys(s.headers)) {
			if !s.headers[name] && slices.Contains(secretHeaders, strings.ToLower(name)) {
				return fmt.Errorf("sys/config/auditing/request-headers logs header %s in plaintext, and that header carries tokens; set hmac=true or remove the header", name)
			}
		}
		for _, mount := range slices.Sorted(maps.Keys(s.keys)) {
			for _, key := range s.keys[mount] {
				if slices.Contains(secretKeys, strings.ToLower(key)) {
					return fmt.Errorf("mount %s lists %q in its audit_non_hmac keys, so secrets in that field are logged in plaintext; remove it from the list", mount, key)
				}
			}
		}
		return nil
	})
}
