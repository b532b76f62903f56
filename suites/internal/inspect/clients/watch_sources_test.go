package clients

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// A denial in one search must not excuse the failure of another.
func TestAnUpgradeExcusesOnlyDeniedSearchesForClients(t *testing.T) {
	denied := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no permission"))
	for name, c := range map[string]struct {
		webhooks error
		exempt   bool
	}{
		"denied": {denied, true},
		"failed": {apierrors.NewBadRequest("unreadable"), false},
	} {
		v := vaultWith(t)
		v.Client.(*fake.Clientset).PrependReactor("list", "mutatingwebhookconfigurations", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, c.webhooks
		})
		w, failed := v.newWatch(t.Context(), nil, nil, denied, nil)
		if err, warnings := failed.exceptDenials(), w.Warnings(); (err == nil) != c.exempt || len(warnings) != 2 {
			t.Errorf("%s: got %v and the warnings %q, want excused=%t and a warning for each search", name, err, warnings, c.exempt)
		}
	}
}

func TestADeniedMountDoesNotExcuseAFailedLoginSetup(t *testing.T) {
	broken := errors.New("connection refused")
	mounts := []Mount{{Path: "denied/", Denied: apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no permission"))}, {Path: "kubernetes/", Location: Internal}}
	_, failed := vaultWith(t).newWatch(t.Context(), nil, mounts, nil, func() (*Logins, error) { return nil, broken })
	if err := failed.exceptDenials(); !errors.Is(err, broken) {
		t.Errorf("got %v, want the error of the login setup", err)
	}
}
