package workload

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

var bankChecks = []check{
	{"Calls and reads of each entity are linearizable", checkAccounts, falsifyBalances},
	{"Transfers conserve the total, and only completed ones move money", checkBalances, falsifyBalances},
}

func falsifyBalances(h *History) (changed bool) {
	for i, o := range h.Ops {
		if o.Do == doBalance && o.Outcome == Done {
			state := decoded[bankState](o)
			state.Cents++
			h.Ops[i].Value, changed = asJSON(state), true
		}
	}
	return changed
}

// accountModel is the sequential specification of an account. An operation's output is a posting, or a bankState for a read.
var accountModel = porcupine.Model{
	Init: func() any { return bankState{} },
	Step: func(state, _, output any) (bool, any) {
		p, isPosting := output.(posting)
		if !isPosting {
			return state == output, state
		}
		s := state.(bankState)
		if s.Cents += p.Delta; p.Audited > 0 {
			s.Audited++
		}
		return p.Cents == s.Cents && (p.Audited == 0 || p.Audited == s.Audited), s
	},
}

// checkAccounts checks the accounts with a final balance. Any other account may have an unfinished call, which the
// check of all executions reports.
func checkAccounts(h *History) (f Finding) {
	byAccount := map[string][]porcupine.Operation{}
	for _, o := range h.Ops {
		if o.Outcome != Done || o.Do != doPosting && o.Do != doRead && o.Do != doBalance {
			continue
		}
		op := porcupine.Operation{Input: o, Call: o.From, Output: decoded[bankState](o), Return: o.To}
		if o.Do == doPosting {
			op.Output = decoded[posting](o)
		}
		ops := append(byAccount[o.Of], op)
		if byAccount[o.Of] = ops; o.Do != doBalance {
			continue
		}
		if f.Checked += len(ops); !porcupine.CheckOperations(accountModel, ops) {
			f.broken("account %s: no order of its %d calls and reads explains their results", o.Of, len(ops))
			var trace []Op
			for _, op := range ops {
				trace = append(trace, op.Input.(Op))
			}
			f.trace(trace...)
		}
	}
	return f
}

func checkBalances(h *History) (f Finding) {
	seen, want, transfers := h.first(), map[string]int{}, map[string]int{}
	for _, o := range h.Ops {
		switch s := seen[o.Of]; {
		case o.Do == doMovement && s != nil:
			m := decoded[movement](o)
			if m.From != "" {
				transfers[s.Status]++
			}
			if s.Status == statusCompleted {
				want[m.From] -= m.Cents
				want[m.To] += m.Cents
			}
		case o.Do == doBalance && o.Outcome == Done:
			if got := decoded[bankState](o).Cents; got != want[o.Of] {
				f.broken("account %s has %d cents, but its completed deposits and transfers add up to %d", o.Of, got, want[o.Of])
			}
			f.Checked++
		}
	}
	f.Note = fmt.Sprintf("%d transfers completed, %d failed and %d were canceled", transfers[statusCompleted], transfers[statusFailed], transfers[statusTerminated])
	if transfers[statusCompleted] == 0 {
		f.Checked = 0
	}
	return f
}
