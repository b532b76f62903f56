package helmchart

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestPlaceholderKeepsAReleaseInItsNamespace(t *testing.T) {
	for _, c := range []struct{ written, flag, want string }{
		{"${prefix}vault", "", "${prefix}vault"},
		{"${prefix:=eu-}vault", "", "eu-vault"},
		{"${prefix}vault", "prod", "prod"},
		{"${prefix%-*}", "", "vault"},
	} {
		objects := strings.Replace(flux, "prod", c.written, 1) + "---\n{apiVersion: v1, kind: Namespace, metadata: {name: '" + c.written + "'}}" +
			"\n---\n{apiVersion: v1, kind: Service, metadata: {name: '" + c.written + "-store', namespace: '" + c.written + "'}}"
		set, err := read(t, Options{Chart: testChart, Namespace: c.flag}, "in.yaml", objects)
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		vault, namespace, service := set.Vaults()[0], set.Objects[1], set.Objects[2]
		g.Expect([]string{vault.GetNamespace(), namespace.GetName(), service.GetNamespace()}).To(HaveEach(c.want))
		g.Expect(service.GetName()).To(Equal(vault.GetName()))
	}
}

func TestObjectsGetTheNamespaceThatTheyAreDeployedTo(t *testing.T) {
	for _, deployer := range []string{
		"{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: a}, spec: {path: ./apps/a, targetNamespace: security}}",
		"{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: a}, spec: {source: {path: apps/a}, destination: {namespace: security}}}",
	} {
		dir := overlayWith(t, "deployer.yaml", deployer, "apps/a/vault.yaml", baseServer)
		for flag, want := range map[string]string{"": "security", "prod": ""} {
			set, err := ReadRepository(t.Context(), Options{Namespace: flag}, dir)
			g := NewWithT(t)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(set.Vaults()[0].GetNamespace()).To(Equal(want))
		}
	}
}

func TestObjectsStayWithAVaultThatHasAnotherNamespace(t *testing.T) {
	dir := overlayWith(t, "a/vault.yaml", strings.Replace(baseServer, "{name: vault}", "{name: vault, namespace: own}", 1),
		"a/service.yaml", "{apiVersion: v1, kind: Service, metadata: {name: vault}}",
		"flux.yaml", strings.Replace(fluxKustomization, "./apps", "./a, targetNamespace: security", 1))
	set, err := ReadRepository(t.Context(), Options{}, dir)
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Objects).To(ContainElement(HaveField("String()", "Service vault")))
}

func TestObjectsOfOtherKustomizationsAreElsewhere(t *testing.T) {
	const policy = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}}"
	dir := overlayWith(t, append(fluxRepository(overlay("prod", "5")),
		"net/kustomization.yaml", "namespace: prod\nresources: [deny.yaml]", "net/deny.yaml", policy)...)
	set, err := ReadRepository(t.Context(), Options{Chart: testChart}, dir)
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Elsewhere).To(ContainElement(HaveField("String()", "NetworkPolicy prod/deny")))
	g.Expect(set.Objects).NotTo(ContainElement(HaveField("GetKind()", "NetworkPolicy")))
}
