package helmchart

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestValuesInARepository(t *testing.T) {
	g := NewWithT(t)
	dir := overlayWith(t, "apps/vault.yaml", argo+"    helm: {valueFiles: [$values/prod/values.yaml]}\n",
		"prod/values.yaml", "server: {replicas: 5}", "old/prod/values.yaml", "server: {replicas: 7}", "old/other.yaml", "a: b")
	for _, paths := range [][]string{{dir}, {dir + "/prod"}, {dir + "/apps", dir + "/prod"}, {dir, dir + "/prod/values.yaml"}} {
		set, err := Read(t.Context(), nil, Options{Chart: testChart}, paths...)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Vaults()[0].Unstructured.Object["spec"]).To(HaveKeyWithValue("replicas", BeEquivalentTo(5)), "%s", paths)
	}
	_, err := Read(t.Context(), nil, Options{Chart: testChart}, dir+"/old")
	g.Expect(err).To(MatchError(ContainSubstring("several values files, such as " + dir + "/old/other.yaml")))
}
