// Package registry has the commands for resources that are registered by name: definition, build, policy, schedule,
// handler, listener, integration, schema, secret and env. It also has import, which copies them from Conductor.
//
// Package main adds the commands to its tree.
package registry
