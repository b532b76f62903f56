package objectstore

import "time"

// Clock is implemented by stores with their own clock, which also sets Object.Created.
// Nodes that share a store may disagree about the time.
type Clock interface {
	// Now returns the store's time. A bucket derives it from the last List response.
	Now() time.Time
}

// Now returns the store's time, or this node's if the store has no clock.
func Now(s Store) time.Time {
	if c, ok := s.(Clock); ok {
		return c.Now()
	}
	return time.Now()
}
