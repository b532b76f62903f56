package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// copiedWithin is how long an empty standby may take to replicate all data over the network.
const copiedWithin = 15 * time.Minute

var reh02 = conformance.Check{
	ID: "REH-02", Area: area, Level: conformance.Must, Rehearsal: true, Needs: conformance.NeedRaft | conformance.NeedStandby,
	Title:     "a standby with an empty volume rejoins",
	NotIn:     conformance.ProfileAny,
	Lasting:   conformance.ReplacedVolume,
	Assertion: "a standby with an empty volume rejoins automatically, replicates the data from the other servers and keeps its voter status",
	Source:    "hashicorp/vault#28626: this is how corrupt storage is replaced; devantler-tech/platform#1985: new followers never joined",
	Observe:   "deletes one standby with its grace period, together with its data PVC; checks the new PVC, sys/health on every pod, and the Raft configuration before and after. Runs only on a Vault that vaultproof created for testing and whose volumes are not retained, or with --replace-volume",
	Timeout:   copiedWithin + 5*time.Minute,
	Breaks:    "deletes one standby and its data volume",
	Duration:  26 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A standby with an empty volume does not rejoin the cluster",
		Impact:  "A pod that loses its disk never recovers, and the next failure causes a loss of quorum.",
		Fix:     "Check that the pods can reach each other on ports 8200 and 8201, and that retry_join lists all of them.",
	},
}

var _ = conformance.Assert(reh02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("verifying that Vault can lose a standby")
	states, err := checkPreconditions(ctx, r)
	if err != nil {
		return err
	}
	pod := standbysOf(states)[0].Pod // many sidecars initialize an empty first pod, which only REH-07 may risk
	claim, why, err := replaceable(ctx, r, pod)
	conformance.Prepare(err)
	g.Expect(why).To(BeEmpty(), r.Skip("the volume of %s was not replaced: %s", pod.Name, why))

	r.By("restarting a standby with an empty volume")
	before := conformance.Observe(r.Target.RaftServers(ctx))
	began := time.Now()
	if err := replaceVolume(ctx, r, pod, claim, copiedWithin, nil); err != nil {
		return err
	}
	r.Measure("empty_standby_back_ms", float64(time.Since(began).Milliseconds()))

	r.By("comparing the Raft configuration with the earlier one")
	g.Expect(r.Target.RaftServers(ctx)).To(keepVoters(before))
	return nil
})

// replaceable returns the PVC with a pod's raft data, and why it must not be replaced, or "" if it may be.
func replaceable(ctx context.Context, r *conformance.Case, pod corev1.Pod) (claim *corev1.PersistentVolumeClaim, why string, err error) {
	if claim, err = dataClaim(ctx, r.Target, pod); err != nil {
		return nil, "", err
	}
	if why := whyKeepClaim(claim, r.Permits(conformance.ReplacedVolume)); why != "" {
		return claim, why, nil
	}
	volume, err := volumeOf(ctx, r.Target, claim)
	if err != nil {
		return nil, "", err
	}
	if why := whyKeepVolume(volume, r.MayReplaceVolume()); why != "" {
		return claim, why, nil
	}
	missing, err := r.Target.Missing(ctx, []target.Permission{{Verb: "delete", Resource: "persistentvolumeclaims", Namespace: r.Target.Namespace}})
	if err == nil && len(missing) > 0 {
		why = "the kubeconfig user lacks permission to " + missing[0].String()
	}
	return claim, why, err
}

// volumeOf returns a claim's PersistentVolume, or nil if the kubeconfig user may not read it.
func volumeOf(ctx context.Context, t *target.Target, claim *corev1.PersistentVolumeClaim) (*corev1.PersistentVolume, error) {
	volume, err := t.Client.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading PersistentVolume %q of PersistentVolumeClaim %s/%s: %w", claim.Spec.VolumeName, claim.Namespace, claim.Name, err)
	}
	return volume, nil
}

// dataClaim returns the PVC that holds a pod's raft data.
func dataClaim(ctx context.Context, t *target.Target, pod corev1.Pod) (*corev1.PersistentVolumeClaim, error) {
	at, err := t.DataDirectory(ctx)
	if err != nil && !errors.Is(err, target.ErrDataUnseen) {
		return nil, err
	}
	name, err := claimOf(pod.Spec, t.Container, at)
	if err != nil {
		return nil, fmt.Errorf("pod %s: %w", pod.Name, err)
	}
	claim, err := t.Client.CoreV1().PersistentVolumeClaims(t.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading PersistentVolumeClaim %s/%s: %w", t.Namespace, name, err)
	}
	return claim, nil
}

var errNotOnClaim = errors.New("is not on a PVC")

// claimOf returns the name of the PVC mounted at a path. If the path is unknown, the container must mount exactly one.
func claimOf(spec corev1.PodSpec, container, path string) (string, error) {
	if path != "" {
		volume := target.VolumeAt(spec, container, path)
		if volume == nil || volume.PersistentVolumeClaim == nil {
			return "", fmt.Errorf("the Raft data directory %s %w", path, errNotOnClaim)
		}
		return volume.PersistentVolumeClaim.ClaimName, nil
	}
	var claims []string
	for _, v := range target.Mounted(spec, container) {
		if v.PersistentVolumeClaim != nil {
			claims = append(claims, v.PersistentVolumeClaim.ClaimName)
		}
	}
	if len(claims) != 1 {
		return "", fmt.Errorf("cannot determine which of %d PVCs (%s) holds the Raft data: no ConfigMap contains Vault's configuration", len(claims), strings.Join(claims, ", "))
	}
	return claims[0], nil
}

