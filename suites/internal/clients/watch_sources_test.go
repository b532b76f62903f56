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
		excused  bool
	}{
		"denied": {denied, true},
		"failed": {apierrors.NewBadRequest("unreadable"), false},
	} {
		v := vaultWith(t)
		v.Client.(*fake.Clientset).PrependReactor("list", "mutatingwebhookconfigurations", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, c.webhooks
		})
		w, failed := v.newWatch(t.Context(), nil, nil, denied, nil)
		if err, warnings := failed.exceptDenials(), w.Warnings(); (err == nil) != c.excused || len(warnings) != 2 {
			t.Errorf("%s: got %v and the warnings %q, want excused=%t and a warning for each search", name, err, warnings, c.excused)
		}
	}
}
