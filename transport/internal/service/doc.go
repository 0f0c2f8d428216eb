// Package service implements the handlers of the public API, except for the worker streams: the Connect services, the
// plain HTTP routes, and the adapters for Conductor's REST API, MCP and single sign-on.
//
// A handler converts its request, proposes a command or reads a View through a node.Node, and converts the result. The
// gate has admitted the caller before the handler runs. Package transport mounts the handlers.
package service
