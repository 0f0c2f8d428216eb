package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const signalTimeout = 6 * time.Hour

// program adds the declarations of one release to a worker.
type program struct {
	release
	bank   string
	worker *pawl.Worker
	// refund is the compensation of all payment steps. It is nil until the first of them is declared.
	refund pawl.Declaration
}

// reply is the bank's response to any operation.
type reply struct{ Total, Discount, Coupon int }

// block is a part of the function checkout.
type block func(*pawl.Context, payment)

func (p *program) is(change, version string) bool { return p.Change == change && p.Version == version }

func (p *program) hasNotes() bool { return p.is("add-fields", "new") || p.is("remove-fields", "old") }

func (p *program) declareBilling() {
	switch {
	case p.Change == "move-step":
		p.declareBill(pawl.Shared())
	case p.is("fix-remote-step", "old"):
		p.worker.Add(pawl.NewStep("authorize", func(context.Context, payment) (int, error) { return 0, errors.New("the step has a typo") }))
	case p.is("fix-remote-step", "new"):
		declareStep[payment](p, "authorize", "reserve")
	case p.is("rename-argument", "new"):
		declareStep[renamedPayment](p, "collect", "charge")
	case p.is("rename-argument", "compatible"):
		declareStep[compatiblePayment](p, "collect", "charge")
	default:
		declareStep[payment](p, "collect", "charge")
	}
}

// declareTickets declares an unrelated service, whose steps have the same names as those of shop.
func (p *program) declareTickets() {
	record, notify := p.declareLibrary(), declareStep[reference](p, "notify", "notify")
	declareCharge[payment](p, "charge")
	declareStep[reference](p, "quote", "quote")
	declareStep[reference](p, "reserve", "reserve")
	p.worker.Add(pawl.NewDurable("ticket", func(c *pawl.Context, in reference) (int, error) {
		record.Go(c, in).Must()
		return notify.Call(c, in)
	}))
}

// declareLibrary declares the function that shop and tickets have in common. It calls each service's own step.
func (p *program) declareLibrary() *pawl.Function[reference, int] {
	updateStatus := declareStep[reference](p, "update_status", "record")
	record := pawl.NewDurable("record", func(c *pawl.Context, in reference) (int, error) { return updateStatus.Call(c, in) })
	p.worker.Add(record)
	return record
}

// declareBill declares the step that moves to billing, and its compensation.
func (p *program) declareBill(opts ...pawl.StepOption) *pawl.Step[payment, int] {
	refund := declareStep[payment](p, "refund_bill", "refund", opts...)
	return declareStep[payment](p, "bill", "charge", append(opts, pawl.CompensatedBy(refund))...)
}

func (p *program) declareShop() {
	switch {
	case p.is("rename-input", "new"):
		declareCheckout[renamedOrder](p)
	case p.is("rename-input", "compatible"):
		declareCheckout[compatibleOrder](p)
	default:
		declareCheckout[order](p)
	}
}

func declareCheckout[In orderPayload](p *program) {
	price, approved, purchase, shipped := p.quote(), p.approval(), p.purchase(), p.shipment()
	notify := declareStep[reference](p, "notify", "notify")
	var record *pawl.Function[reference, int]
	if p.Library {
		record = p.declareLibrary()
	}
	p.worker.Add(pawl.NewDurable("checkout", func(c *pawl.Context, in In) (int, error) {
		ref := reference{in.id()}
		if record != nil {
			record.Go(c, ref).Must()
		}
		cents := price(c, ref)
		tip, err := approved(c)
		if err != nil {
			return 0, err
		}
		purchase(c, payment{ref, cents + in.cents() + tip})
		if _, err := shipped(c); err != nil {
			return 0, err
		}
		return notify.Call(c, ref)
	}, pawl.Dropped(p.Dropped...)))
}

func (p *program) quote() func(*pawl.Context, reference) int {
	switch {
	case p.hasNotes():
		return declareQuote(p, func(q quote) quoteWithNote { return quoteWithNote{q, "sale"} })
	case p.is("rename-result", "new"):
		return declareQuote(p, func(q quote) renamedQuote { return renamedQuote{q.Total, q.Discount} })
	case p.is("rename-result", "compatible"):
		return declareQuote(p, func(q quote) compatibleQuote { return compatibleQuote{q, q.Discount} })
	}
	return declareQuote(p, func(q quote) quote { return q })
}

func (p *program) approval() func(*pawl.Context) (int, error) {
	switch {
	case p.hasNotes():
		return declareWait[approvalWithNote]("approved")
	case p.is("rename-signal", "new"):
		return declareWait[renamedApproval]("approved")
	case p.is("rename-signal", "compatible"):
		return declareWait[compatibleApproval]("approved")
	}
	return declareWait[approval]("approved")
}

func (p *program) shipment() func(*pawl.Context) (int, error) {
	switch {
	case p.is("require-signal-field", "new"):
		return declareWait[shipmentWithCarrier]("shipped")
	case p.is("require-signal-field", "compatible"):
		return declareWait[compatibleShipment]("shipped")
	}
	return declareWait[shipment]("shipped")
}

