// Package wire converts between the messages of the API and the types of the state machine, and limits the resources
// that requests use. It is the lowest layer of transport, and has no access to the cluster.
//
// Describe is the only place that maps an error to a code and an HTTP status. BodyBudget and ReadBudget limit the memory
// of request bodies and of responses. The package also has the keepalive of HTTP/2 connections, and the buffers and
// encoders of streams.
package wire
