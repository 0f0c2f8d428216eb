// Package build selects the build of an execution, routes tasks to its queues, and finds the work that depends on it.
//
// A build is one deployment of an application's code, named APPLICATION/ID. It has its own step options, and its
// workers poll queues that have its name as their domain. An application has one current build and at most one canary;
// these are its promoted builds. APPLICATION/none stands for the workers without a build, which poll the plain queues.
// It is current until the first full promotion, so adoption and its rollback follow the rules of any other deployment.
//
// A function or a job stays on the build with which it began, unless a repair moves it. A promotion changes only the
// work that has not begun. A build is drained when no execution or task depends on it.
//
// The package deploy registers, promotes and deletes builds. The packages that start, dispatch or repair work call this
// one to select and check their builds.
//
// Start reading at Select, OfTask, CheckMove and FindBlockers.
package build
