package main

import (
	"flag"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/connect"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// config is the command line.
type config struct {
	connect.Options
	pod, peers                string
	shares, threshold         int
	listen, tlsCert, tlsKey   string
	period, maxAge, stopGrace time.Duration
	handoverPeriod            time.Duration
	shedAfter                 time.Duration
	auditFiles, policyDir     string
	control                   control.Dir
	hostsFile, publishedCA    string
	storageDir, kubeTokenFile string
	fence, keepRoot           bool
	moveLeader                bool
	registrar, tokenListen    string
	access                    registrar.Access
	snapshots                 snapshots
	logLevel                  slog.Level
}

// parse reads the sidecar's flags, falling back to env.
func parse(args []string, env func(string) (string, bool)) (config, error) {
	var c config
	fs := flag.NewFlagSet("bootstrap", flag.ContinueOnError)
	c.Flags(fs)
	fs.StringVar(&c.pod, "pod-name", "", "name of this pod, which must end in its StatefulSet ordinal")
	fs.StringVar(&c.peers, "peers", "", "comma-separated HTTPS addresses of all Vault pods, by host name; an empty Vault is not initialized if any of them has data")
	fs.IntVar(&c.shares, "shares", 5, "number of unseal keys")
	fs.IntVar(&c.threshold, "threshold", 3, "number of unseal keys required to unseal Vault")
	fs.StringVar(&c.listen, "listen", ":8210", "address for /healthz, /readyz and /status, over HTTPS")
	fs.StringVar(&c.tlsCert, "tls-cert", "/vault/tls/tls.crt", "file with the pod's certificate")
	fs.StringVar(&c.tlsKey, "tls-key", "/vault/tls/tls.key", "file with the private key of the pod's certificate")
	fs.StringVar(&c.publishedCA, "published-ca", "/etc/published-ca/ca.crt", "file with the CA that clients get, for the metric of its expiry")
	fs.DurationVar(&c.period, "provisioner-period", 24*time.Hour, "period of the provisioner token and the other tokens in the key store; tokens are renewed after a third of the period, or after 8 hours")
	fs.DurationVar(&c.handoverPeriod, "handover-period", 30*24*time.Hour, "period of the handover token, if longer than --provisioner-period; on Vault 2.0 and later, break-glass needs this token even after all pods were down for days; limited by max_lease_ttl")
	fs.DurationVar(&c.maxAge, "provisioner-max-age", 30*24*time.Hour, "age at which the provisioner token is rotated; 0 disables rotation")
	fs.DurationVar(&c.stopGrace, "stop-grace", 20*time.Second, "how long to keep trying, after SIGTERM, to save keys that are not yet in the key store")
	fs.DurationVar(&c.shedAfter, "shed-after", 5*time.Second, "time after the last use of a secret at which the process re-executes itself to clear copies from memory; 0 disables this")
	fs.StringVar(&c.auditFiles, "audit-files", "", "comma-separated paths in the Vault container, or stdout, for which to enable an audit device")
	fs.StringVar(&c.policyDir, "policy-dir", "", "directory with admin.hcl, provisioner.hcl, handover.hcl and snapshot.hcl to use instead of the built-in policies")
	c.control.Flag(fs)
	fs.StringVar(&c.storageDir, "storage-dir", "", "directory on Vault's data volume for two marker files; if set, a Vault whose keys were lost before its first unseal is wiped and initialized again")
	fs.StringVar(&c.kubeTokenFile, "kube-token-file", kube.DefaultTokenFile, "file with the Kubernetes API token, in the same directory as ca.crt and namespace; without it, the sidecar ignores hold annotations and does not correct labels")
	fs.StringVar(&c.hostsFile, "hosts-file", "", "hosts file that both containers mount, in which the sidecar lists the addresses of restarted peers until DNS caches have expired; empty disables this")
	fs.BoolVar(&c.fence, "fence", true, "correct the vault-active label of all Vault pods while this pod is active")
	fs.BoolVar(&c.moveLeader, "move-leader", true, "move leadership away from this pod if its Vault does not commit "+
		"writes in time or is unreachable; requires three --peers, --registrar-listen and the same --listen port in all pods")
	fs.StringVar(&c.registrar, "registrar-listen", "", "loopback address on which to serve Vault's service registration in place of the API server; leave empty if Vault labels its own pod")
	fs.StringVar(&c.access.Dir, "registrar-access", "/run/registrar", "directory that the Vault container mounts in place of a service account; the sidecar writes the files that Vault needs to trust the registrar there")
	fs.StringVar(&c.access.Pair, "registrar-pair", "/run/registrar/registrar.pem", "file with the registrar's certificate and key, created when the sidecar first starts; the supervisor needs it as registrar.pem in --registrar-access")
	fs.StringVar(&c.tokenListen, "token-listen", "", "loopback address on which to give Vault the token for --kms-key, "+
		"in place of Google's metadata server; only for a --custody-endpoint")
	fs.BoolVar(&c.keepRoot, "keep-root-token", false, "keep the root token in the key store valid instead of revoking it after provisioning")
	c.snapshots.flags(fs)
	fs.TextVar(&c.logLevel, "log-level", slog.LevelInfo, "debug, info, warn or error")
	failpoint.Flags(fs)
	if err := connect.Parse(fs, args, env); err != nil {
		return c, err
	}
	return c, c.check()
}

func (c *config) check() error {
	if err := c.Check(); err != nil {
		return err
	}
	switch {
	case c.threshold < 1 || c.shares < c.threshold || (c.shares > 1 && c.threshold < 2):
		return fmt.Errorf("invalid --shares %d with --threshold %d: Vault requires 2 <= threshold <= shares, or both set to 1", c.shares, c.threshold)
	case c.period < 30*time.Second:
		return fmt.Errorf("--provisioner-period %s is too short to renew the token: use 30s or more", c.period)
	}
	if c.maxAge < 0 || (c.maxAge > 0 && c.maxAge < c.period) {
		return fmt.Errorf("--provisioner-max-age %s would rotate the token before its first period of %s ends: increase it, or set it to 0", c.maxAge, c.period)
	}
	if c.registrar != "" {
		if err := registrar.CheckAddress(c.registrar); err != nil {
			return err
		}
	}
	if err := c.checkAutoUnseal(); err != nil {
		return err
	}
	if err := c.snapshots.check(); err != nil {
		return err
	}
	_, err := ordinal(c.pod)
	return err
}

// ordinal returns a StatefulSet pod's ordinal. Only ordinal 0 initializes Vault.
func ordinal(pod string) (int, error) {
	i := strings.LastIndexByte(pod, '-')
	n, err := strconv.Atoi(pod[i+1:])
	if i < 1 || err != nil || n < 0 {
		return 0, fmt.Errorf("pod name %q does not end in an ordinal: run the sidecar in a StatefulSet and set --pod-name from the downward API", pod)
	}
	return n, nil
}
