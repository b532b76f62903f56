package english

import "testing"

func TestLists(t *testing.T) {
	words := []string{"a", "b", "c"}
	for _, c := range []struct{ got, want string }{
		{List(nil), ""},
		{List(words[:1]), "a"},
		{List(words), "a, b and c"},
		{ListFirst(words, 3), "a, b, c"},
		{ListFirst(words, 2), "a, b and 1 more"},
		{JoinFirst(words, "; ", 3), "a; b; c"},
		{JoinFirst(words, "; ", 2), "a; b; and 1 more"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
