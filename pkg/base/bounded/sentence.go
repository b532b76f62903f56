package bounded

import "strings"

// longestSentence is the limit of Sentence, in bytes.
const longestSentence = 500

// Sentence returns an error's message on one line, truncated if it is long. Decoders can report an error for every
// line of a file.
func Sentence(err error) string {
	text := err.Error()
	long := len(text) > longestSentence
	if long {
		text = strings.ToValidUTF8(text[:longestSentence], "")
	}
	text = strings.Join(strings.Fields(text), " ")
	if long {
		text += " …"
	}
	return text
}
