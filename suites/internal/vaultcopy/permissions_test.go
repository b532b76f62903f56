package vaultcopy

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestTheUserIsBoundInTheNamespace(t *testing.T) {
	for name, c := range map[string]struct {
		admin, denied, noRole bool
		bound, want           string
	}{
		"an administrator":      {admin: true},
		"the shipped role":      {bound: "ci"},
		"no permission to bind": {denied: true, want: "forbidden: " + applyRoles},
		"no such role":          {noRole: true, bound: "ci", want: "waiting for ClusterRole vaultproof-rehearsal"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, bound := fake.NewClientset(), ""
			client.PrependReactor("create", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
				switch o := action.(clienttesting.CreateAction).GetObject().(type) {
				case *authorizationv1.SelfSubjectAccessReview:
					o.Status.Allowed = c.admin || bound != "" && !c.noRole
					return true, o, nil
				case *authenticationv1.SelfSubjectReview:
					o.Status.UserInfo.Username = "ci"
					return true, o, nil
				case *rbacv1.RoleBinding:
					if c.denied {
						return true, nil, errors.New("forbidden")
					}
					bound = o.Subjects[0].Name
				}
				return false, nil, nil
			})
			err := (&copyNamespace{t: &target.Target{Client: client}, name: NamePrefix + "a"}).bindUser(t.Context())
			if bound != c.bound || (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: bound %q with error %v, want %q and %q", name, bound, err, c.bound, c.want)
			}
		})
	}
}
