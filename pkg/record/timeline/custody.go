package timeline

import "time"

// The kinds of events about the custody of keys. Subject is the [Medium]. They never contain any part of a secret.
const (
	// Sighted is a secret in a log or an object, which Event.Sighting describes.
	Sighted Kind = "sighting"
	// Searched is the coverage of a search for secrets, in Event.Search. It replaces earlier ones of its medium.
	Searched Kind = "search"
)

// Medium is what a search reads.
type Medium string

// The media.
const (
	Logs    Medium = "logs"
	Objects Medium = "objects"
	// Files are those in Vault's containers. The search of the objects records their coverage.
	Files Medium = "files"
)

// Certainty is what a sighting proves.
type Certainty string

const (
	// Leaked is a secret of this Vault in a place where it must not be.
	Leaked Certainty = "leaked"
	// Suspected may be such a secret.
	Suspected Certainty = "suspected"
	// Tolerated is only a warning, such as the keys in the Secret of an unsealer, or those of another Vault.
	Tolerated Certainty = "tolerated"
)

// Sighting is the place of a secret.
type Sighting struct {
	Certainty Certainty `json:"certainty"`
	// Object and Detail name the place and the kind of secret. They stay the same when a pod is replaced.
	Object string `json:"object"`
	Detail string `json:"detail"`
	// Text describes both for the reader.
	Text string `json:"text"`
	// Written is when the secret appeared, if that is known.
	Written time.Time `json:"written,omitzero"`
	// During means that it was not there at rest, and External that the log is outside Vault's namespace.
	During   bool `json:"during,omitempty"`
	External bool `json:"external,omitempty"`
}

// Search is what a search covered.
type Search struct {
	// During means that it lasted from before the first disruption until after the last.
	During bool `json:"during,omitempty"`
	// Read is the number of logs or objects.
	Read int `json:"read"`
	// Since is the start of the period that the logs of all Vault servers cover. Rotation removes older lines.
	Since time.Time `json:"since,omitzero"`
	// Missing describes what was not searched although custody depends on it, and Omitted everything else that was not.
	Missing []string `json:"missing,omitempty"`
	Omitted []string `json:"omitted,omitempty"`
}

// Event returns the event that records the sighting.
func (s Sighting) Event(m Medium) Event {
	return Event{Kind: Sighted, Subject: string(m), Sighting: &s}
}

// Event returns the event that records the search.
func (s Search) Event(m Medium) Event { return Event{Kind: Searched, Subject: string(m), Search: &s} }
