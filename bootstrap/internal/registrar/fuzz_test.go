package registrar

import "testing"

// No patch can set a label other than Vault's, or an invalid value.
func FuzzPatch(f *testing.F) {
	f.Add([]byte(`[{"op":"replace","path":"/metadata/labels/vault-active","value":"true"}]`))
	f.Add([]byte(`[{"op":"add","path":"/metadata/labels","value":{"vault-version":"1.21.1","vault-sealed":"false"}}]`))
	f.Add([]byte(`[{"op":"add","path":"/metadata/labels","value":null},{"op":"add","path":"/metadata/labels/","value":""}]`))
	f.Add([]byte(`[{"op":"add","path":"/metadata/labels/vault-active","value":["true"]},{"op":"remove"},null]`))
	f.Fuzz(func(t *testing.T, body []byte) {
		labels, refused := newServer().labels(body)
		if refused.code != 0 && len(labels) > 0 {
			t.Errorf("%v is set, though the patch is refused: %v", labels, refused)
		}
		for key, value := range labels {
			if valid, ours := values[key]; !ours || !valid.MatchString(value) {
				t.Errorf("label %q is set to %q", key, value)
			}
		}
	})
}
