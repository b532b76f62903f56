package stack

import (
	"encoding/json"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestReleasedVolumeAnnotations reads a PVC that release 994a0ac annotated before it removed Vault 1.20.4.
func TestReleasedVolumeAnnotations(t *testing.T) {
	text, err := os.ReadFile("testdata/994a0ac/pvc.json")
	if err != nil {
		t.Fatal(err)
	}
	var pvc corev1.PersistentVolumeClaim
	if err := json.Unmarshal(text, &pvc); err != nil {
		t.Fatal(err)
	}
	image, version, err := imageFromPVCs(t.Context(), client("", &pvc), "vault")
	if err != nil || image != "hashicorp/vault:1.20.4" || version.String() != "1.20.4" {
		t.Errorf("got image %q and version %v (%v), want Vault 1.20.4", image, version, err)
	}
}
