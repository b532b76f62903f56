package vaulttest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// tenantSecrets holds a tenant's KV secrets as Verify found them, and rotates their values.
type tenantSecrets struct {
	store   secretStore
	secrets []*storedSecret
	values  []*secretValue
}

// secretStore is a tenant's KV secrets engine.
type secretStore interface {
	readAll(context.Context) ([]*storedSecret, error)
	// replace returns an owned.Kept if another client has changed the secret.
	replace(ctx context.Context, secret *storedSecret, data map[string]any) error
}

// storedSecret is a KV secret, with the proof that only Verify has changed it since it was read.
type storedSecret struct {
	path                     string
	original, current        map[string]any
	originalVersion, version int
	// unconfirmed is the data of a write that Vault may have applied although it returned an error.
	unconfirmed map[string]any
	kept        bool // another client has changed it
}

// secretValue is a string or number in a tenant's secrets. Equal values are rotated together.
type secretValue struct {
	path, key string         // of its first occurrence
	paths     []string       // of all secrets that contain it
	versions  []valueVersion // from the original to the current one
}

type valueVersion struct {
	text  string
	since time.Time
}

func (v *secretValue) original() string { return v.versions[0].text }
func (v *secretValue) current() string  { return v.versions[len(v.versions)-1].text }
func (v *secretValue) set(text string) {
	v.versions = append(v.versions, valueVersion{text, time.Now()})
}

// String never includes the value.
func (v *secretValue) String() string { return "key " + v.key + " of secret " + v.path }

func readSecrets(ctx context.Context, store secretStore) (*tenantSecrets, error) {
	secrets, err := store.readAll(ctx)
	s := &tenantSecrets{store: store, secrets: secrets}
	for _, secret := range secrets {
		mapValues("", secret.original, func(key, text string) string {
			// Any response may contain these.
			trivial := len(strings.TrimSpace(text)) < 2 || slices.Contains([]string{"true", "false", "null", "ok"}, text)
			if trivial {
				return text
			}
			value := s.valueOf(text)
			if value == nil {
				value = &secretValue{path: secret.path, key: key, versions: []valueVersion{{text: text}}}
				s.values = append(s.values, value)
			}
			value.paths = append(value.paths, secret.path)
			return text
		})
	}
	return s, err
}

func (s *tenantSecrets) valueOf(original string) *secretValue {
	for _, value := range s.values {
		if value.original() == original {
			return value
		}
	}
	return nil
}

// mapValues returns a copy of JSON data in which replace has been applied to each string and number.
func mapValues(key string, data any, replace func(key, text string) string) any {
	switch data := data.(type) {
	case map[string]any:
		copied := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(data)) {
			copied[name] = mapValues(name, data[name], replace)
		}
		return copied
	case []any:
		copied := make([]any, len(data))
		for i, item := range data {
			copied[i] = mapValues(key, item, replace)
		}
		return copied
	case string:
		return replace(key, data)
	case json.Number:
		if len(data) < 15 && !strings.ContainsAny(data.String(), "eE") { // Vault would round a longer one
			return json.Number(replace(key, data.String()))
		}
	}
	return data
}

// save writes the current version of each value to the secrets that contain it.
func (s *tenantSecrets) save(ctx context.Context) (err error) {
	for _, secret := range s.secrets {
		data := mapValues("", secret.original, func(_, text string) string {
			value := s.valueOf(text)
			if value == nil {
				return text
			}
			return value.current()
		}).(map[string]any)
		if secret.kept || sameData(data, secret.current) && secret.unconfirmed == nil {
			continue
		}
		writeErr := s.store.replace(ctx, secret, data)
		secret.kept = owned.IsKept(writeErr)
		err = errors.Join(err, writeErr)
	}
	return err
}

// restore undoes all rotations. It sends no request if there is nothing to undo.
func (s *tenantSecrets) restore(ctx context.Context) error {
	for _, value := range s.values {
		if value.current() != value.original() {
			value.set(value.original())
		}
	}
	return s.save(ctx)
}

// redact removes credentials, and every version of every value, from a text that an application wrote.
func (s *tenantSecrets) redact(text string) string {
	var forms []string
	for _, value := range s.values {
		for _, version := range value.versions {
			if len(version.text) >= 4 { // a shorter one would also match status codes
				forms = append(forms, reversibleForms(version.text)...)
			}
			// A log may have only some lines of a key.
			lines := strings.Split(version.text, "\n")
			forms = append(forms, slices.DeleteFunc(lines, func(line string) bool { return len(line) < distinctive })...)
		}
	}
	slices.SortFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may contain another
	const marker = "[redacted]"
	var pairs []string
	for _, form := range forms {
		pairs = append(pairs, form, marker)
	}
	text = strings.NewReplacer(pairs...).Replace(redactCredentials(text, marker))
	redactEncoded := func(part string) string {
		content := decoded(part)
		hasValue := slices.ContainsFunc(forms, func(form string) bool { return containsForm(content, form) })
		if hasValue || len(findCredentials(content, true)) > 0 {
			return marker
		}
		return part
	}
	return jsonString.ReplaceAllStringFunc(base64Text.ReplaceAllStringFunc(text, redactEncoded), redactEncoded)
}

// safeError returns an application's error as it may be printed.
func (s *tenantSecrets) safeError(err error) error {
	if err == nil {
		return nil
	}
	return shortError{shorten(s.redact(err.Error())), err}
}
