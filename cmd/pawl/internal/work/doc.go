// Package work has the commands that start, inspect and change running work: execution, entity, task, human, queue,
// worker and mcp.
//
// Package main adds the commands to its tree. Other commands use this package to select and print executions.
package work
