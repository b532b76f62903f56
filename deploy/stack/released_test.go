package stack

import (
	"encoding/json"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestReleasedVolumeAnnotations reads the PVCs that releases annotated before they removed Vault.
func TestReleasedVolumeAnnotations(t *testing.T) {
	for release, want := range map[string]string{"994a0ac": "1.20.4", "632afa0": "2.0.4"} {
		text, err := os.ReadFile("testdata/" + release + "/pvc.json")
		if err != nil {
			t.Fatal(err)
		}
		var pvc corev1.PersistentVolumeClaim
		if err := json.Unmarshal(text, &pvc); err != nil {
			t.Fatal(err)
		}
		image, version, err := imageFromPVCs(t.Context(), client("", &pvc), "vault")
		if err != nil || image != "hashicorp/vault:"+want || version.String() != want {
			t.Errorf("%s: got image %q and version %v (%v), want Vault %s", release, image, version, err, want)
		}
	}
}
