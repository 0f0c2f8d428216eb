// Package txcontext marks the context of a transactional step's body, and records which steps are transactional.
// Only the SDK and pawlsql use it.
package txcontext

import "context"

type key struct{}

// Mark returns a context for which Active is true.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Active reports whether ctx belongs to the body of a transactional step.
func Active(ctx context.Context) bool { return ctx.Value(key{}) != nil }
