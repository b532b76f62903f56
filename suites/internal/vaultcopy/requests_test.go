package vaultcopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

const (
	homePolicy  = `path "kv/data/home/{{identity.entity.name}}/*" { capabilities = ["read"] }`
	unusualName = "ops+ci@example.org"
	secretValue = "a value that no output may contain"
)

// populate adds what the requests use. The shipped policy cannot list the kv engine team/kv.
func populate(t *testing.T, root *api.Client, entityName string) {
	t.Helper()
	write := func(path string, data map[string]any) *api.Secret {
		t.Helper()
		var written *api.Secret
		testutil.Retry(t, path, func() (err error) { // a new kv engine upgrades itself first
			written, err = root.Logical().Write(path, data)
			return err
		})
		return written
	}
	write("sys/mounts/team/kv", map[string]any{"type": "kv", "options": map[string]string{"version": "2"}})
	write("team/kv/data/app", map[string]any{"data": map[string]any{"password": secretValue}})
	write("transit/keys/app", nil)
	write("transit/keys/signer", map[string]any{"type": "ecdsa-p256"})
	write("ssh/config/ca", map[string]any{"key_type": "ed25519"})
	write("ssh/roles/app", map[string]any{"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*"})
	write("auth/approle/role/app", map[string]any{"token_policies": "app"})
	write("sys/policies/acl/home", map[string]any{"policy": homePolicy})
	for i := range 150 { // more than the sample
		write("identity/entity", map[string]any{"name": fmt.Sprintf("user%d@example.org", i), "policies": "home"})
	}
	// This entity gets the policy only from its login.
	methods, err := root.Sys().ListAuth()
	must(t, err)
	id := write("identity/entity", map[string]any{"name": entityName}).Data["id"]
	write("identity/entity-alias", map[string]any{"name": "ci", "canonical_id": id, "mount_accessor": methods["userpass/"].Accessor})
	write("auth/userpass/users/ci", map[string]any{"password": "secret", "token_policies": "home"})
}

// exerciseBoth runs the steps of a rehearsal that follow the isolation of each copy. from is the original's binary.
func exerciseBoth(t *testing.T, from string, r *session, prepare ...func(*raftCopy)) *Result {
	t.Helper()
	var err error
	r.result = &Result{}
	r.past, err = r.original.takeSnapshot(t.Context(), time.Hour)
	must(t, err)
	defer r.closeSnapshot()
	r.result.count(r.past.has)
	keys := r.original.unseal
	try := func(p purpose, binary string) Trial {
		trial := &Trial{}
		r.original.unseal = keys
		launch{binary: binary, count: 1, edit: adding(t, allowRootGeneration)}.use(t, func(c *raftCopy) error {
			for _, step := range prepare {
				step(c)
			}
			must(t, c.withClient(c.names[0], "", func(client *api.Client) error {
				status, err := client.Sys().SealStatus()
				if err == nil {
					trial.Version, trial.Pods = status.Version, 1
				}
				return err
			}))
			return r.exercise(t.Context(), c, trial, 0, p)
		})
		return *trial
	}
	r.result.Back, r.result.New = try(forRollback, from), try(forUpgrade, *newVault)
	if r.test != nil {
		r.result.addUserTest(try(forUserTest, *newVault))
	}
	r.result.From, r.result.To = r.result.Back.Version, r.result.New.Version
	var printed strings.Builder
	must(t, report.Summary(&printed, r.result.Report()))
	t.Log(printed.String())
	NewWithT(t).Expect(printed.String()).NotTo(Or(ContainSubstring(secretValue), MatchRegexp(`hv[sb]\.`)))
	return r.result
}

// rejectingVault is the first version that rejects + in templated paths, and //.
var rejectingVault = version.MustParseGeneric("2.0.1")

