package fault

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestLoginRoleWithARealVault(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mounts := []string{"kubernetes/", "k8s/prod/"}
	v, env, path := loginVault(t, mounts)
	root := v.Root()

	weak, err := root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}})
	must(err)
	if _, err := env.CreateLoginRole(t.Context(), &target.Target{}, v.Client(weak.Auth.ClientToken), mounts); !errors.Is(err, target.ErrNoPrivilege) {
		t.Errorf("with a token that could not remove the role: got %v, want ErrNoPrivilege", err)
	}
	role, err := env.CreateLoginRole(t.Context(), &target.Target{}, root, mounts)
	must(err)
	if open, err := OpenIn(path); err != nil || len(open) != 1 || open[0].Ref.Name != role {
		t.Errorf("the journal has %+v (%v), want only role %s", open, err, role)
	}
	for _, mount := range mounts {
		login, err := v.Client("").Logical().Write("auth/"+mount+"login", map[string]any{"role": role, "jwt": loginJWT()})
		must(err)
		if auth := login.Auth; len(auth.Policies) > 0 || auth.Accessor != "" || auth.EntityID == "" {
			t.Errorf("got the policies %v, accessor %q and entity %q, want a batch token without a policy", auth.Policies, auth.Accessor, auth.EntityID)
		}
	}
	other, err := root.Logical().Write("identity/entity", map[string]any{"name": "alice"})
	must(err)

	for range 2 { // a second recovery finds nothing left
		must(deleteLoginRole(t.Context(), root, role, "vault", loginRoleDetail{Mounts: append(mounts, "disabled/")}))
	}
	for _, path := range []string{"auth/kubernetes/role", "auth/k8s/prod/role", "identity/entity-alias/id"} {
		if left, err := root.Logical().List(path); err != nil || left != nil && left.Data["keys"] != nil {
			t.Errorf("%s still has %+v (%v)", path, left, err)
		}
	}
	entities, err := root.Logical().List("identity/entity/id")
	must(err)
	if got, want := fmt.Sprint(entities.Data["keys"]), fmt.Sprintf("[%s]", other.Data["id"]); got != want {
		t.Errorf("got the entities %s, want %s", got, want)
	}
}

