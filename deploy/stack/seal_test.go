package stack

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const testKey = "projects/p/locations/europe/keyRings/ring/cryptoKeys/seal"

func TestSealIsValidated(t *testing.T) {
	g := NewWithT(t)
	for _, seal := range []Seal{"", Shamir, CloudKMS(testKey)} {
		g.Expect(seal.Check()).To(Succeed())
	}
	for _, seal := range []Seal{
		"gcpckms", "awskms://key", testKey, CloudKMS(testKey + "/cryptoKeyVersions/1"), CloudKMS(testKey + `"`), CloudKMS(testKey + "\n"),
	} {
		g.Expect(seal.Check()).To(MatchError(ContainSubstring("keyRings/RING")), string(seal))
	}
}

func TestObjectsForCloudKMS(t *testing.T) {
	g, opts := NewWithT(t), testOptions()
	opts.Seal, opts.Overlay, opts.Custody.Endpoint = CloudKMS(testKey), overlayGKE, ""
	objects, err := Render(opts)
	g.Expect(err).NotTo(HaveOccurred())

	config := typed(t, objects, "ConfigMap", configMap, &corev1.ConfigMap{}).Data["vault.hcl"]
	g.Expect(vaulthcl.CheckSyntax(config)).To(Succeed())
	g.Expect(config).To(ContainSubstring(`crypto_key = "seal"`))
	g.Expect(config).To(ContainSubstring("https://vault-active:8200"))
	g.Expect(config).NotTo(ContainSubstring(headlessService), "a peer could join a Vault whose keys are not stored")

	set := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{})
	pod, key := set.Spec.Template.Spec, corev1.EnvVar{Name: "KMS_KEY", Value: testKey}
	g.Expect(unrestricted(pod)).To(Succeed())
	g.Expect(pod.HostAliases).To(BeEmpty())
	g.Expect(pod.Containers[0].Name).To(Equal(vaultContainer))
	g.Expect(pod.Containers[0].Env).To(ContainElements(
		corev1.EnvVar{Name: "VAULTPROOF_AUTO_UNSEAL", Value: "true"}, corev1.EnvVar{Name: "GCE_METADATA_HOST", Value: "169.254.169.254"}))
	g.Expect(pod.Containers[1].Env).To(ContainElement(key))
	g.Expect(set.Spec.VolumeClaimTemplates[0].Annotations).To(HaveKeyWithValue(sealAnnotation, string(opts.Seal)))
	drill := typed(t, objects, "CronJob", drillName, &batchv1.CronJob{})
	g.Expect(drill.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Env).To(ContainElement(key))
}

func TestCloudKMSAtAnotherEndpoint(t *testing.T) {
	g, opts := NewWithT(t), testOptions()
	opts.Seal = CloudKMS(testKey)
	objects, err := Render(opts)
	g.Expect(err).NotTo(HaveOccurred())
	pod := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	g.Expect(pod.HostAliases).To(ConsistOf(corev1.HostAlias{IP: "10.9.8.7", Hostnames: []string{"cloudkms.googleapis.com"}}))
	g.Expect(pod.Containers[0].Env).To(ContainElement(corev1.EnvVar{Name: "GCE_METADATA_HOST", Value: "127.0.0.1:8212"}))

	opts.Custody.Endpoint = "custody.test:443"
	g.Expect(Render(opts)).Error().To(MatchError(ContainSubstring("must be IP:443")))
}

func TestSealOfExistingData(t *testing.T) {
	kms := CloudKMS(testKey)
	claim := func(seal Seal) runtime.Object {
		return &corev1.PersistentVolumeClaim{
			Name: "data-vault-0", Namespace: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy},
			Annotations: map[string]string{sealAnnotation: string(seal)}}
	}
	settings := &corev1.ConfigMap{
		Name: custodyMap, Namespace: "vault", Data: map[string]string{SealField: string(kms)},
	}
	for name, c := range map[string]struct {
		cluster         []runtime.Object
		requested, want Seal // want is empty for a refusal
	}{
		"new":                            {want: Shamir},
		"new with Cloud KMS":             {requested: kms, want: kms},
		"omitted":                        {cluster: []runtime.Object{claim(kms)}, want: kms},
		"omitted before a restore":       {cluster: []runtime.Object{settings}, want: kms},
		"PVCs restored from a disk":      {cluster: []runtime.Object{claim(""), settings}, requested: kms, want: kms},
		"changed after removing data":    {cluster: []runtime.Object{settings}, requested: Shamir, want: Shamir},
		"changed on an earlier release":  {cluster: []runtime.Object{claim("")}, requested: kms},
		"after a rejected kubectl apply": {cluster: append(existing("hashicorp/vault:2.0.4", "2.0.4"), claim(""), settings), want: Shamir},
		"changed to Shamir":              {cluster: []runtime.Object{claim(kms)}, requested: Shamir},
		"changed to another key":         {cluster: []runtime.Object{claim(kms)}, requested: kms + "2"},
	} {
		t.Run(name, func(t *testing.T) {
			g, opts, cluster := NewWithT(t), testOptions(), client("", c.cluster...)
			opts.Seal = c.requested
			opts, err := withExisting(t.Context(), cluster, opts)
			g.Expect(err).NotTo(HaveOccurred())
			problems, err := checkSeal(t.Context(), cluster, opts)
			g.Expect(err).NotTo(HaveOccurred())
			if c.want == "" {
				g.Expect(errors.Join(problems...)).To(MatchError(ContainSubstring("could not unseal it with " + string(c.requested))))
				g.Expect(errors.Join(problems...)).To(MatchError(ContainSubstring("remove --context CONTEXT -n vault --data")))
				return
			}
			g.Expect(problems).To(BeEmpty())
			g.Expect(opts.Seal).To(Equal(c.want))
		})
	}
}
