//go:build unix

package ledger_test

import (
	"fmt"
	"slices"
	"strings"
)

// scenario is a program and the disturbances that occur while it runs. README.md lists the values of the string fields.
type scenario struct {
	seed         uint64
	program      *node
	disturbances []disturbance
	// fault is the disturbance that affects the whole cluster, if any. Scenarios with the same fault share a round.
	fault string
	// async selects an async def function in Python.
	async bool
	// dropped selects a function that lists the payment steps as dropped.
	dropped bool
	// strict selects strict functions, and keyed gives every step a key from the start.
	strict, keyed bool
	// json translates the program into a JSON workflow.
	json bool
	// script, if set, replaces the general driver and its disturbances. family is the name of its generator.
	script script
	family string
	// builds, if set, has the program of each build. After the start, program is the one that the execution runs.
	builds []*node
}

// disturbance is an action that the driver takes when the execution first reaches a point.
type disturbance struct {
	action string
	// at is the id of a payment or a wait, "refund ID", "stall" or "end".
	at string
	// from is the id of the payment at which a rerun starts.
	from string
	// with is the new data of a rerun: "", "input", "task-input" or "result".
	with string
}

func (d disturbance) String() string {
	return strings.TrimSpace(d.action + " " + d.from + " " + d.with)
}

// node is a statement of a program. The interpreters receive its exported fields.
type node struct {
	Op   string  `json:"op"`
	ID   string  `json:"id"`
	Body []*node `json:"body,omitempty"`
	Kind string  `json:"kind,omitempty"`
	// Form selects one of the language's concurrency forms, modulo their number.
	Form int `json:"form"`
	// N is the amount of a payment, the iterations of a loop, or the milliseconds of a timer.
	N    int    `json:"n,omitempty"`
	Step string `json:"step,omitempty"`
	Undo string `json:"undo,omitempty"`
	UUID bool   `json:"uuid,omitempty"`
	// Inline selects the inline variant of Step.
	Inline bool `json:"inline,omitempty"`
	// Limit is the number of items that a batch runs at once, or 0 for all.
	Limit int `json:"limit,omitempty"`
	// Key is the id of the node whose key a child uses.
	Key string `json:"key,omitempty"`
	// bank is the bank's behaviour for a payment.
	bank string
	// every, if set, limits a decline to the first item of a batch and each one that many items later.
	every int
}

// never is the duration, in milliseconds, of a timer that does not fire during the test.
const never = 3_600_000

func seq(body ...*node) *node { return &node{Op: "seq", Body: body} }

func (s scenario) has(actions ...string) bool {
	return slices.ContainsFunc(s.disturbances, func(d disturbance) bool { return slices.Contains(actions, d.action) })
}

func (s scenario) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "fault=%q async=%t dropped=%t strict=%t keyed=%t\n  %s", s.fault, s.async, s.dropped, s.strict, s.keyed, s.program)
	for i, program := range s.builds {
		fmt.Fprintf(&b, "\n  %s: %s", buildNames[i], program)
	}
	for _, d := range s.disturbances {
		fmt.Fprintf(&b, "\n  at %s: %s", d.at, d)
	}
	if s.script != nil {
		fmt.Fprintf(&b, "\n  %s", s.script)
	}
	return b.String()
}

func (n *node) String() string {
	var body []string
	for _, c := range n.Body {
		body = append(body, c.String())
	}
	if n.Op == "seq" {
		return "{" + strings.Join(body, "; ") + "}"
	}
	args := []string{n.ID}
	for _, a := range [][2]any{{"", n.Kind}, {"", n.Step}, {"", n.N}, {"form=", n.Form}, {"undo=", n.Undo}, {"uuid=", n.UUID}, {"inline=", n.Inline},
		{"limit=", n.Limit}, {"key=", n.Key}, {"bank=", n.bank}, {"every=", n.every}} {
		if a[1] != "" && a[1] != 0 && a[1] != false {
			args = append(args, fmt.Sprint(a[0], a[1]))
		}
	}
	return n.Op + "(" + strings.Join(args, " ") + ")" + strings.Join(body, "")
}

func (n *node) clone() *node {
	c := *n
	c.Body = nil
	for _, child := range n.Body {
		c.Body = append(c.Body, child.clone())
	}
	return &c
}

// version returns the program before its edit (0) or after it (1).
func (n *node) version(v int) *node {
	program := n.clone()
	for _, edit := range program.find(is("edit")) {
		if edit.Kind == "guard" && v == 1 {
			edit.Op = "since"
		} else {
			*edit = *edit.Body[v]
		}
	}
	return program
}

// find returns the matching nodes in program order.
func (n *node) find(match func(*node) bool) (found []*node) {
	if match(n) {
		found = append(found, n)
	}
	for _, c := range n.Body {
		found = append(found, c.find(match)...)
	}
	return found
}

// path returns the nodes from n to the first node with an id, or nil if there is none.
func (n *node) path(id string) []*node {
	if n.ID == id {
		return []*node{n}
	}
	for _, c := range n.Body {
		if rest := c.path(id); rest != nil {
			return append([]*node{n}, rest...)
		}
	}
	return nil
}

// inside reports whether the node with an id, or one of its ancestors, matches.
func (n *node) inside(id string, match func(*node) bool) bool {
	return slices.ContainsFunc(n.path(id), match)
}

// inHandler reports whether the node with an id is in the second block of a handle statement.
func (n *node) inHandler(id string) bool {
	return n.inside(id, func(h *node) bool { return h.Op == "handle" && h.Body[1].path(id) != nil })
}

// declines reports whether the terminal error of a payment node applies to an item.
func (n *node) declines(item string) bool {
	sum := 0
	for _, index := range strings.Split(item, "_")[1:] {
		sum += int(index[0] - '0')
	}
	return n.every == 0 || sum%n.every == 0
}

// suffix returns the text that an iteration of a loop appends to the items of its payments.
func (n *node) suffix(iteration int) string {
	if n.Kind == "equal" {
		return ""
	}
	return fmt.Sprint("_", iteration)
}

// nodeID returns the id of the node that an item or a signal name belongs to.
func nodeID(item string) string {
	id, _, _ := strings.Cut(item, "_")
	return id
}

func is(ops ...string) func(*node) bool {
	return func(n *node) bool { return slices.Contains(ops, n.Op) }
}

func concurrent(n *node) bool    { return is("all", "each", "race", "select")(n) }
func losableRace(n *node) bool   { return n.Op == "race" && n.N != never }
func catchesCancel(n *node) bool { return n.Op == "catch" && n.Kind == "canceled" }
func collects(n *node) bool      { return n.Kind == "collect" }
func sharesKey(n *node) bool     { return n.Key != "" && n.Key != n.ID }
func unguardedEdit(n *node) bool { return n.Op == "edit" && n.Kind != "guard" }
