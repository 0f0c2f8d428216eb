// Package e2e tests the SDK against real servers. The tests are separate from package sdk so
// that its unit tests do not link the server.
package e2e
