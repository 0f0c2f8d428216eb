package releases

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
)

// These amounts in cents are part of each order's price. Every subset has another sum, so a wrong amount shows its cause.
const (
	discount = 300
	coupon   = 100
	postage  = 40
	tip      = 7
)

// entry is a request that the bank has received.
type entry struct {
	Operation, Order string
	Cents            int
	// CompensatedKey is empty in a refund that the function has registered itself. Such a refund covers the whole order.
	Key, CompensatedKey string
	// Service and Version identify the code that sent the request.
	Service, Version string
	// refused is set if the request had no effect because of an outage.
	refused bool
}

// account has the bank's data for one order.
type account struct {
	total              int
	outage, losesReply bool
	ledger             []entry
}

// bank is the provider of all steps. It records their requests, and is safe for concurrent use.
type bank struct {
	mu       sync.Mutex
	accounts map[string]*account
}

// ServeHTTP records a request, and responds with the order's prices.
func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e entry
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	total, ok := b.record(e)
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	reply := map[string]int{"total": total, "discount": discount, "coupon": 0}
	if e.Operation == "redeem" {
		reply["coupon"] = coupon
	}
	_ = json.NewEncoder(w).Encode(reply) // The step retries after a lost reply.
}

func (b *bank) record(e entry) (total int, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.accounts[e.Order]
	if a == nil {
		return 0, false
	}
	fails := a.outage && e.Operation == "charge"
	e.refused = fails && !a.losesReply
	a.ledger = append(a.ledger, e)
	return a.total, !fails
}

func (b *bank) open(order string, total int, losesReply bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accounts[order] = &account{total: total, losesReply: losesReply}
}

func (b *bank) setOutage(order string, outage bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accounts[order].outage = outage
}

func (b *bank) ledgerOf(order string) []entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.accounts[order].ledger)
}
