// Package run has the commands that run nodes: server, dev, demo, sandbox, chaos and bench. It also has new, which
// creates a project. With the build tag "faults", its servers support injected disk and clock faults.
//
// Package main adds the commands to its tree.
package run
