// Package gate authenticates and authorises every call. It is the only path from a handler to the log, to State and
// to task leases: a Gate keeps the proposer, the Views and the worker slots in private fields.
//
// Two tables hold the requirements. operation_table.go has a row for each RPC, REST route and mounted path, and
// command_table.go has the permission of each command. The gate refuses a command that has none.
//
// Package transport calls Gate.Admit before it reads a request's body. A handler then turns a Proposal into a stamped
// command with Gate.Command, and never builds a command itself. Gate.Follow ends an open call when its caller loses
// its credential or its permission.
package gate