// vaultToUpgrade returns the binary of -old-vault, or else the old Vault of the test programs if the new one is at
// least rejectingVault. It returns "" for the Vault of all tests.
func vaultToUpgrade(t *testing.T) string {
	t.Helper()
	old := testprogram.OldVault(t)
	if *oldVault != "" || old == "" {
		return *oldVault
	}
	out, err := exec.CommandContext(t.Context(), cmp.Or(*newVault, testprogram.Vault(t)), "version").Output()
	must(t, err)
	next, err := version.ParseGeneric(regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(string(out)))
	must(t, err)
	if next.LessThan(rejectingVault) {
		return ""
	}
	return old
}

// crosses201 reports whether a result is that of an upgrade to rejectingVault or later. If not, a skipped subtest
// shows that the assertions for such an upgrade did not run.
func crosses201(t *testing.T, r *Result) bool {
	t.Helper()
	crosses := version.MustParseGeneric(r.From).LessThan(version.MustParseGeneric("1.21.5")) &&
		version.MustParseGeneric(r.To).AtLeast(rejectingVault)
	if !crosses {
		t.Run("changes of Vault 2.0.1", func(t *testing.T) {
			t.Skipf("the upgrade is from %s to %s: run `make integration`, or set %s to Vault 1.21.4 and %s to 2.0.1 or later",
				r.From, r.To, testprogram.OldVaultEnv, testprogram.VaultEnv)
		})
	}
	return crosses
}

func TestAHealthyVaultServesTheSameRequestsAndTheUsersTest(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	from := vaultToUpgrade(t)
	o, root := startOriginal(t, launch{binary: from})
	populate(t, root, "ci@example.org")
	before, err := take(t.Context(), root, nil)
	must(t, err)
	var token string
	result := exerciseBoth(t, from, &session{original: o, test: func(ctx context.Context, copied Copy) error {
		client, err := api.NewClient(&api.Config{Address: copied.Address})
		must(t, err)
		token = copied.Token
		client.SetToken(token)
		g.Expect(client.Logical().Read("auth/token/roles/vaultproof-rehearsal")).To(BeNil(), "the comparison changed this copy")
		return client.Sys().PutPolicyWithContext(ctx, "only-in-the-copy", homePolicy)
	}})

	g.Expect(result.Report().Answer()).To(Equal(report.Go))
	for _, area := range []behavior.Area{
		behavior.Capabilities, behavior.Renewals, behavior.Logins, behavior.KV, behavior.Transit, behavior.PKI, behavior.SSH,
	} {
		g.Expect(result.Compared).To(HaveKey(string(area)))
	}
	g.Expect(result.Compared).To(HaveKeyWithValue(userTest, 1))
	g.Expect(result.Compared).To(HaveKeyWithValue(string(partVersions), 1), "a denied engine must not hide the others")
	g.Expect(result.Unread).To(ContainElement(HaveField("Why", ContainSubstring("team/kv/metadata/*"))))
	g.Expect(result.dataClaim("this Vault")).To(ContainSubstring("parts that were compared"))
	// Vault 2.0.3 redirects such paths again.
	if crosses201(t, result) && version.MustParseGeneric(result.To).LessThan(version.MustParseGeneric("2.0.3")) {
		g.Expect(result.Changed).To(ContainElement(HaveField("Where", ContainSubstring("GET /v1/sys//mounts"))))
		g.Expect(result.Report().Warnings()).To(ContainElements(
			HaveField("Cause", "odd-paths"), HaveField("Cause", "large-tokens"),
		))
	} else if result.From == result.To {
		g.Expect(result.Changed).To(BeEmpty())
	}

	after, err := take(t.Context(), root, nil)
	must(t, err)
	g.Expect(after.has).To(Equal(before.has), "the original changed")
	root.SetToken(token)
	_, err = root.Auth().Token().LookupSelf()
	g.Expect(err).To(HaveOccurred(), "the original accepts the copy's token")
}