// provisioner is the annotation on a claim whose volume was dynamically provisioned, and so would be recreated.
const provisioner = "volume.kubernetes.io/storage-provisioner"

// whyKeepClaim returns why a claim must not be deleted, or "" if it may be.
func whyKeepClaim(claim *corev1.PersistentVolumeClaim, allowed bool) string {
	maker := claim.Annotations[provisioner]
	switch {
	case maker == "" || maker == "kubernetes.io/no-provisioner":
		return "it would not be recreated (PersistentVolumeClaim " + claim.Name + " has no provisioner)"
	case !allowed:
		return "vaultproof did not create this Vault for testing, and --replace-volume is not set"
	default:
		return ""
	}
}

func retained(volume *corev1.PersistentVolume) bool {
	return volume != nil && volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
}

// whyKeepVolume returns why a volume's claim must not be deleted, or "" if it may be.
func whyKeepVolume(volume *corev1.PersistentVolume, allowed bool) string {
	if allowed || !retained(volume) {
		return ""
	}
	return "every run would leave a disk behind (the reclaim policy of PersistentVolume " + volume.Name + " is Retain), and --replace-volume is not set"
}

// left describes what remains of a volume after its claim is deleted, or returns "" if nothing does.
func left(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) string {
	switch {
	case volume == nil:
		return "PersistentVolume " + claim.Spec.VolumeName + " with the old data may still exist (the kubeconfig user lacks permission to read its reclaim policy): if it does, delete it and its disk"
	case retained(volume):
		return "PersistentVolume " + volume.Name + " with the old data still exists because its reclaim policy is Retain: delete it and its disk if you do not need them"
	default:
		return ""
	}
}

// replaceVolume restarts a pod with an empty volume and waits until it recovers, or has damage. It adds a remark
// if the old volume remains.
func replaceVolume(ctx context.Context, r *conformance.Case, pod corev1.Pod, claim *corev1.PersistentVolumeClaim,
	within time.Duration, damage standby.Damage,
) error {
	volume, err := volumeOf(ctx, r.Target, claim)
	if err != nil {
		return r.ObservationError(err)
	}
	defer trial.Disturb(r, "pod "+pod.Name+" is restarted with an empty volume")()
	claims := r.Target.Client.CoreV1().PersistentVolumeClaims(claim.Namespace)
	// Kubernetes keeps the claim until the pod is gone, and the StatefulSet creates a new one for the replacement.
	// Delete the pod first, so that a run that is killed in between has only restarted it.
	err = standby.Replace(ctx, r, pod.Name, func() error {
		// The consent is for this very claim, even if an operator manages it.
		if err := kube.DeleteOwned(ctx, claims, claim, kube.EvenIfChanged); err != nil {
			return fmt.Errorf("deleting PersistentVolumeClaim %s/%s: %w", claim.Namespace, claim.Name, err)
		}
		if left := left(volume, claim); left != "" {
			r.Remark("%s", left)
		}
		return nil
	})
	if err != nil {
		return err
	}
	damaged, err := standby.BackUnless(ctx, r, pod.Name, within, damage)
	if damaged != nil {
		return damaged
	}
	if err != nil {
		return fmt.Errorf("with an empty volume, %w; the other servers still have the data, but a pod that loses its disk cannot recover", err)
	}
	now, err := claims.Get(ctx, claim.Name, metav1.GetOptions{})
	if err != nil {
		return r.ObservationError(fmt.Errorf("reading PersistentVolumeClaim %s/%s: %w", claim.Namespace, claim.Name, err))
	}
	if now.UID == claim.UID {
		return r.Inconclusive("pod %s was recreated before its PersistentVolumeClaim %s was deleted and still uses the old volume: it gets an empty volume at its next restart", pod.Name, claim.Name)
	}
	return nil
}

// keepVoters compares the raft configuration before and after a server's volume was replaced.
func keepVoters(before []target.RaftServer) OmegaMatcher {
	return conformance.Matcher(func(after []target.RaftServer) error {
		var wrong []error
		for _, s := range before {
			i := slices.IndexFunc(after, func(now target.RaftServer) bool { return now.ID == s.ID })
			switch {
			case i < 0:
				wrong = append(wrong, fmt.Errorf("Raft server %s is no longer in the Raft configuration", s.ID))
			case s.Voter && !after[i].Voter:
				wrong = append(wrong, fmt.Errorf("Raft server %s was a voter before its volume was replaced and is now a non-voter", s.ID))
			}
		}
		if len(after) > len(before) {
			wrong = append(wrong, fmt.Errorf("the Raft cluster has %d servers after a volume was replaced, but had %d before: the standby joined with a different node ID, and its old entry counts as a dead voter", len(after), len(before)))
		}
		return errors.Join(wrong...)
	})
}
