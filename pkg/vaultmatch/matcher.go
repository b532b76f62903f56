package vaultmatch

import (
	"fmt"
	"reflect"

	"github.com/onsi/gomega"
)

// matcher evaluates each value of type T independently.
type matcher[T any] struct {
	// Name is the name of the matcher's constructor.
	Name string
	// From names the method that returns such values.
	From string
	// Wrong describes why a value does not match. It returns "" for a match.
	Wrong func(T) string
	// Right describes a matching value, for negated assertions.
	Right func(T) string
}

// Match reports whether a value matches. A value of another type stops Eventually immediately.
func (m matcher[T]) Match(actual any) (bool, error) {
	value, ok := actual.(T)
	if !ok {
		got := "nil"
		if actual != nil {
			got = fmt.Sprintf("a %T", actual)
		}
		return false, gomega.StopTrying(fmt.Sprintf("%s expects a %s, which comes from %s, but got %s", m.Name, reflect.TypeFor[T](), m.From, got))
	}
	return m.Wrong(value) == "", nil
}

// FailureMessage describes why a value does not match.
func (m matcher[T]) FailureMessage(actual any) string {
	value, _ := actual.(T)
	return m.Wrong(value)
}

// NegatedFailureMessage describes a value that matched unexpectedly.
func (m matcher[T]) NegatedFailureMessage(actual any) string {
	value, _ := actual.(T)
	return m.Right(value) + ", want the opposite"
}

// MatchMayChangeInTheFuture returns false, because values are snapshots. Eventually and Consistently call it only if
// they were given a value instead of a function, and then stop immediately.
func (m matcher[T]) MatchMayChangeInTheFuture(any) bool { return false }

// String returns the name, for the messages of Gomega's And and Or.
func (m matcher[T]) String() string { return m.Name }
