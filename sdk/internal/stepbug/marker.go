// Package stepbug marks the terminal errors that the SDK itself creates for a bug in a step. Such an error fails the
// call of a classic function. A forward-only function waits instead, because the application has not decided to end
// the work. Only the SDK and pawlsql use the package.
package stepbug

import "errors"

// Handling determines how the call of a forward-only function waits.
type Handling int

// The values of Handling.
const (
	Retry Handling = iota + 1 // like any other error of the step
	Park                      // the body has already had its effect, so only an operator may repeat it
)

type marked struct {
	error
	handling Handling
}

func (e *marked) Unwrap() error { return e.error }

// Mark wraps err without changing its message.
func Mark(h Handling, err error) error { return &marked{err, h} }

// HandlingOf returns the argument of Mark, or 0 if err is not marked.
func HandlingOf(err error) Handling {
	if e, ok := errors.AsType[*marked](err); ok {
		return e.handling
	}
	return 0
}
