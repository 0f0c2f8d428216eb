// Package testhook lets sdktest control every worker of the process that connects to a test cluster. Only the SDK
// and sdktest use it. The SDK imports this package, so the SDK's own types appear here as any.
package testhook

import (
	"context"
	"sync"

	"github.com/pawlhq/pawl/sdk/internal/clockscan"
)

// Kits maps the id of each running test cluster to its Kit. It is empty outside tests.
var Kits sync.Map

// Kit controls the workers of one test cluster. Its methods are safe for concurrent use.
type Kit interface {
	// RunWorker replaces the body of Worker.Run.
	RunWorker(ctx context.Context, w Worker) error
	// Mock returns the pawl.Declaration that replaces the step or function of a queue, or nil.
	Mock(queue string) any
	// Application returns the application name that a worker uses instead of its own. Both names may be empty.
	Application(own string) string
	// WarnOfIgnoredCancel reports that a function has continued without testing for the cancellation that it received at location.
	WarnOfIgnoredCancel(function, location string)
}

// Worker is a worker whose Run method has been called.
type Worker struct {
	// Queues lists the queues of its steps and functions, with their domain.
	Queues []string
	// Functions lists its functions and methods.
	Functions []clockscan.Function
	// Application is the name of its application. It is empty if the worker is unnamed or pinned to a build.
	Application string
	// Run runs a new copy of the worker. Its calls must not overlap.
	Run func(context.Context, Settings) error
}

// Settings changes a copy of a worker. The zero value changes nothing.
type Settings struct {
	// Options returns a []pawl.WorkerOption. kill crashes the copy.
	Options func(kill func()) any
	// Omit lists the queues that the copy leaves to other workers.
	Omit []string
	// OmitMethods also omits each method step whose receiver is missing, instead of failing.
	OmitMethods bool
	// SkipTriggers keeps the copy from registering triggers.
	SkipTriggers bool
	// ReplayClosures makes the copy find the closure of every inline step by a separate replay.
	ReplayClosures bool
	// Registered is called after the copy has registered its declarations.
	Registered func()
	// BeginMethod is called before the copy runs a method of an entity that has made no call yet.
	BeginMethod func(execution, name string)
}
