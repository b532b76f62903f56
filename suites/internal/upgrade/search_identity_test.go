package upgrade

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestTemplatedWildcardsOnARealVault(t *testing.T) {
	client := testvault.Start(t).Root()
	write := func(path string, data map[string]any) (id string) {
		t.Helper()
		written, err := client.Logical().Write(path, data)
		if err != nil {
			t.Fatal(err)
		}
		if written != nil {
			id, _ = written.Data["id"].(string)
		}
		return id
	}
	methods, err := client.Sys().ListAuth()
	if err != nil {
		t.Fatal(err)
	}
	accessor := methods["token/"].Accessor
	entity := write("identity/entity", map[string]any{"name": "alice", "metadata": map[string]string{"team": "*", "site": "eu"}})
	write("identity/entity-alias", map[string]any{
		"name": "a+b@example.org", "canonical_id": entity, "mount_accessor": accessor, "custom_metadata": map[string]string{"scope": "a/+"},
	})
	group := write("identity/group", map[string]any{"name": "dev", "metadata": map[string]string{"region": "amer/+"}})

	f := &facts{}
	if err := f.readNames(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	alias := "identity.entity.aliases." + accessor
	ofAlias := `alias "a+b@example.org" (identity/entity/id/` + entity + ")"
	ofEntity, ofGroup := `entity "alice" (identity/entity/id/`+entity+")", `group "dev" (identity/group/id/`+group+")"
	for parameter, owner := range map[string]string{
		alias + ".name":                                     ofAlias,
		alias + ".custom_metadata.scope":                    ofAlias,
		" identity.entity.metadata.team ":                   ofEntity,
		"identity.groups.names.dev.metadata.region":         ofGroup,
		"identity.groups.ids." + group + ".metadata.region": ofGroup,

		alias + ".id": "", "identity.entity.name": "", "identity.entity.metadata.site": "", "identity.entity.aliases.other.name": "",
	} {
		path := "kv/{{" + parameter + "}}/*"
		f.policies = map[string]string{"ci": fmt.Sprintf(`path %q { capabilities = ["read"] }`, path)}
		var want []Hit
		if owner != "" {
			want = []Hit{{Where: "policy ci", What: "path " + path + " expands to + or * for " + owner}}
		}
		if got := templatedWildcards(f); hitsText(got) != hitsText(want) {
			t.Errorf("%s: got %v, want %v", parameter, got, want)
		}
	}
}

// Vault's default policy has a template with the entity name, so the number of entities must not hide names.
func TestManyEntitiesHideOnlyMetadata(t *testing.T) {
	entities := map[string]any{"odd": map[string]any{"name": "a+b"}}
	for i := range maxEntities {
		entities[fmt.Sprint(i)] = map[string]any{"name": "plain"}
	}
	client, requests := fakeVault{"identity/entity/id": map[string]any{"key_info": entities}}.start(t)
	f := &facts{policies: map[string]string{"default": `path "identity/entity/name/{{identity.entity.name}}" {}`}}
	if err := f.readNames(t.Context(), client); err != nil || len(templatedWildcards(f)) != 1 || requests.Load() != 2 {
		t.Errorf("found %v with %d requests (%v), want one hit from the two lists", templatedWildcards(f), requests.Load(), err)
	}
	child := f.child("team")
	child.policies = map[string]string{"ci": `path "kv/{{identity.entity.metadata.team}}" {}`}
	if err := child.readNames(t.Context(), client.WithNamespace("team/")); !errors.Is(err, errTooMany) {
		t.Errorf("a policy uses metadata that was not read: %v", err)
	}
}
