package manifest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnreadableFileIsAnErrorOnlyIfItMayBeVaults(t *testing.T) {
	object := func(kind, metadata string) string {
		return "apiVersion: v1\nkind: " + kind + "\nmetadata:\n  " + metadata + "\nspec: [\n"
	}
	for _, c := range []struct {
		name, text string
		skipped    bool
	}{
		{"jinja.yaml", "{% for host in hosts %}\n- {{ host }}\n{% endfor %}", true},
		{"pod.yaml", "apiVersion: v1\nkind: Service\nmetadata:\n  name: {{ name }}\n  token: {{ vault_token }}", true},
		{"vault/tasks.yaml", "- name: vault\n  when: {{ a }} b", true},
		{"settings.json", "{\n// a comment\n\"a\": [}", true},
		{"binary.yaml", "\x00\x01\xff", true},
		{"web.yaml", object("Service", "name: web"), true},
		{"web/policy.yaml", object("NetworkPolicy", "name: deny"), true},
		{"web/patch.yaml", "apiVersion: apps/v1\nkind: Deployment\nspec: {replicas: 2}", true},
		{"web/component.yaml", "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component", true},
		{"web/values.yaml", "server: [", true},
		{"values.yaml", "server: [", false},
		{"policy.yaml", object("NetworkPolicy", "name: deny"), false},
		{"net/policy.yaml", object("NetworkPolicy", "namespace: vault"), false},
		{"active.yaml", object("Service", "name: vault-active"), false},
		{"other/template.yaml", object("Service", "name: vault\n  labels: {{ labels }}"), false},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, c.name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(c.text), 0o600),
			os.WriteFile(filepath.Join(dir, "server.yaml"), []byte(server), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		set, err := ReadWithValues(nil, dir)
		switch {
		case !c.skipped && (err == nil || !strings.HasPrefix(err.Error(), path)):
			t.Errorf("%s: got %v, want its error", c.name, err)
		case c.skipped && err != nil:
			t.Errorf("%s was not skipped: %v", c.name, err)
		case c.skipped && (len(set.Skipped) != 1 || !strings.HasPrefix(set.Skipped[0], path)):
			t.Errorf("%s is not named in %q", c.name, set.Skipped)
		}
		if _, err := Read(nil, dir, path); err == nil {
			t.Errorf("%s was skipped although it was passed by its name", c.name)
		}
	}
}
