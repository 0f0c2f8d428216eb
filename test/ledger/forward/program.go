package forward

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// abandoned is the result of a catch or race statement whose block did not finish.
const abandoned = -1

// node is a statement of a program. An interpreter receives only its exported fields.
type node struct {
	Op    string `json:"op"`
	ID    string `json:"id"`
	Name  string `json:"name,omitempty"`
	Key   string `json:"key,omitempty"`
	Raise bool   `json:"raise,omitempty"`
	Undo  bool   `json:"undo,omitempty"`
	// Greedy makes a catch statement catch a cancellation too.
	Greedy bool    `json:"greedy,omitempty"`
	Limit  int     `json:"limit,omitempty"`
	Body   []*node `json:"body,omitempty"`
	// A payment has either Cents, or the id of the read that returns its amount.
	Cents int    `json:"cents,omitempty"`
	Price string `json:"price,omitempty"`

	parent                *node
	payFault, refundFault fault
	// value is the right amount of a payment, or the right result of a read, a callback or a signal.
	value int
	// answerTick is the first tick in which the partner answers a callback or sends a signal.
	answerTick int
}

// fault describes how the bank fails the first requests of a step or its refund.
type fault struct {
	kind     string
	requests int
}

// input is the input of every function and method.
type input struct {
	Order   string         `json:"order"`
	Program *node          `json:"program"`
	Results map[string]int `json:"results"`
	Attempt int            `json:"attempt"`
}

// deployment describes the faults of the deployed function code. The zero value is correct code.
type deployment struct {
	// Broken is the id of a statement that throws an unexpected error.
	Broken string `json:"broken"`
	// Unclear code omits its step keys, and registers a refund after a keyed child.
	Unclear bool `json:"unclear"`
}

// find returns the matching statements in program order, including n.
func (n *node) find(match func(*node) bool) (list []*node) {
	if match(n) {
		list = append(list, n)
	}
	for _, child := range n.Body {
		list = append(list, child.find(match)...)
	}
	return list
}

// enclosing returns n or its nearest ancestor that matches, or nil.
func (n *node) enclosing(match func(*node) bool) *node {
	for n != nil && !match(n) {
		n = n.parent
	}
	return n
}

// function returns the statement that starts the execution in which n runs.
func (n *node) function() *node { return n.parent.enclosing(is("child", "method", "detach")) }

// isFlat reports whether the block of a child starts no further execution.
func (n *node) isFlat() bool { return n.Body[0].find(is("child", "method", "detach")) == nil }

// withKey makes n a keyed call, and returns it.
func (n *node) withKey() *node {
	n.Key = n.ID
	return n
}

func (n *node) declaresRefund() bool { return n.Name == "book" || n.Name == "wire" }

// isStep matches the statements that call the bank.
var isStep = is("pay", "read", "link")

// isTimedWait matches the statements that wait for the partner.
var isTimedWait = is("callback", "signal")

func is(ops ...string) func(*node) bool {
	return func(n *node) bool { return slices.Contains(ops, n.Op) }
}

func (n *node) format(depth int) string {
	text := strings.Repeat("  ", depth) + encode(node{Op: n.Op, ID: n.ID, Name: n.Name, Key: n.Key, Raise: n.Raise, Undo: n.Undo, Greedy: n.Greedy, Limit: n.Limit, Price: n.Price})
	if isStep(n) {
		text += fmt.Sprintf(" value %d, fault %v, refund %v", n.value, n.payFault, n.refundFault)
	} else if isTimedWait(n) {
		text += fmt.Sprintf(" answered from tick %d", n.answerTick)
	}
	for _, child := range n.Body {
		text += "\n" + child.format(depth+1)
	}
	return text
}

type object = map[string]any

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}
