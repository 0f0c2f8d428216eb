// Package apps tests transactional steps and the framework examples with real processes, a real PostgreSQL server and
// the built SDK packages. Run it with "make apps".
//
// The workers in programs are remote-controlled. Each posts its events to SCRIPT_URL/EXECUTION and waits for a command:
//
//	started KEY      Middleware is about to run an attempt.
//	begin            The body of a step has started. A compensation reports "committed" or "not committed" instead.
//	ok               The body has run the previous command.
//	returned         The transaction has committed. The command "fail" then fails the attempt.
//	failed MESSAGE   The step has returned an error. The command "fail" prevents a retry.
//
// A body accepts these commands:
//
//	sql STATEMENT      Runs the statement.
//	ignore STATEMENT   Runs the statement, and ignores its error.
//	return JSON        Returns the value.
//	invalid            Returns a value that is not JSON.
//	checkpoint         Saves a checkpoint value.
//	heartbeat          Reports progress, and fails if the body can read the checkpoint that middleware saved.
//	recurse            Calls the step book.
//	committed          Fails unless the compensated call has committed.
//	overlap            Runs queries while it calls committed. Only TypeScript has it.
//	commit             Commits with the usual API of the library. Go has none.
//	fail               Returns an error.
//
// With the argument "install", a worker exits after it has installed the table.
package apps
