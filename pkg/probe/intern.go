package probe

import "github.com/vaultproof/vaultproof/pkg/record/history"

// names interns the strings that operations have in common. Decoded from JSON, every operation has its own copies,
// which would double the memory use of a long run.
type names map[string]string

func (n names) intern(text string) string {
	if known, ok := n[text]; ok {
		return known
	}
	n[text] = text
	return text
}

// share interns the strings of an operation, except its value, which is unique.
func (n names) share(o *Operation) {
	o.Kind, o.Outcome = history.Kind(n.intern(string(o.Kind))), history.Outcome(n.intern(string(o.Outcome)))
	o.Key, o.Pod, o.Route, o.Error = n.intern(o.Key), n.intern(o.Pod), n.intern(o.Route), n.intern(o.Error)
	o.Via = n.intern(o.Via)
}
