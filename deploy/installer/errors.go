package installer

import "errors"

// Classes of the errors of this package, for errors.Is.
var (
	// ErrInvalid means that a flag or a file is wrong.
	ErrInvalid = errors.New("invalid input")
	// ErrCluster means that the cluster is unreachable or lacks a prerequisite.
	ErrCluster = errors.New("the cluster is not ready")
)

// classified adds a class to an error without changing its message.
type classified struct {
	error
	class error
}

func (c classified) Unwrap() []error { return []error{c.error, c.class} }

// Invalid gives an error the class ErrInvalid.
func Invalid(err error) error { return classified{err, ErrInvalid} }
