// Package node holds the state and the operations that all services of one server share. A Node proposes commands with
// retries, provides Views, masks secrets in reports, and wakes the calls that wait for an execution or watch one.
//
// Every proposal and every read passes the gate, because a Node has no other access to the log or to State. The
// packages worker and service use a Node, and package transport constructs and runs it.
package node