func TestTheNewVersionFailsATemplatedPathAndTheUsersTest(t *testing.T) {
	t.Parallel()
	from := vaultToUpgrade(t)
	o, root := startOriginal(t, launch{binary: from})
	populate(t, root, unusualName)
	result := exerciseBoth(t, from, &session{original: o, test: Command("exit 3", io.Discard)})
	want := []any{And(HaveField("Where", userTest), HaveField("What", ContainSubstring("exit status 3")))}
	if crosses201(t, result) {
		NewWithT(t).Expect(result.New.KnownChanges).To(HaveKeyWithValue(ContainSubstring(unusualName), "templated-wildcards"))
		want = append(want, And(
			HaveField("Where", ContainSubstring(unusualName)),
			HaveField("What", ContainSubstring("kv/data/home/"+unusualName+"/vaultproof-rehearsal changed from [read] to [deny]")),
		))
	}
	g := NewWithT(t)
	g.Expect(result.Report().Answer()).To(Equal(report.No))
	g.Expect(result.New.Refused).To(ConsistOf(want...))
	g.Expect(result.Back.Refused).To(BeEmpty())
}

// An auto-unsealed Vault needs no keys for a rehearsal. The test removes them after each copy is unsealed.
func TestWithoutKeysThePolicyLimitsTheRequests(t *testing.T) {
	t.Parallel()
	o, _ := startOriginal(t, launch{binary: *oldVault})
	result := exerciseBoth(t, *oldVault, &session{original: o, tamper: func(context.Context, *api.Client) error {
		o.unseal = nil
		return nil
	}})
	g := NewWithT(t)
	g.Expect(result.Report().Answer()).To(Equal(report.CannotTell))
	g.Expect(result.Compared).To(HaveKey(string(behavior.Capabilities)))
	g.Expect(result.Limited).To(BeTrue())
	g.Expect(result.Coverage.Mounts.NotCompared).To(ContainElements("kv/", "pki/", "auth/userpass/"))
	g.Expect(result.Compared).NotTo(HaveKey(string(behavior.KV)))
	g.Expect(result.Unread).To(ContainElement(HaveField("Why", ContainSubstring("recovery keys"))))
	g.Expect(result.Coverage.Mounts.Reasons).To(HaveKeyWithValue("kv/", ContainSubstring("403")))
}

func TestMissingPermissionsAreNamedTogether(t *testing.T) {
	t.Parallel()
	g, root := NewWithT(t), testvault.Start(t).Root()
	g.Expect(verifyToken(t.Context(), root)).To(Succeed())
	user, err := root.Clone()
	must(t, err)
	user.SetToken(accesstest.Token(t, root, access.UpgradeRehearse))
	g.Expect(verifyToken(t.Context(), user)).To(Succeed())

	removed := strings.NewReplacer(`"sys/step-down"`, `"a"`, `"auth/token/accessors"`, `"b"`)
	must(t, root.Sys().PutPolicy(accesstest.Policy, removed.Replace(access.UpgradeRehearse.Policy())))
	err = verifyToken(t.Context(), user)
	g.Expect(err).To(MatchError(target.ErrNoPrivilege))
	g.Expect(err).To(MatchError(ContainSubstring("requires list and sudo on auth/token/accessors/; update and sudo on sys/step-down:")))
}

func TestACommandGetsOnlyTheVariablesOfTheCopy(t *testing.T) {
	t.Setenv("VAULT_ADDR", "original")
	t.Setenv("VAULT_AGENT_ADDR", "original")
	var out bytes.Buffer
	copied := Copy{Address: "copy", Token: "token", CACert: "ca.crt"}
	must(t, Command("env | grep ^VAULT_ | sort", &out)(t.Context(), copied))
	NewWithT(t).Expect(out.String()).To(Equal(realKeysWarning + "\nVAULT_ADDR=copy\nVAULT_CACERT=ca.crt\nVAULT_TOKEN=token\n"))
}

func TestACommandThatDoesNotStartIsNotAFinding(t *testing.T) {
	for line, notRun := range map[string]bool{"./no-such-test": true, "exit 1": false} {
		err := Command(line, io.Discard)(t.Context(), Copy{})
		if err == nil || errors.Is(err, errTestNotRun) != notRun {
			t.Errorf("%s: got %v, want an error with notRun=%t", line, err, notRun)
		}
	}
}
