// Package remotestep uses RemoteStep as a typed function value.
package remotestep

import pawl "github.com/pawlhq/pawl/sdk"

var Declare func(name string) *pawl.Step[int, int] = pawl.RemoteStep[int, int]
