package diagnose

import (
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

// Redactor removes the secrets that the run knows or recognizes from a text, as it does for the bundle. ok is false if
// one remains.
type Redactor func(text string) (clean string, ok bool)

// learn passes on the lines of `set -x`, so that their credentials are recognized even if these lines are omitted.
func (redact Redactor) learn(entries []entry) {
	for _, e := range entries {
		if strings.HasPrefix(e.Text, "+") {
			redact(e.Text)
		}
	}
}

// clean makes the entries safe to store and to print.
func (redact Redactor) clean(entries []entry) {
	joined := map[string]string{} // by source, because a secret may span lines
	for i, e := range entries {
		text, ok := redact(e.Text)
		if !ok {
			text = leak.Redacted
		}
		entries[i].Text = shorten(bounded.Printable(strings.Join(strings.Fields(leak.RedactEncoded(text)), " ")), maxLength)
		joined[e.Source] += entries[i].Text + "\n"
	}
	for source, text := range joined {
		_, ok := redact(text)
		for i := range entries {
			if !ok && entries[i].Source == source {
				entries[i].Text = leak.Redacted
			}
		}
	}
}
