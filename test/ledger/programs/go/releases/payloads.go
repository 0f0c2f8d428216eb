package main

import (
	"cmp"
	"encoding/json"
	"errors"
)

// payload is any version of a type that carries an amount.
type payload interface{ cents() int }

// orderPayload is a payload that also identifies its order.
type orderPayload interface {
	payload
	id() string
}

type reference struct {
	Order string `json:"order"`
}

func (r reference) id() string { return r.Order }
func (reference) cents() int   { return 0 }

// The versions of the function's input.
type (
	order struct {
		reference
		Postage int `json:"postage"`
	}
	renamedOrder struct {
		reference
		Delivery int `json:"delivery"`
	}
	compatibleOrder struct {
		order
		Delivery int `json:"delivery"`
	}
)

func (o order) cents() int           { return o.Postage }
func (o renamedOrder) cents() int    { return o.Delivery }
func (o compatibleOrder) cents() int { return cmp.Or(o.Postage, o.Delivery) }

// The versions of the result of the step quote.
type (
	quote struct {
		Total    int `json:"total"`
		Discount int `json:"discount"`
	}
	quoteWithNote struct {
		quote
		Note string `json:"note"`
	}
	renamedQuote struct {
		Total  int `json:"total"`
		Rebate int `json:"rebate"`
	}
	compatibleQuote struct {
		quote
		Rebate int `json:"rebate"`
	}
)

func (q quote) cents() int           { return q.Total - q.Discount }
func (q renamedQuote) cents() int    { return q.Total - q.Rebate }
func (q compatibleQuote) cents() int { return q.Total - cmp.Or(q.Discount, q.Rebate) }

// The versions of the signal approved.
type (
	approval struct {
		Tip int `json:"tip"`
	}
	approvalWithNote struct {
		approval
		Note string `json:"note"`
	}
	renamedApproval struct {
		Gratuity int `json:"gratuity"`
	}
	compatibleApproval struct {
		approval
		Gratuity int `json:"gratuity"`
	}
)

func (a approval) cents() int           { return a.Tip }
func (a renamedApproval) cents() int    { return a.Gratuity }
func (a compatibleApproval) cents() int { return cmp.Or(a.Tip, a.Gratuity) }

// The versions of the argument of a payment.
type (
	payment struct {
		reference
		Cents int `json:"cents"`
	}
	paymentWithNote struct {
		payment
		Note string `json:"note"`
	}
	paymentWithCoupon struct {
		payment
		Coupon int `json:"coupon,omitempty"`
	}
	renamedPayment struct {
		reference
		Amount int `json:"amount"`
	}
	compatiblePayment struct {
		payment
		Amount int `json:"amount"`
	}
)

func (p payment) cents() int           { return p.Cents }
func (p paymentWithCoupon) cents() int { return p.Cents - p.Coupon }
func (p renamedPayment) cents() int    { return p.Amount }
func (p compatiblePayment) cents() int { return cmp.Or(p.Cents, p.Amount) }

// The versions of the signal shipped.
type (
	shipment struct {
		Parcel string `json:"parcel"`
	}
	compatibleShipment struct {
		shipment
		Carrier string `json:"carrier"`
	}
	shipmentWithCarrier compatibleShipment
)

func (shipment) cents() int { return 0 }

// UnmarshalJSON makes the carrier a required field.
func (s *shipmentWithCarrier) UnmarshalJSON(data []byte) error {
	err := json.Unmarshal(data, (*compatibleShipment)(s))
	if err == nil && s.Carrier == "" {
		return errors.New("the field carrier is required")
	}
	return err
}
