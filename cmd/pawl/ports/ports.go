// Package ports forwards to internal/ports. It exists for the tests of releases up to 0.5.0, which import this path
// and which test/released compiles unedited. New code imports internal/ports.
package ports

import "github.com/pawlhq/pawl/internal/ports"

// Free calls [ports.Free].
func Free(n int) ([]string, error) { return ports.Free(n) }
