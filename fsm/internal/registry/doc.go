// Package registry manages compiled definitions, schemas and schema checks, changes of task types, and the signatures
// of MCP tools. The package def compiles a definition into a plan, and expr evaluates its expressions.
//
// Definitions and executions with the same source share one plan, which is deleted with its last reference. The state
// machine never evaluates a schema. A command carries the proof of its check, or the work waits for the leader's check.
//
// The package apply calls PutSchema and DeleteSchema. The other registration commands affect running work, so they are
// in higher packages that call this one: see deploy.PutDefinition and dispatch.PutTaskType.
// The default version of a definition depends on builds, so build.LookupDefinition finds definitions by name.
//
// Start reading at CompileDefinition, PutSchema, NewSchemaCheck and ToolSignature.
package registry
