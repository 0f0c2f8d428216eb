package server

import (
	"context"
	"io"

	"github.com/pawlhq/pawl/cluster"
)

// Tests that use package testcluster must be in package server_test, because testcluster imports this package.

const TestLimit = testLimit

func (n *Node) Parts() *cluster.Parts          { return n.parts }
func (n *Node) FlushSpans(ctx context.Context) { n.spans.Flush(ctx) }
func (n *Node) WriteBackup(w io.Writer) error  { return n.writeBackup(w, n.View()) }
func (c *Config) TracingEnabled() bool         { return c.tracing.Sampling.On }
func (c *Config) CheckTraceURL() error         { return c.checkTraceURL() }
