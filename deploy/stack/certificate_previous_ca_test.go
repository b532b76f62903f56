package stack

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestThePreviousCAIsKeptWithoutProofThatNoPodNeedsIt(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		giveUp()
	}))
	defer refusing.Close()
	previous, next := deployed(t, leafLifetime, rootLifetime), deployed(t, leafLifetime, rootLifetime)
	config := &rest.Config{Host: refusing.URL}
	d := &deployment{opts: Options{Namespace: "vault"}, client: kubernetes.NewForConfigOrDie(config)}
	err := d.dropPreviousCA(ctx, config, managedCertificates(next.server, previous.trust))
	NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring("previous CA is still trusted"), ContainSubstring("pod vault-0"))))
}
