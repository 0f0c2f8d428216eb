// Package deploy applies the commands that register, promote or delete code: definitions, functions, step defaults,
// triggers and builds. It also runs the background jobs that apply a change to open work and delete unused builds.
//
// A function or a job stays on the build with which it began, and each build has its own queues and step options. A
// promotion changes only the work that has not begun. A build is deleted only when it is drained, which means that no
// execution or task depends on it. The versions of a function share their settings, and a registration by a worker
// keeps the edits of operators.
//
// The package apply calls it for commands and agenda items, and view uses its read-only checks to predict the effect
// of a registration. Start reading at [PutDefinition], [RegisterFunction], [RegisterBuild] and [PromoteBuild].
package deploy
