package bounded

import "fmt"

// mostEntries limits the objects and list items of a JSON file. An empty object takes three bytes in the file and
// hundreds in memory, so a size limit is not enough.
const mostEntries = 1 << 20

// CheckJSON returns an error if a JSON text has too many objects, or lists that are too long, to be decoded safely. It
// does not validate the syntax.
func CheckJSON(text []byte) error {
	var inList []bool
	entries, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '{', c == '[':
			inList = append(inList, c == '[')
			entries++
		case len(inList) == 0:
		case c == '}', c == ']':
			inList = inList[:len(inList)-1]
		case c == ',' && inList[len(inList)-1]:
			entries++
		}
		if entries > mostEntries {
			return fmt.Errorf("%w: it has more than %d entries; check that it is the right file", ErrTooLarge, mostEntries)
		}
	}
	return nil
}
