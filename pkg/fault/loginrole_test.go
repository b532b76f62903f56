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
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/ceremony/vaulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestLoginRoleWithARealVault(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	reviewer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"status": {"authenticated": true, "audiences": ["vaultproof-login"], "user": {"username": "system:serviceaccount:vault:vaultproof-login", "uid": "1"}}}`)
	}))
	defer reviewer.Close()
	v := vaulttest.Start(t)
	root, mounts := v.Root(), []string{"kubernetes/", "k8s/prod/"}
	for _, mount := range mounts {
		must(root.Sys().EnableAuthWithOptions(mount, &api.EnableAuthOptions{Type: "kubernetes"}))
		_, err := root.Logical().Write("auth/"+mount+"config", map[string]any{"kubernetes_host": reviewer.URL, "disable_local_ca_jwt": true})
		must(err)
	}
	path := filepath.Join(t.TempDir(), JournalFile)
	journal, err := OpenJournal(path, "r1")
	must(err)
	defer journal.Close()
	env := &Env{Client: fake.NewClientset(), Namespace: "vault", RunID: "r1", Journal: journal}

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
	encode := base64.RawURLEncoding.EncodeToString
	jwt := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil,
		`{"aud":["vaultproof-login"],"nbf":1,"iat":1,"exp":%d,"kubernetes.io":{"namespace":"vault","serviceaccount":{"name":"vaultproof-login","uid":"1"}}}`, time.Now().Add(time.Hour).Unix())) + ".c2ln"
	for _, mount := range mounts {
		login, err := v.Client("").Logical().Write("auth/"+mount+"login", map[string]any{"role": role, "jwt": jwt})
		must(err)
		if auth := login.Auth; len(auth.Policies) > 0 || auth.Accessor != "" || auth.EntityID == "" {
			t.Errorf("got the policies %v, accessor %q and entity %q, want a batch token without a policy", auth.Policies, auth.Accessor, auth.EntityID)
		}
	}
	other, err := root.Logical().Write("identity/entity", map[string]any{"name": "alice"})
	must(err)

	for range 2 { // a second recovery finds nothing left
		must(deleteLoginRole(t.Context(), root, role, "vault/"+LoginAccount, append(mounts, "disabled/")))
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
	detail, err := json.Marshal(loginRoleDetail{Mounts: []string{"kubernetes/"}, Target: target.File{TokenFile: filepath.Join(t.TempDir(), "deleted")}})
	if err != nil {
		t.Fatal(err)
	}
	dir := leftBy(t, Ref{Kind: KindLoginRole, Namespace: "vault", Name: LoginAccount + "-1", Detail: string(detail)})
	client := fake.NewClientset(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "vault"}}, &corev1.ServiceAccount{ObjectMeta: labelled(LoginAccount, ofARun)})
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
	if _, gone := client.CoreV1().ServiceAccounts("vault").Get(t.Context(), LoginAccount, metav1.GetOptions{}); err != nil || gone != nil {
		t.Errorf("got %v and %v, want the ServiceAccount to be kept", err, gone)
	}
}