// Without access to Vault, recovery makes the role unusable, keeps its journal entry, and stops no run.
func TestRecoveryOfALoginRoleIsPostponed(t *testing.T) {
	access := vaultAccess{Target: target.File{TokenFile: filepath.Join(t.TempDir(), "deleted")}}
	detail, err := json.Marshal(loginRoleDetail{Mounts: []string{"kubernetes/"}, vaultAccess: access})
	if err != nil {
		t.Fatal(err)
	}
	dir := leftBy(t, Ref{Kind: kindLoginRole, Namespace: "vault", Name: LoginAccount + "-1", Detail: string(detail)})
	client := fake.NewClientset(&corev1.Namespace{Name: "vault"}, &corev1.ServiceAccount{ObjectMeta: labelled(LoginAccount, ofARun)})
	r := &recovery{config: &rest.Config{}, client: client, chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()}
	if _, err := r.all(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	accounts, err := client.CoreV1().ServiceAccounts("vault").List(t.Context(), metav1.ListOptions{})
	if open, _ := OpenIn(filepath.Join(dir, "r1", JournalFile)); err != nil || len(accounts.Items) != 0 || len(open) != 1 {
		t.Errorf("got %d ServiceAccounts (%v) and %d open entries, want 0 and 1", len(accounts.Items), err, len(open))
	}
}

func TestAForeignLoginAccountIsNotUsedOrDeleted(t *testing.T) {
	client := fake.NewClientset(&corev1.ServiceAccount{ObjectMeta: labelled(LoginAccount, nil)})
	if err := (&Env{Client: client, Namespace: "vault"}).createLoginAccount(t.Context()); err == nil || !strings.Contains(err.Error(), "does not have the label") {
		t.Errorf("got %v, want an error about the label", err)
	}
	err := (&recovery{client: client}).deleteLoginAccount(t.Context(), "vault")
	if _, gone := client.CoreV1().ServiceAccounts("vault").Get(t.Context(), LoginAccount, metav1.GetOptions{}); !owned.IsKept(err) || gone != nil {
		t.Errorf("got %v and %v, want the ServiceAccount to be kept", err, gone)
	}
}

// loginVault starts a Vault whose Kubernetes auth mounts accept loginJWT, and returns the path of the Env's journal.
func loginVault(t *testing.T, mounts []string) (*testvault.Vault, *Env, string) {
	reviewer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"status": {"authenticated": true, "audiences": ["vaultproof-login"], "user": {"username": "system:serviceaccount:vault:vaultproof-login", "uid": "1"}}}`)
	}))
	t.Cleanup(reviewer.Close)
	v := testvault.Start(t)
	root := v.Root()
	for _, mount := range mounts {
		testutil.Must(t, root.Sys().EnableAuthWithOptions(mount, &api.EnableAuthOptions{Type: "kubernetes"}))
		_, err := root.Logical().Write("auth/"+mount+"config", map[string]any{"kubernetes_host": reviewer.URL, "disable_local_ca_jwt": true})
		testutil.Must(t, err)
	}
	path := filepath.Join(t.TempDir(), JournalFile)
	journal, err := OpenJournal(path, "r1")
	testutil.Must(t, err)
	t.Cleanup(func() { journal.Close() })
	env := &Env{Client: fake.NewClientset(), Namespace: "vault", RunID: "r1", Journal: journal}
	return v, env, path
}

func loginJWT() string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil,
		`{"aud":["vaultproof-login"],"nbf":1,"iat":1,"exp":%d,"kubernetes.io":{"namespace":"vault","serviceaccount":{"name":"vaultproof-login","uid":"1"}}}`, time.Now().Add(time.Hour).Unix())) + ".c2ln"
}

func TestLoginRoleCleanupKeepsWhatIsNotFromTheRun(t *testing.T) {
	t.Parallel()
	mounts := []string{"edited/", "granted/", "foreign/", "taken/", "unread/"}
	v, env, journal := loginVault(t, mounts)
	root := v.Root()
	usual, err := target.OwnName(t.Context(), root, LoginAccount)
	testutil.Must(t, err)
	write := func(path string, data map[string]any) *api.Secret {
		response, err := root.Logical().Write(path, data)
		testutil.Must(t, err)
		return response
	}
	exists := func(path string) bool {
		response, err := root.Logical().Read(path)
		testutil.Must(t, err)
		return response != nil
	}
	login := func(mount, role string) (entity string) {
		return "identity/entity/id/" + write("auth/"+mount+"login", map[string]any{"role": role, "jwt": loginJWT()}).Auth.EntityID
	}
	// run creates the role and logs in. undo removes what the run's journal entry describes.
	run := func(admin *api.Client, mount string) (role, entity string, undo func() error) {
		name, err := env.CreateLoginRole(t.Context(), &target.Target{}, admin, []string{mount})
		testutil.Must(t, err)
		open, err := OpenIn(journal)
		testutil.Must(t, err)
		ref := open[len(open)-1].Ref
		testutil.Must(t, env.Journal.Done(ref))
		var detail loginRoleDetail
		testutil.Must(t, json.Unmarshal([]byte(ref.Detail), &detail))
		return rolePath(mount, name), login(mount, name), func() error { return deleteLoginRole(t.Context(), admin, name, "vault", detail) }
	}
	operatorRole := map[string]any{
		"bound_service_account_names": "*", "bound_service_account_namespaces": "vault", "audience": LoginAccount,
		"alias_name_source": "serviceaccount_name",
	}
	g := NewWithT(t)

	role, entity, undo := run(root, "edited/")
	write(role, map[string]any{"token_policies": "shop"})
	g.Expect(undo()).To(MatchError(ContainSubstring("vault delete " + role)))
	g.Expect(exists(role)).To(BeTrue(), "the edited role")
	g.Expect(exists(entity)).To(BeTrue(), "the entity of the edited role")

	role, entity, undo = run(root, "granted/")
	write(entity, map[string]any{"policies": "shop"})
	g.Expect(undo()).To(MatchError(ContainSubstring("vault delete " + entity)))
	g.Expect(exists(role)).To(BeFalse(), "the role of the edited entity")
	g.Expect(exists(entity)).To(BeTrue(), "the edited entity")

	write(rolePath("foreign/", "shop"), operatorRole)
	login("foreign/", "shop")
	role, entity, undo = run(root, "foreign/")
	g.Expect(undo()).To(Succeed())
	g.Expect(exists(role)).To(BeFalse(), "the role of the older entity")
	g.Expect(exists(entity)).To(BeTrue(), "the entity that is older than the run")

	write(rolePath("taken/", usual), operatorRole)
	role, _, undo = run(root, "taken/")
	g.Expect(undo()).To(Succeed())
	g.Expect(exists(role)).To(BeFalse(), "the role with the alternative name")
	g.Expect(root.Logical().Read(rolePath("taken/", usual))).To(
		HaveField("Data", HaveKeyWithValue("bound_service_account_names", ConsistOf("*"))))

	testutil.Must(t, root.Sys().PutPolicy("documented", `path "sys/auth" { capabilities = ["read"] }
path "auth/+/role/vaultproof-login-*" { capabilities = ["create", "update", "delete"] }
path "identity/lookup/entity" { capabilities = ["update"] }
path "identity/entity/id/*" { capabilities = ["delete"] }`))
	token := write("auth/token/create", map[string]any{"policies": []string{"documented"}}).Auth.ClientToken
	role, entity, undo = run(v.Client(token), "unread/")
	g.Expect(undo()).To(Succeed())
	g.Expect(exists(role)).To(BeFalse(), "the role of a token that may not read it")
	g.Expect(exists(entity)).To(BeFalse(), "the entity of a token that may not read the role")
}
