package bootstrap

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestAllBeRejected(t *testing.T) {
	refused := func(path string) answer { return answer{pod: "vault-0", path: path, status: 403} }
	good := []answer{refused(endpoints[0].path), refused(endpoints[1].path)}
	with := func(a answer) []answer { a.pod = "vault-1"; return append([]answer{a}, good...) }
	for name, c := range map[string]struct {
		answers []answer
		want    string
	}{
		"all refused":      {good, ""},
		"missing token":    {with(answer{path: endpoints[0].path, status: 400, errors: []string{"missing client token"}}), ""},
		"no such path":     {with(answer{path: endpoints[1].path, status: 404, errors: []string{"unsupported path"}}), ""},
		"with a redirect":  {with(answer{path: endpoints[0].path, status: 307}), ""},
		"accepted":         {with(answer{path: endpoints[0].path, status: 200}), "pod vault-1 returns 200 for PUT sys/generate-root/attempt without a token, want 403"},
		"accepted, silent": {with(answer{path: endpoints[1].path, status: 204}), "returns 204 for PUT sys/rekey/init"},
		"processed":        {with(answer{path: endpoints[1].path, status: 400, errors: []string{"rekey already in progress"}}), "rekey already in progress"},
		"failing":          {with(answer{path: endpoints[1].path, status: 503}), "returns 503"},
		"redirects only":   {[]answer{refused(endpoints[0].path), {pod: "vault-1", path: endpoints[1].path, status: 307}}, "no pod handled PUT sys/rekey/init"},
		"no requests":      {nil, "no pod handled"},
	} {
		testutil.WantError(t, name, matchResult(c.answers, allBeRejected()), c.want)
	}
	if err := matchResult([]answer{}, allBeRejected()); !errors.Is(err, errNoEvidence) {
		t.Errorf("without responses: %v", err)
	}
	if err := matchResult(with(answer{path: endpoints[0].path, status: 200}), allBeRejected()); errors.Is(err, errNoEvidence) {
		t.Error("an accepted request is treated as missing evidence")
	}
}

func TestPutParsesTheResponse(t *testing.T) {
	for status, body := range map[int]string{403: `{"errors":["permission denied"]}`, 400: `{"errors":["missing client token"]}`} {
		if got, err := put(t.Context(), stubVault(t, status, body), endpoints[0]); err != nil || got.status != status || !got.refused() || got.accepted() {
			t.Errorf("status %d: %+v, error %v", status, got, err)
		}
	}
	if got, err := put(t.Context(), stubVault(t, 200, `{"started":true,"nonce":"n"}`), endpoints[1]); err != nil || !got.accepted() || got.nonce != "n" {
		t.Errorf("an accepted rekey: %+v, error %v; want its nonce, without which it cannot be cancelled", got, err)
	}
	for status, body := range map[int]string{200: `{"started":true}`, 204: "", 400: `{"errors":["EOF"]}`} {
		if got, err := put(t.Context(), stubVault(t, status, body), endpoints[0]); err != nil || got.status != status || got.refused() {
			t.Errorf("status %d: %+v, error %v", status, got, err)
		}
	}
}

func TestOnlyTheChecksOwnAttemptIsCanceled(t *testing.T) {
	t.Parallel()
	server := testvault.NewHost(t).Server("vault")
	testutil.WriteFile(t, server.Config(), server.BaseConfig()+`storage "inmem_ha" {}
enable_unauthenticated_access = ["generate-root", "rekey"]
`)
	server.Start()
	client := server.Initialize().Client("")
	for _, d := range endpoints {
		t.Run(d.path, func(t *testing.T) {
			g, ctx := NewWithT(t), t.Context()
			own, err := putAndCancel(ctx, client, d)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(own.accepted()).To(BeTrue())
			g.Expect(own.open).To(BeFalse())

			operators, err := put(ctx, client, d)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(operators.accepted()).To(BeTrue(), "the check's attempt blocks the operator")

			g.Expect(cancelAttempt(ctx, client, d, own.nonce)).To(Succeed())
			for range 2 { // a rejected request must not cancel the attempt either
				next, err := putAndCancel(ctx, client, d)
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(next.errors).To(ContainElement(ContainSubstring("already in progress")))
			}
		})
	}
}

func TestNothingOpen(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"absent":       {`listener "tcp" {}`, ""},
		"empty":        {"enable_unauthenticated_access = []\n", ""},
		"in a comment": {"# enable_unauthenticated_access = [\"rekey\"]\n", ""},
		"one":          {"ui = false\n  enable_unauthenticated_access = [\"generate-root\"]\n", `ConfigMap c/vault.hcl is ["generate-root"], want it empty`},
		"over lines":   {"enable_unauthenticated_access = [\n  \"rekey\",\n  \"generate-root\",\n]\n", `["rekey" "generate-root"]`},
		"a bracket":    {`enable_unauthenticated_access = ["]", "rekey"]`, `["]" "rekey"]`},
		"on one line":  {`ui = false enable_unauthenticated_access = ["rekey"]`, `["rekey"]`},
		"JSON":         {`{"ui":false,"enable_unauthenticated_access":["rekey"]}`, `["rekey"]`},
	} {
		open, err := openIn(map[string]string{"c/vault.hcl": c.text})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		testutil.WantError(t, name, nothingOpen(open), c.want)
	}
	if _, err := openIn(map[string]string{"c/vault.hcl": "enable_unauthenticated_access = ["}); err == nil {
		t.Error("a truncated file is accepted")
	}
	testutil.WantError(t, "in effect", nothingOpen(map[string][]string{"sys/config/state/sanitized": {"rekey"}}), "sys/config/state/sanitized")
}
