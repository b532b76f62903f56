package walk

import (
	"encoding/json"
	"time"
)

// Fields is the data of a Vault response. A missing field has its zero value.
type Fields map[string]any

// Text returns a string field.
func (f Fields) Text(name string) string { s, _ := f[name].(string); return s }

// Object returns a nested object.
func (f Fields) Object(name string) Fields { m, _ := f[name].(map[string]any); return m }

// Number returns an integer field.
func (f Fields) Number(name string) int64 {
	n, _ := f[name].(json.Number)
	i, _ := n.Int64()
	return i
}

// Seconds returns a number of seconds as a duration.
func (f Fields) Seconds(name string) time.Duration {
	return time.Duration(f.Number(name)) * time.Second
}

// Date returns a timestamp in UTC.
func (f Fields) Date(name string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, f.Text(name))
	return at.UTC()
}
