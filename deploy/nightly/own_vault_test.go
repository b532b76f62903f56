package nightly

import (
	"io/fs"
	"maps"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
)

func TestOwnVaultHasOnlyTheDocumentedRoles(t *testing.T) {
	g, all := NewWithT(t), rendered(t, "overlays/own-vault")
	g.Expect(maps.Keys(all)).To(ConsistOf(
		"CronJob/vaultproof-system/vaultproof-nightly", "PersistentVolumeClaim/vaultproof-system/vaultproof-artifacts",
		"ConfigMap/vaultproof-system/vaultproof-exports", "ConfigMap/vaultproof-system/vaultproof-settings",
	))
	g.Expect(job(t, all).ServiceAccountName).To(Equal(access.Account))
	g.Expect(job(t, all).Containers[0].Args).To(ContainElements("-profile=failover", "-namespace=vault"))
	g.Expect(exportsOf(t, all)).To(HaveLen(3))
}

// The role in the manual must accept the CronJob's JWT.
func TestOwnVaultLogsIn(t *testing.T) {
	g, pod := NewWithT(t), job(t, rendered(t, "overlays/own-vault"))
	g.Expect(pod.Containers[0].Env).To(ContainElements(
		corev1.EnvVar{Name: "VAULTPROOF_VAULT_ROLE", Value: "vaultproof-nightly"},
		corev1.EnvVar{Name: "VAULTPROOF_VAULT_JWT_FILE", Value: "/var/run/secrets/vault/jwt"},
	))
	g.Expect(pod.Containers[0].VolumeMounts).To(ContainElement(
		corev1.VolumeMount{Name: "jwt", MountPath: "/var/run/secrets/vault", ReadOnly: true},
	))
	g.Expect(pod.Volumes).To(ContainElement(And(
		HaveField("Name", "jwt"),
		HaveField("Projected.Sources", ConsistOf(HaveField("ServiceAccountToken.Audience", "vaultproof"))),
	)))
}

func TestOwnVaultKeepsValuesAndBaseline(t *testing.T) {
	g := NewWithT(t)
	text, err := fs.ReadFile(FS, "overlays/own-vault/kustomization.yaml")
	g.Expect(err).NotTo(HaveOccurred())
	mine := strings.NewReplacer("# - ", "- ", "../../", "../", "files: [accepted.yaml, target.yaml]", "literals: [a=b]")
	all := withValues(t, mine.Replace(string(text)), "REGISTRY=r.example\nSCHEDULE=0 22 * * 6\nTIME_ZONE=Etc/UTC\n")
	g.Expect(job(t, all).Containers[0].Args).To(ContainElements("-profile=failover", "-baseline=/baseline/report.json"))
	// `vaultproof retrieve` takes the prober's image from the arguments.
	g.Expect(imagesOf(t, all)).To(ConsistOf(
		HavePrefix("r.example/vaultproof/suites:"), HavePrefix("r.example/vaultproof/prober:"), "r.example",
	))
}