// purchase declares the steps between the two signals.
func (p *program) purchase() block {
	charge := p.charge()
	switch {
	case p.Change == "add-step" && p.Version != "old":
		return sequence(p.branch(sequence(), p.effect("reserve")), charge)
	case p.Change == "remove-step" && p.Version != "new":
		return p.branch(sequence(p.effect("reserve"), charge), charge)
	case p.Change == "fix-remote-step":
		return sequence(call(pawl.RemoteStep[payment, int]("authorize")), charge)
	case p.Change == "reorder-steps":
		reserve := p.effect("reserve")
		return p.branch(sequence(charge, reserve), sequence(reserve, charge))
	}
	return charge
}

func (p *program) charge() block {
	switch {
	case p.is("add-argument", "guarded"):
		charge, redeem := declareCharge[paymentWithCoupon](p, "charge"), declareStep[reference](p, "redeem", "redeem")
		return p.branch(
			func(c *pawl.Context, in payment) { charge.Must(c, paymentWithCoupon{payment: in}) },
			func(c *pawl.Context, in payment) { charge.Must(c, paymentWithCoupon{in, redeem.Must(c, in.reference)}) })
	case p.is("add-default-argument", "new"), p.is("remove-argument", "old"):
		charge, note := declareCharge[paymentWithNote](p, "charge"), ""
		if p.Change == "remove-argument" {
			note = "web"
		}
		return func(c *pawl.Context, in payment) { charge.Must(c, paymentWithNote{in, note}) }
	case p.is("replace-step", "new"), p.is("rename-step", "new"):
		return call(declareCharge[payment](p, "pay"))
	case p.Change == "replace-step" && p.Version != "old":
		return p.branch(call(declareCharge[payment](p, "charge")), call(declareCharge[payment](p, "pay")))
	case p.is("move-step", "private"):
		return call(p.declareBill())
	case p.is("move-step", "old"):
		return call(p.declareBill(pawl.Shared()))
	case p.is("move-step", "new"): // These declarations must follow the recipe in docs/services.md.
		return call(pawl.RemoteStep[payment, int]("bill", pawl.CompensatedBy(pawl.RemoteStep[payment, int]("refund_bill"))))
	case p.Change == "rename-argument":
		refund := declareStep[payment](p, "refund", "refund")
		return sequence(func(c *pawl.Context, in payment) { pawl.Compensate(c, refund, in) }, call(pawl.RemoteStep[payment, int]("collect")))
	}
	return call(declareCharge[payment](p, "charge"))
}

func (p *program) effect(name string) block {
	step := declareStep[reference](p, name, name)
	return func(c *pawl.Context, in payment) { step.Must(c, in.reference) }
}

// branch selects the code from before or after the change.
func (p *program) branch(before, after block) block {
	return func(c *pawl.Context, in payment) {
		if p.Version == "new" || p.Version == "guarded" && pawl.Since(c, "change") || p.Version == "reverted" && !pawl.Since(c, "revert") {
			after(c, in)
		} else {
			before(c, in)
		}
	}
}

func sequence(blocks ...block) block {
	return func(c *pawl.Context, in payment) {
		for _, b := range blocks {
			b(c, in)
		}
	}
}

func call(step *pawl.Step[payment, int]) block {
	return func(c *pawl.Context, in payment) { step.Must(c, in) }
}

func declareWait[T payload](name string) func(*pawl.Context) (int, error) {
	signal := pawl.NewSignal[T](name)
	return func(c *pawl.Context) (int, error) {
		value, err := signal.Wait(c, pawl.Timeout(signalTimeout))
		return value.cents(), err
	}
}

func declareQuote[Out payload](p *program, convert func(quote) Out) func(*pawl.Context, reference) int {
	step := pawl.NewStep("quote", func(ctx context.Context, in reference) (Out, error) {
		r, err := p.callBank(ctx, "quote", in)
		return convert(quote{r.Total, r.Discount}), err
	})
	p.worker.Add(step)
	return func(c *pawl.Context, in reference) int { return step.Must(c, in).cents() }
}

func declareCharge[In orderPayload](p *program, name string) *pawl.Step[In, int] {
	refund, declared := p.refund.(*pawl.Step[In, int])
	if !declared {
		refund = declareStep[In](p, "refund", "refund")
		p.refund = refund
	}
	return declareStep[In](p, name, "charge", pawl.CompensatedBy(refund), pawl.Was(p.Was...))
}

// declareStep declares a step that performs an operation at the bank. The step returns the redeemed coupon, or 0.
func declareStep[In orderPayload](p *program, name, operation string, opts ...pawl.StepOption) *pawl.Step[In, int] {
	step := pawl.NewStep(name, func(ctx context.Context, in In) (int, error) {
		r, err := p.callBank(ctx, operation, in)
		return r.Coupon, err
	}, opts...)
	p.worker.Add(step)
	return step
}

func (p *program) callBank(ctx context.Context, operation string, in orderPayload) (r reply, err error) {
	a, _ := pawl.AttemptOf(ctx)
	body, err := json.Marshal(map[string]any{"operation": operation, "order": in.id(), "cents": in.cents(),
		"key": a.IdempotencyKey, "compensatedKey": a.CompensatedKey, "service": p.Service, "version": p.Version})
	if err != nil {
		return r, err
	}
	resp, err := http.Post("http://"+p.bank, "application/json", bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return r, errors.New("the bank is unavailable")
	}
	err = json.NewDecoder(resp.Body).Decode(&r)
	return r, err
}
