package forward

import "slices"

// request is the message that a step sends to the bank. The item is the id of its statement.
type request struct {
	Order, Item, Step, Key, CompensatedKey, Execution, Task, Ref string
	// Cents is the amount of a payment or a refund, and URL is the callback URL of a link.
	Cents int
	URL   string
}

func (q request) isRefund() bool {
	return q.Step == "refund" || q.Step == "unbook" || q.Step == "unwire"
}

// response is the bank's reply. The receipt of a read is the price. Error is empty or the kind of a fault.
type response struct {
	Receipt int    `json:"receipt"`
	Error   string `json:"error"`
}

// payment is an entry of the ledger.
type payment struct {
	request
	receipt int
	// tasks lists the attempts that have sent the payment, and the calls that the operator has given its receipt.
	tasks []string
	// refunds has the first request of each idempotency key that has refunded the payment.
	refunds []request
}

// account is the bank's ledger for one scenario. It deduplicates requests by idempotency key.
type account struct {
	payments []*payment
	requests []request
	// declined lists the payments that got a terminal error. The bank repeats that answer for their keys.
	declined []request
	// blocks match the late attempts of calls that were refunded, or that the operator has reported as not made.
	blocks []func(request) bool
	// refundKeys lists the idempotency keys of the accepted refunds.
	refundKeys []string
	// url is the callback URL, once a link has delivered it.
	url string
	// recovered ends all faults except declined payments, and acceptsAll ends those too.
	recovered, acceptsAll bool
}

// answer executes a request for the statement n.
func (a *account) answer(q request, n *node) (response, error) {
	fault := a.faultOf(q, n)
	a.requests = append(a.requests, q)
	switch {
	case slices.ContainsFunc(a.requests, func(o request) bool { return o.Key == q.Key && (o.Item != q.Item || o.Step != q.Step) }):
		return response{Error: "blocked"}, violated("shared key", "%s of %s has the key %s of other work", q.Step, q.Item, q.Key)
	case n.Op == "pay" && q.Cents != n.value:
		return response{Error: "blocked"}, violated("wrong amount", "%s of %s has %d cents, want %d", q.Step, q.Item, q.Cents, n.value)
	case slices.ContainsFunc(a.blocks, func(blocks func(request) bool) bool { return blocks(q) }):
		return response{Error: "blocked"}, nil
	case fault == "decline" && !q.isRefund():
		a.declined = append(a.declined, q)
		return response{Error: fault}, nil
	case fault != "" && fault != "lose" && fault != "unusable":
		return response{Error: fault}, nil
	case q.isRefund():
		return response{Error: fault}, a.refund(q)
	case n.Op == "read":
		return response{n.value, fault}, nil
	case n.Op == "link":
		a.url = q.URL
		return response{Error: fault}, nil
	}
	p, err := a.pay(q)
	return response{p.receipt, fault}, err
}

func (a *account) faultOf(q request, n *node) string {
	f, ended := n.payFault, a.recovered
	switch {
	case q.isRefund():
		f = n.refundFault
	case slices.ContainsFunc(a.declined, func(o request) bool { return o.Key == q.Key }):
		return "decline"
	case f.kind == "revoke":
		if f.kind, ended = "lose", a.acceptsAll; a.paymentWithKey(q.Key) != nil {
			f.kind = "decline"
		}
	case f.kind == "decline":
		ended = a.acceptsAll
	}
	if ended || count(a.requests, func(o request) bool { return o.Item == q.Item && o.Step == q.Step }) >= f.requests {
		return ""
	}
	return f.kind
}

// pay makes a payment unless its key is known. Only another execution may repeat an item, and only after its refund.
func (a *account) pay(q request) (p *payment, err error) {
	if p = a.paymentWithKey(q.Key); p == nil {
		if old := last(a.payments, func(p *payment) bool { return p.Item == q.Item && (p.refunds == nil || p.Execution == q.Execution) }); old != nil {
			err = violated("duplicate payment", "%s was paid with the keys %s and %s", q.Item, old.Key, q.Key)
		}
		p = &payment{request: q, receipt: len(a.payments) + 1}
		a.payments = append(a.payments, p)
	}
	p.tasks = append(p.tasks, q.Task)
	return p, err
}

// refund succeeds if there is nothing to undo, and blocks late attempts of the payment, as the manual requires.
func (a *account) refund(q request) error {
	if slices.Contains(a.refundKeys, q.Key) {
		return nil
	}
	a.refundKeys = append(a.refundKeys, q.Key)
	a.block(func(o request) bool { return !o.isRefund() && o.Item == q.Item && o.Execution == q.Execution })
	p := a.paymentWithKey(q.CompensatedKey)
	if q.Step == "refund" {
		p = last(a.payments, func(p *payment) bool { return p.Item == q.Item })
	}
	if p == nil {
		return nil
	}
	if p.refunds = append(p.refunds, q); len(p.refunds) > 1 {
		return violated("duplicate refund", "%s was refunded with the keys %s and %s", p.Item, p.refunds[0].Key, q.Key)
	}
	return nil
}

func (a *account) block(match func(request) bool) { a.blocks = append(a.blocks, match) }

func (a *account) paymentWithKey(key string) *payment {
	return last(a.payments, func(p *payment) bool { return p.Key == key })
}

// validPayment returns the payment of an item that has not been refunded, or nil.
func (a *account) validPayment(item string) *payment {
	return last(a.payments, func(p *payment) bool { return p.Item == item && p.refunds == nil })
}

// last returns the last matching element, or the zero value.
func last[T any](list []T, match func(T) bool) (none T) {
	for _, v := range slices.Backward(list) {
		if match(v) {
			return v
		}
	}
	return none
}

func count[T any](list []T, match func(T) bool) (n int) {
	for _, v := range list {
		if match(v) {
			n++
		}
	}
	return n
}
