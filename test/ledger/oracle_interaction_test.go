//go:build unix

package ledger_test

import "slices"

const walletMethod = "Wallet.spend"

// checkRequests checks the outcome of each request. After a restore, it skips the requests to the original cluster.
func (e *evidence) checkRequests() *violation {
	for _, t := range e.tickets {
		switch out, replied := e.output(t.execution), e.completed(t.execution); {
		case e.executions[t.execution] == nil:
		case replied && t.bad:
			return violated("bad ticket accepted", "request %d has a reply", t.receipt)
		case replied && out.Receipt != t.receipt:
			return violated("reply to another request", "request %d got the reply to request %d", t.receipt, out.Receipt)
		case replied:
			e.taken["reply"] = 1
		case out.Error.Type == "Unanswered", out.Error.Type == "NotRunning", out.Error.Type == "BadRequest" && t.bad:
			e.taken[out.Error.Type] = 1
		default:
			return violated("valid ticket rejected", "request %d has failed with %q", t.receipt, out.Error.Type)
		}
	}
	return nil
}

// checkWallet requires that each completed method call, and no other call, has incremented the entity's count once.
func (e *evidence) checkWallet() *violation {
	var counts []int
	for id, x := range e.executions {
		if e.completed(id) && x.Execution.Definition == walletMethod {
			counts, e.taken["method"] = append(counts, e.output(id).Count), 1
		}
	}
	slices.Sort(counts)
	valid := e.wallet == len(counts)
	for i, count := range counts {
		valid = valid && count == i+1
	}
	if !valid {
		return violated("wrong entity state", "the completed calls returned the counts %v, and the state has %d", counts, e.wallet)
	}
	return nil
}

// claimTicket matches a request or a callback on the path of a result to its own ticket.
func (e *evidence) claimTicket(n *node, receipt int, item string, claimed claims) *violation {
	if receipt < 1 || receipt > len(e.tickets) || e.tickets[receipt-1].bad {
		return violated("wrong result", "%s got the unknown ticket %d", item, receipt)
	}
	t := e.tickets[receipt-1]
	// A request fails at the end of its target, but a retry or a rerun still uses a payload that the target has read.
	readEarlier := e.taken["retry"]+e.taken["rerun"]+e.taken["recover"] > 0 && e.output(t.execution).Error.Data.Read
	switch {
	case claimed[t]:
		return violated("duplicate ticket", "%s got ticket %d, which another wait has received", item, receipt)
	case n.Op == "callback" && (t.link.Item != item || t.posts == 0), n.Op == "request" && t.execution == "":
		return violated("ticket of another wait", "%s got ticket %d, which was not sent to it", item, receipt)
	case e.executions[t.execution] != nil && !e.completed(t.execution) && !readEarlier:
		return violated("lost reply", "%s has replied to request %d, which has failed", item, receipt)
	}
	claimed[t], e.taken[n.Op] = true, 1
	return nil
}
