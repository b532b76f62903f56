package failedrequests

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// commands follows the vault commands of one finding.
type commands struct {
	name string
	// finding is the start of its check and cause. If that is another check, the row's own advice must remove it.
	finding string
	// cause selects the advice of a cause whose finding cannot be produced here.
	cause string
	// explained means that the finding prints no command, so those of `vaultproof explain` must remove it.
	explained bool
	// only selects one of the alternatives in the advice.
	only string
	// ends names the clients that stop working, and says is how the fix then starts.
	ends []string
	says string
	// introduce causes the finding.
	introduce func(*scene)
}

// scene is a Vault with a root token and clients, for one row.
type scene struct {
	*liveVault
	t    *testing.T
	root *api.Client
	// token is that of the checks, and ahead is how much later they run.
	token string
	ahead time.Duration
	// fill has pairs of a placeholder and its value.
	fill []string
	// inCluster changes the fake cluster.
	inCluster func(*deployment)
	// byHand does the steps that the advice describes in words.
	byHand func()
}

var quotedCommand = regexp.MustCompile("`(vault [^`]+)`|(?m)^(vault .*)")

func (c commands) follow(t *testing.T, v *liveVault, check conformance.Check) {
	g := NewWithT(t)
	s := &scene{liveVault: v, t: t, root: v.generateRoot(t), token: v.auditor, inCluster: func(*deployment) {}, byHand: func() {}}
	s.fill = []string{"ROOT_TOKEN", s.root.Token(), "/vault/audit", t.TempDir()}
	child := must(s.root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"app"}, TTL: "1h"})).Auth.ClientToken
	clients := map[string]client{"child of the root token": v.newClient(t, child), "login": v.newClient(t, v.logIn(t))}
	t.Cleanup(func() {
		for _, token := range []string{s.root.Token(), child, clients["login"].token} {
			testutil.Must(t, v.admin.Auth().Token().RevokeTree(token))
		}
		for path := range must(v.admin.Sys().ListAudit()) {
			testutil.Must(t, v.admin.Sys().DisableAudit(path))
		}
	})
	c.introduce(s)

	reporter, _, _ := strings.Cut(cmp.Or(c.finding, check.ID), " ")
	before := s.evaluate(reporter)
	advice := printed{fix: check.Remediation.Fix, commands: check.Remediation.Example}
	if c.cause != "" {
		causes := check.OtherProblems()
		advice = printed{fix: causes[slices.IndexFunc(causes, func(cause conformance.Cause) bool { return cause.ID == c.cause })].Fix}
	} else {
		i := slices.IndexFunc(before, func(p printed) bool { return strings.HasPrefix(p.id, c.finding) })
		g.Expect(i).NotTo(Equal(-1), "%s is not among %q", c.finding, idsOf(before))
		if reporter == check.ID && !c.explained {
			advice = before[i]
		}
	}
	g.Expect(advice.fix).To(MatchRegexp("^" + c.says))

	var lines []string
	for _, match := range quotedCommand.FindAllStringSubmatch(advice.message+"\n"+advice.fix+"\n"+advice.commands, -1) {
		if line := match[1] + match[2]; strings.Contains(line, c.only) && len(runnable(line)) > 0 {
			lines = append(lines, line)
		}
	}
	g.Expect(lines).NotTo(BeEmpty())
	for _, line := range lines {
		v.shell(t, strings.NewReplacer(s.fill...).Replace(line))
		v.ran = append(v.ran, runnable(line)...)
	}
	s.byHand()

	for _, p := range s.evaluate(reporter) {
		g.Expect(idsOf(before)).To(ContainElement(p.id), "a new finding: %s", p.message)
		g.Expect(c.finding != "" && strings.HasPrefix(p.id, c.finding)).To(BeFalse(), "the finding remains: %s", p.message)
	}
	clients["new login"] = v.newClient(t, v.logIn(t))
	ended := slices.DeleteFunc(slices.Collect(maps.Keys(clients)), func(name string) bool { return v.works(clients[name]) })
	testutil.Must(t, v.admin.Auth().Token().RevokeTree(clients["new login"].token))
	g.Expect(ended).To(ConsistOf(c.ends), "the clients that no longer work")
}

