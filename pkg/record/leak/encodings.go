package leak

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// form is one encoding of a needle.
type form struct {
	name string
	text []byte
	// secret is the offset in text where the secret part begins. The prefix before it, such as "hvs.", is the same in
	// all secrets of the kind.
	secret int
	// common is a further range of text that is the same in all secrets of the kind.
	common [2]int
	// window is the length at which any substring of text covers at least MinNeedle bytes of the needle. Such a
	// substring counts as the secret.
	window int
}

// publicPrefix matches the prefix that all tokens of a kind share: the type and the first protobuf bytes of a Vault
// token, or the header and claims of a JWT, whose only secret part is the signature.
var publicPrefix = regexp.MustCompile(`^(?:hv[sbr]\.(?:CAESI)?|[sbr]\.|eyJ[\w-]+\.[\w-]+\.)`)

// insideToken matches what Vault's service tokens have in common after their HMAC, since version 1.10: the start of a
// nested message whose text begins with "hvs.". Only the two lengths vary, by namespace and edition.
var insideToken = regexp.MustCompile(`^hvs\.CAESI[\w-]{43}(G[\w-]{2}K[\w-]{2}h2cy[4-7])`)

// forms lists the encodings in which a secret is known to leak. Identical forms are listed once, under the simplest name.
func forms(value []byte) []form {
	raw := form{name: "raw", text: bytes.Clone(value), window: MinNeedle}
	if public := publicPrefix.FindIndex(value); public != nil && len(value)-public[1] >= MinNeedle {
		raw.secret = public[1]
	}
	if inside := insideToken.FindSubmatchIndex(value); inside != nil {
		raw.common = [2]int(inside[2:])
	}
	lower := raw.spelled("hex", bytewise(value, "%02x"), "")
	upper := raw.spelled("HEX", bytewise(value, "%02X"), "")
	list := []form{
		raw, lower, upper,
		raw.spelled("hex with colons", bytewise(value, "%02x"), ":"),
		raw.spelled("HEX with colons", bytewise(value, "%02X"), ":"),
		raw.spelled("hex with spaces", bytewise(value, "%02x"), " "),
		raw.spelled("HEX with spaces", bytewise(value, "%02X"), " "),
		raw.spelled("hex of Go's %#v", bytewise(value, "0x%02x"), ", "),
		raw.spelled("decimals of Go's %v", bytewise(value, "%d"), " "),
		raw.spelled("decimals of JSON", bytewise(value, "%d"), ","),
		raw.spelled("decimals of a list", bytewise(value, "%d"), ", "),
		raw.spelled("Go's %q", goQuoted(value, `\`), ""),
		raw.spelled("Go's %q in JSON", goQuoted(value, `\\`), ""),
		raw.spelled("JSON", jsonQuoted(value), ""),
	}
	list = append(list, escaped(raw)...)
	for shift := range 3 {
		for _, plain := range raw.base64(shift) {
			list = append(list, plain)
			list = append(list, escaped(plain)...)
		}
	}
	complete := raw.base64(0)
	for _, inner := range append([]form{lower, upper}, append(complete, jsonEscaped(complete[0])...)...) {
		for shift := range 3 {
			list = append(list, inner.base64(shift)...)
		}
	}
	return unique(list)
}

// escaped returns f URL-escaped once and twice, and JSON-escaped.
func escaped(f form) []form {
	var list []form
	for _, style := range []struct{ format, special string }{
		{"%%%02X", "+/"}, {"%%%02x", "+/"}, {"%%%02X", "/"}, {"%%25%02X", "+/"}, {"%%25%02x", "+/"},
	} {
		name := "URL-escaped"
		if strings.HasPrefix(style.format, "%%25") {
			name = "URL-escaped twice"
		}
		list = append(list, f.spelled(name+" "+f.name, urlEscaped(f.text, style.format, style.special), ""))
	}
	return append(list, jsonEscaped(f)...)
}

// jsonEscaped returns f as in a JSON string, in each of the ways that encoders escape the two special base64 characters.
func jsonEscaped(f form) []form {
	var list []form
	for _, replace := range []*strings.Replacer{
		strings.NewReplacer("/", `\/`),
		strings.NewReplacer("+", `\u002b`),
		strings.NewReplacer("+", `\u002B`),
		strings.NewReplacer("/", `\/`, "+", `\u002b`),
		strings.NewReplacer("/", `\/`, "+", `\u002B`),
		strings.NewReplacer("/", `\u002f`, "+", `\u002b`),
		strings.NewReplacer("/", `\u002F`, "+", `\u002B`),
	} {
		units := bytewise(f.text, "%c")
		for i := range units {
			if f.text[i] < utf8.RuneSelf {
				units[i].text = replace.Replace(units[i].text)
			} else {
				units[i].text = string(f.text[i : i+1])
			}
		}
		list = append(list, f.spelled("JSON-escaped "+f.name, units, ""))
	}
	return list
}

// unit is the encoding of some bytes of a value.
type unit struct {
	text string
	of   int // number of bytes of the value
}

// spelled returns f encoded as units with a separator between them.
func (f form) spelled(name string, units []unit, separator string) form {
	spelled := form{name: name, secret: -1}
	at := 0
	// The window slides over the units: from is its first unit, of the number of value bytes in it, and size its
	// encoded length.
	from, of, size := 0, 0, 0
	for i, u := range units {
		if i > 0 {
			spelled.text = append(spelled.text, separator...)
		}
		if spelled.secret < 0 && at >= f.secret {
			spelled.secret = len(spelled.text)
		}
		for edge := range f.common {
			if at == f.common[edge] {
				spelled.common[edge] = len(spelled.text)
			}
		}
		spelled.text = append(spelled.text, u.text...)
		at += u.of
		if spelled.secret < 0 {
			from = i + 1
			continue
		}
		of, size = of+u.of, size+len(u.text)+len(separator)
		for of-units[from].of >= f.window {
			of, size = of-units[from].of, size-len(units[from].text)-len(separator)
			from++
		}
		if written := size - len(separator); of >= f.window {
			spelled.window = max(spelled.window, written)
		}
	}
	return spelled
}

// base64 returns, in both alphabets, the characters that depend only on f when f is encoded at an offset of shift
// modulo 3.
func (f form) base64(shift int) []form {
	padded := append(make([]byte, shift), f.text...)
	from, to := (shift*8+5)/6, len(padded)*8/6
	name := "base64"
	if f.name != "raw" {
		name += " of " + f.name
	}
	var list []form
	for _, alphabet := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		list = append(list, form{
			name:   name,
			text:   []byte(alphabet.EncodeToString(padded))[from:to],
			secret: ((shift+f.secret)*8+5)/6 - from,
			common: [2]int{(shift+f.common[0])*8/6 - from, ((shift+f.common[1])*8+5)/6 - from},
			window: (f.window*8 - 4) / 6, // up to 4 bits at its ends are shared with adjacent bytes
		})
		name = strings.Replace(name, "base64", "base64url", 1)
	}
	return list
}

func bytewise(value []byte, format string) []unit {
	units := make([]unit, len(value))
	for i, b := range value {
		units[i] = unit{text: fmt.Sprintf(format, b), of: 1}
	}
	return units
}

// goQuoted encodes value as strconv.Quote does, with the given backslash.
func goQuoted(value []byte, backslash string) []unit {
	var units []unit
	for len(value) > 0 {
		_, size := utf8.DecodeRune(value)
		quoted := strconv.Quote(string(value[:size]))
		quoted = quoted[1 : len(quoted)-1]
		units = append(units, unit{text: strings.ReplaceAll(quoted, `\`, backslash), of: size})
		value = value[size:]
	}
	return units
}

// jsonQuoted encodes each byte as a character of a JSON string.
func jsonQuoted(value []byte) []unit {
	units := bytewise(value, "%c")
	for i, b := range value {
		switch {
		case b < ' ' || b > '~':
			units[i].text = fmt.Sprintf(`\u%04x`, b)
		case b == '"' || b == '\\':
			units[i].text = `\` + units[i].text
		}
	}
	return units
}

// urlEscaped escapes the bytes that are not safe in a URL, in the given format. Of "+" and "/", only those in special
// are escaped, because a URL path may contain a plus.
func urlEscaped(text []byte, format, special string) []unit {
	units := make([]unit, len(text))
	for i, b := range text {
		plain := b >= '0' && b <= '9' || b >= 'A' && b <= 'Z' || b >= 'a' && b <= 'z' || strings.IndexByte("-_.~", b) >= 0
		if b == '+' || b == '/' {
			plain = strings.IndexByte(special, b) < 0
		}
		units[i] = unit{text: string(text[i : i+1]), of: 1}
		if !plain {
			units[i].text = fmt.Sprintf(format, b)
		}
	}
	return units
}

// unique drops forms that equal an earlier one or are too short to identify the secret.
func unique(list []form) []form {
	seen := map[string]bool{}
	var kept []form
	for _, f := range list {
		if f.window >= MinNeedle && !seen[string(f.text)] {
			seen[string(f.text)] = true
			kept = append(kept, f)
		}
	}
	return kept
}
