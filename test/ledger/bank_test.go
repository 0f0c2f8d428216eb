//go:build unix

package ledger_test

import (
	"fmt"
	"slices"
	"strings"
)

// request is the message that a step sends to the bank.
type request struct {
	Order  string `json:"order"`
	Item   string `json:"item"`
	Amount int    `json:"amount"`
	Nonce  string `json:"nonce"`
	// A refund identifies its payment by Receipt or CompensatedKey. Without either, it undoes the payments of Item.
	Receipt        int    `json:"receipt"`
	CompensatedKey string `json:"compensatedKey"`

	Step      string `json:"step"`
	Key       string `json:"key"`
	Execution string `json:"execution"`
	Ref       string `json:"ref"`
	// Program identifies the worker: it is a build, foreignProgram or empty.
	Program string `json:"program"`

	// Tenant comes from the request context. A step saves its Key as the Checkpoint after a temporary error.
	Tenant     string `json:"tenant"`
	Checkpoint string `json:"checkpoint"`

	// URL is the callback URL that the step link sends.
	URL string `json:"url"`
}

func (q request) isRefund() bool { return q.Step == "refund" || q.Step == "unbook" }

// response is the bank's reply. Error is "", "temporary", "terminal" or "unusable".
type response struct {
	Receipt int    `json:"receipt"`
	Error   string `json:"error"`
}

// payment is an entry of the ledger. Its receipt is its position in the ledger, from 1.
type payment struct {
	request
	node *node
	// refunds has one element for each idempotency key that has refunded the payment.
	refunds []request
	// rejectedRefund is the idempotency key of the last refund that the bank rejected.
	rejectedRefund string
	// inFlight counts the requests for this payment that the bank has not answered.
	inFlight int
	// overtaken is set if a refund arrived while a request was in flight.
	overtaken bool
	// replyLost is set if the bank answered with a temporary error after it had made the payment.
	replyLost bool
	// denied is set if the last answer was a terminal error, although the bank had made the payment.
	denied bool
	// calls lists the call of each request for this payment.
	calls []callID
	// resolved is set once the driver has resolved the payment's parked call.
	resolved bool
	// earlierRun is set if a repair may have replaced the run that made the payment.
	earlierRun bool
	// repeatable is set if the confirmed plan of such a repair has named the payment.
	repeatable bool
	// unconfirmed is set once an execution has listed the payment as unconfirmed for a valid reason.
	unconfirmed bool
}

// account is the bank's ledger for one scenario. It deduplicates requests by idempotency key.
type account struct {
	payments []*payment
	// refundKeys and rejectedKeys are the idempotency keys of the accepted and the rejected refunds.
	refundKeys, rejectedKeys []string
	// outage is the number of further requests that fail with a temporary error.
	outage int
	// acceptPayments and acceptRefunds turn off the terminal errors that the program specifies.
	acceptPayments, acceptRefunds bool
	// declined is set once a payment has received a terminal error.
	declined bool
}

// apply executes a request of a payment node. It returns the ledger entry if the request made or repeated a payment.
func (a *account) apply(q request, n *node) (response, *payment) {
	switch {
	case n.Op == "callback":
		return response{}, nil
	case a.outage > 0:
		a.outage--
		return response{Error: "temporary"}, nil
	case q.isRefund():
		return a.refund(q, n), nil
	case n.bank == "decline" && !a.acceptPayments && n.declines(q.Item):
		a.declined = true
		return response{Error: "terminal"}, nil
	}
	i := slices.IndexFunc(a.payments, func(p *payment) bool { return p.Key == q.Key })
	if i < 0 {
		i, a.payments = len(a.payments), append(a.payments, &payment{node: n})
	}
	p := a.payments[i]
	p.request = q // After a restore, a child may repeat the payment under another execution id.
	p.Receipt, p.calls = i+1, append(p.calls, q.callID())
	switch {
	case n.bank == "unusable":
		return response{Error: "unusable"}, p
	case strings.HasPrefix(n.bank, "park-") && !p.resolved:
		return response{Error: "temporary"}, p
	case n.bank == "lose-reply" && !p.replyLost && (n.Step != "once" || a.isFirst(p)):
		p.replyLost = true
		return response{Error: "temporary"}, p
	case n.bank == "fail-after" && !a.acceptPayments && n.declines(q.Item):
		a.declined, p.denied = true, true
		return response{Error: "terminal"}, p
	}
	p.denied = false
	return response{Receipt: p.Receipt}, p
}

// isFirst reports whether the bank has received only one request for the item of a payment.
func (a *account) isFirst(p *payment) bool {
	return len(p.calls) == 1 && !slices.ContainsFunc(a.payments, func(other *payment) bool { return other != p && other.Item == p.Item })
}

func (a *account) paymentWithKey(key string) *payment {
	if i := slices.IndexFunc(a.payments, func(p *payment) bool { return p.Key == key }); i >= 0 {
		return a.payments[i]
	}
	return nil
}

// refund succeeds if there is nothing to undo, as the manual requires of a compensation.
func (a *account) refund(q request, n *node) response {
	if slices.Contains(a.refundKeys, q.Key) {
		return response{}
	}
	rejected := n.bank == "reject-refund" && !a.acceptRefunds
	repeated := slices.Contains(a.rejectedKeys, q.Key)
	for _, p := range a.payments {
		switch {
		case repeated && p.rejectedRefund != q.Key, !repeated && !q.undoes(p):
		case rejected:
			p.rejectedRefund = q.Key
		default:
			p.refunds = append(p.refunds, q)
			p.overtaken = p.overtaken || p.inFlight > 0
		}
	}
	if rejected {
		a.rejectedKeys = append(a.rejectedKeys, q.Key)
		return response{Error: "terminal"}
	}
	a.refundKeys = append(a.refundKeys, q.Key)
	return response{}
}

func (q request) undoes(p *payment) bool {
	switch {
	case q.Step == "unbook":
		return q.CompensatedKey == p.Key
	case q.Receipt != 0:
		return q.Receipt == p.Receipt
	case q.Item != p.Item:
		return false
	}
	// A refund by item belongs to the current run, so it skips payments that an earlier run has tried to undo.
	return !p.earlierRun || len(p.refunds) == 0 && p.rejectedRefund == "" && !p.unconfirmed
}

func (p *payment) String() string { return fmt.Sprintf("payment %d (%s)", p.Receipt, p.Item) }
