package rehearsal

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestWhichClaimsMayBeDeleted(t *testing.T) {
	made := map[string]string{provisioner: "pd.csi.storage.gke.io"}
	ours := map[string]string{kube.ManagedByLabel: kube.ManagedBy}
	for name, c := range map[string]struct {
		annotations, labels map[string]string
		allowed             bool
		want                string // "" if the claim may be deleted
	}{
		"from vaultproof deploy":  {made, ours, false, "--replace-volume is not set"},
		"foreign":                 {made, nil, false, "--replace-volume is not set"},
		"foreign, allowed":        {made, nil, true, ""},
		"made by hand":            {nil, ours, true, "no provisioner"},
		"made by hand, by a name": {map[string]string{provisioner: "kubernetes.io/no-provisioner"}, ours, true, "no provisioner"},
	} {
		claim := &corev1.PersistentVolumeClaim{Name: "data-vault-2", Annotations: c.annotations, Labels: c.labels}
		if got := whyKeepClaim(claim, c.allowed); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// With the Retain policy, the report names the remaining volume, even if the policy cannot be read.
func TestRetainedVolumeIsReported(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{Name: "data-vault-2", Namespace: "vault", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pvc-1"}}
	volumeWith := func(policy corev1.PersistentVolumeReclaimPolicy) corev1.PersistentVolume {
		return corev1.PersistentVolume{Name: "pvc-1", Spec: corev1.PersistentVolumeSpec{PersistentVolumeReclaimPolicy: policy}}
	}
	for name, c := range map[string]struct {
		code         int
		answer       any
		want, failed string
	}{
		"deleted":   {200, volumeWith(corev1.PersistentVolumeReclaimDelete), "", ""},
		"retained":  {200, volumeWith(corev1.PersistentVolumeReclaimRetain), "PersistentVolume pvc-1 with the old data still exists", ""},
		"forbidden": {403, metav1.Status{Status: metav1.StatusFailure, Reason: metav1.StatusReasonForbidden, Code: 403}, "PersistentVolume pvc-1 with the old data may still exist", ""},
		"broken":    {404, metav1.Status{Status: metav1.StatusFailure, Reason: metav1.StatusReasonNotFound, Code: 404}, "", `reading PersistentVolume "pvc-1" of PersistentVolumeClaim vault/data-vault-2`},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/api/v1/persistentvolumes/pvc-1" {
				t.Errorf("unexpected request for %s", r.URL)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(c.code)
			_ = json.NewEncoder(w).Encode(c.answer)
		}))
		client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL, ContentType: "application/json"})
		if err != nil {
			t.Fatal(err)
		}
		volume, err := volumeOf(t.Context(), &target.Target{Client: client}, claim)
		server.Close()
		if c.failed != "" {
			if err == nil || !strings.Contains(err.Error(), c.failed) {
				t.Errorf("%s: error %v, want %q", name, err, c.failed)
			}
			continue
		}
		if got := left(volume, claim); err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q (%v), want %q", name, got, err, c.want)
		}
		if why := whyKeepVolume(volume, false); strings.Contains(why, "pvc-1 is Retain") != (name == "retained") || whyKeepVolume(volume, true) != "" {
			t.Errorf("%s: got the reason %q, want one only for a retained volume without --replace-volume", name, why)
		}
	}
}

func TestClaimOfRaftsData(t *testing.T) {
	volume := func(name string) corev1.Volume {
		return corev1.Volume{Name: name, PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name + "-vault-2"}}
	}
	spec := corev1.PodSpec{
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/vault/data"}, {Name: "audit", MountPath: "/vault/audit"}}}},
		Volumes:    []corev1.Volume{volume("data"), volume("audit")},
	}
	if got, err := claimOf(spec, "vault", "/vault/data"); err != nil || got != "data-vault-2" {
		t.Errorf("%q (%v), want data-vault-2", got, err)
	}
	for _, path := range []string{"", "/tmp"} {
		if got, err := claimOf(spec, "vault", path); err == nil {
			t.Errorf("path %q: %s would be deleted", path, got)
		}
	}
	spec.Containers[0].VolumeMounts = spec.Containers[0].VolumeMounts[:1]
	if got, err := claimOf(spec, "vault", ""); err != nil || got != "data-vault-2" {
		t.Errorf("the only one: %q (%v)", got, err)
	}
}

func TestCheckVotersUnchanged(t *testing.T) {
	before := []target.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: false}}
	for want, after := range map[string][]target.RaftServer{
		"":                                  {{ID: "c", Voter: false}, {ID: "a", Voter: true}, {ID: "b", Voter: true}},
		"b was a voter before":              {{ID: "a", Voter: true}, {ID: "b", Voter: false}, {ID: "c", Voter: false}},
		"b is no longer":                    {{ID: "a", Voter: true}, {ID: "c", Voter: false}},
		"joined with a different node ID":   {{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: false}, {ID: "d", Voter: true}},
		"a was a voter before its volume w": {{ID: "a", Voter: false}, {ID: "b", Voter: true}, {ID: "c", Voter: true}},
	} {
		err := mismatch(t, after, keepVoters(before))
		testutil.WantError(t, t.Name(), err, want)
	}
}
