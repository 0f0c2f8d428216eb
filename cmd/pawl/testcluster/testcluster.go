// Package testcluster forwards to internal/testcluster. It exists for the tests of releases up to 0.5.0, which import
// this path and which test/released compiles unedited. New code imports internal/testcluster.
package testcluster

import (
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
	pawl "github.com/pawlhq/pawl/sdk"
)

// These types are aliases, so they have the methods and fields of the originals.
type (
	Cluster = testcluster.Cluster
	Config  = testcluster.Config
	Control = testcluster.Control
	Dev     = testcluster.Dev
	Node    = testcluster.Node
	Skipper = testcluster.Skipper
)

// These constants equal the originals.
const (
	MaxSkip      = testcluster.MaxSkip
	PollInterval = testcluster.PollInterval
	Timeout      = testcluster.Timeout
)

// These errors are the original values, so errors.Is matches them.
var (
	ErrBlocked  = testcluster.ErrBlocked
	ErrBusy     = testcluster.ErrBusy
	ErrNoLeader = testcluster.ErrNoLeader
	ErrNotFound = testcluster.ErrNotFound
	ErrStalled  = testcluster.ErrStalled
)

// Await calls [testcluster.Await].
func Await(holds func() bool) bool { return testcluster.Await(holds) }

// ListenDev calls [testcluster.ListenDev].
func ListenDev(cfgs []server.Config, opts server.Options) (*Dev, error) {
	return testcluster.ListenDev(cfgs, opts)
}

// NewControl calls [testcluster.NewControl].
func NewControl(c *Cluster, client *pawl.Client) (*Control, error) {
	return testcluster.NewControl(c, client)
}

// Start calls [testcluster.Start].
func Start(config Config) (*Cluster, error) { return testcluster.Start(config) }