func idsOf(all []printed) (ids []string) {
	for _, p := range all {
		ids = append(ids, p.id)
	}
	return ids
}

func nothing(*scene) {}

var (
	revokeRootAsOrphan = &commands{name: "orphan", finding: "BOOT-08 root-token", only: "-mode=orphan", introduce: nothing}

	revokeRootByAccessor = &commands{
		name: "accessor", finding: "BOOT-08 root-token", only: "-accessor",
		ends: []string{"child of the root token"}, says: "Up to 1 of the 5 examined tokens",
		introduce: func(s *scene) {
			s.fill = append(s.fill, "ACCESSOR", must(must(s.root.Auth().Token().LookupSelf()).TokenAccessor()))
		},
	}

	revokeOwnRoot = &commands{name: "own token", finding: "BOOT-08 own-root-token", introduce: func(s *scene) {
		s.token = s.root.Token()
		s.byHand = func() { s.token = s.admin.Token() }
	}}

	// The finding requires more than 100,000 tokens.
	tidyTokens = &commands{name: "tidy", cause: "suspected-root-token", introduce: nothing}

	revokeStoredRoot = &commands{name: "key store", finding: "BOOT-07 ", introduce: func(s *scene) {
		s.inCluster = func(d *deployment) {
			d.withSidecar()
			d.keyStore["vault-root-token"] = []version{{s.root.Token(), custody.Enabled}}
			d.keyStore["vault-provisioner-token"] = []version{{s.admin.Token(), custody.Enabled}}
		}
	}}

	replaceStoredKeys = &commands{name: "output of init", finding: "ISO-11 ", introduce: func(s *scene) {
		output := must(json.Marshal(values{"recovery_keys_b64": s.Keys.KeysB64, "recovery_keys_threshold": testvault.Threshold, "root_token": s.root.Token()}))
		s.inCluster = func(d *deployment) {
			d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: init}, data: {init.json: %s}}`, encode(output)))
		}
		s.byHand = func() {
			s.inCluster = func(*deployment) {}
			nonce := must(s.admin.Sys().RekeyStatus()).Nonce
			var rekeyed *api.RekeyUpdateResponse
			for _, key := range s.Keys.KeysB64[:testvault.Threshold] {
				rekeyed = must(s.admin.Sys().RekeyUpdate(key, nonce))
			}
			s.Keys.KeysB64 = rekeyed.KeysB64
			NewWithT(s.t).Expect(s.Alive(s.root.Token())).To(BeFalse())
		}
	}}

	bindOpenRole = &commands{
		name: "open role", finding: "ISO-12 open-root-role", ends: []string{"login"}, says: "This can revoke 1 token of auth/apps/",
		introduce: func(s *scene) {
			s.write(s.t, "auth/apps/role/open", boundRole("*", "*", "admin"))
			s.fill = append(s.fill, "MOUNT", "apps", "ROLE", "open", "ACCOUNT", "web", "NAMESPACE", "vault")
		},
	}

	enableDevices = &commands{name: "no device", finding: "OPS-38 no-audit-device", introduce: nothing}

	enableSecondDevice = &commands{name: "only a socket", finding: "OPS-38 only-audit-device-is-remote", introduce: func(s *scene) {
		receiver := must(net.ListenPacket("udp", "127.0.0.1:0"))
		s.t.Cleanup(func() { testutil.Must(s.t, errors.Join(s.admin.Sys().DisableAudit("socket"), receiver.Close())) })
		s.write(s.t, "sys/audit/socket", values{"type": "socket", "options": values{"socket_type": "udp", "address": receiver.LocalAddr().String()}})
	}}

	removeDeadPeer = &commands{name: "dead server", finding: "OPS-10 dead-raft-server", introduce: func(s *scene) {
		// It ends before it is a voter, so the only other server keeps its quorum.
		peer := s.host.Server("gone-" + strings.ToLower(rand.Text()[:6]))
		peer.Plaintext = true
		peer.Configure("")
		peer.Start()
		defer peer.Kill()
		joining := peer.Client("").Sys()
		must(joining.RaftJoin(&api.RaftJoinRequest{LeaderAPIAddr: s.Address}))
		for _, key := range s.Keys.KeysB64[:testvault.Threshold] {
			must(joining.Unseal(key))
		}
		testutil.Eventually(s.t, "a second Raft server", func() bool {
			servers, _, _ := s.Raft(s.admin.Token())
			return slices.Contains(servers, peer.Name)
		})
		s.fill = append(s.fill, "NODE", peer.Name)
	}}

	// Only the metric is simulated. As the advice states, the count falls when the old tokens expire.
	shortenTTL = &commands{name: "too many leases", finding: "OPS-13 too-many-leases", introduce: func(s *scene) {
		s.fill = append(s.fill, "MOUNT", "apps", "ROLE", "web")
		s.inCluster = func(d *deployment) { d.replaceData("sys/metrics", "10", "300000") }
		s.byHand = func() {
			s.inCluster = func(*deployment) {}
			token := s.Client(s.logIn(s.t)).Auth().Token()
			NewWithT(s.t).Expect(must(token.LookupSelf()).TokenTTL()).To(BeNumerically("<=", time.Hour))
			testutil.Must(s.t, token.RevokeSelf(""))
		}
	}}

	dropForeignCA = &commands{name: "another CA", finding: "OPS-28 ", introduce: func(s *scene) {
		s.mountThisCluster(values{"kubernetes_ca_cert": newCA()})
	}}

	dropReviewerToken = &commands{name: "stored token", finding: "OPS-39 stored-reviewer-token", explained: true, introduce: func(s *scene) {
		s.mountThisCluster(values{"token_reviewer_jwt": accountToken(), "kubernetes_ca_cert": s.clusterCA})
	}}

	replaceExpiringToken = &commands{name: "expiring token", finding: "OPS-32 ", introduce: func(s *scene) {
		old := s.write(s.t, "auth/token/create-orphan", values{"policies": "app", "display_name": "shop", "ttl": "10m", "renewable": false})
		s.ahead = 9*time.Minute + 30*time.Second
		s.fill = append(s.fill, "POLICY", "app", "CONSUMER", "shop", "OLD_TOKEN", old.Auth.ClientToken)
	}}

	// Vault gives up a revocation only after minutes, so the error is written to its storage.
	revokeIrrevocableLease = &commands{name: "irrevocable lease", finding: "OPS-35 irrevocable-leases", introduce: func(s *scene) {
		id := s.newClient(s.t, s.admin.Token()).lease
		path := "sys/raw/sys/expire/id/" + id
		entry := decode[map[string]json.RawMessage]([]byte(must(s.admin.Logical().Read(path)).Data["value"].(string)))
		entry["revokeErr"] = json.RawMessage(`"connection refused"`)
		s.write(s.t, path, values{"value": string(must(json.Marshal(entry)))})
		s.Kill()
		s.Start()
		s.Unseal()
		testutil.Eventually(s.t, "an irrevocable lease", func() bool {
			count, err := s.admin.Logical().ReadWithData("sys/leases/count", map[string][]string{"type": {"irrevocable"}})
			return err == nil && count.Data["lease_count"] == json.Number("1")
		})
		s.fill = append(s.fill, "LEASE_ID", id)
	}}
)

// mountThisCluster enables a Kubernetes auth method for the fake cluster. No client logs in there, because the real
// Vault cannot reach that cluster.
func (s *scene) mountThisCluster(config values) {
	config["kubernetes_host"] = "https://kubernetes.default.svc"
	s.write(s.t, "sys/auth/kubernetes", values{"type": "kubernetes"})
	s.t.Cleanup(func() { testutil.Must(s.t, s.admin.Sys().DisableAuth("kubernetes")) })
	s.write(s.t, "auth/kubernetes/config", config)
	s.write(s.t, "auth/kubernetes/role/web", boundRole("web", "vault", "app"))
	// In a pod, Vault reads this CA from its service account's directory.
	s.host.File("cluster.crt", []byte(s.clusterCA))
	s.fill = append(s.fill, "MOUNT", "kubernetes", "kubernetes_host=", "kubernetes_ca_cert=@cluster.crt kubernetes_host=")
}
