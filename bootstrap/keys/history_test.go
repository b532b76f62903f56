package keys

import (
	"reflect"
	"slices"
	"testing"
)

func TestUsersOfTheKeys(t *testing.T) {
	const a, b = "vault-0.vault@0000000a", "vault-0.vault@0000000b"
	claimed, stored := Claim{Holder: a, Phase: Claimed}, Claim{Holder: a, Phase: Stored}
	restored := func(holder string) Claim { return Claim{Holder: holder, Phase: Stored, Restored: true} }
	retired := func(holder string) Claim { return Claim{Holder: holder, Phase: Stored, Retired: true} }
	for name, c := range map[string]struct {
		later []Claim
		want  []string
	}{
		"initialized":          {nil, []string{a}},
		"a lost race":          {[]Claim{{Holder: b, Phase: Claimed}}, []string{a}},
		"restored twice":       {[]Claim{restored(b), restored(b)}, []string{a, b}},
		"the original retired": {[]Claim{restored(b), retired(a)}, []string{b}},
		"the copy retired":     {[]Claim{restored(b), retired(b)}, []string{a}},
		"restored back":        {[]Claim{restored(b), retired(a), restored(a), retired(b)}, []string{a}},
	} {
		var history History
		for _, claim := range append([]Claim{claimed, stored}, c.later...) {
			history = append(history, Signature{Claim: claim})
		}
		_, users := history.Users("another@cluster")
		var got []string
		for _, user := range users {
			got = append(got, user.Holder)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the users are %q, want %q", name, got, c.want)
		}
		if initial := history.Initial().Claim; !reflect.DeepEqual(initial, stored) {
			t.Errorf("%s: the initial claim is %+v", name, initial)
		}
	}
}

func TestHoldersOfOneDeployment(t *testing.T) {
	if got := FirstHolder("my.vault-12", "safe", "0a"); got != "my.vault-0.safe@0a" {
		t.Errorf("the first holder is %q", got)
	}
	for holder, want := range map[string]string{"my.vault-0.safe@0a": "safe@0a", "vault-0": "", "": ""} {
		if got := DeploymentOf(holder); got != want {
			t.Errorf("the deployment of %q is %q, want %q", holder, got, want)
		}
	}
}
