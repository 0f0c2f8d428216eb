package orders

import (
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// ProcessOrder continues from its last recorded call after any crash.
var ProcessOrder = pawl.NewDurable("process_order", func(c *pawl.Context, order Order) (Invoice, error) {
	validate.Must(c, order)
	order.Cents += addTax.Must(c, order)
	invoice := chargeInvoice.Must(c, order) // refunded if the order fails or is canceled

	sendSMS.Must(c, Message{order.Phone, "We received your payment for " + invoice.Number})
	parcel, err := pawl.WaitFor[Parcel](c, "fulfilled", pawl.Timeout(14*24*time.Hour))
	if err != nil {
		return Invoice{}, err
	}
	notify.Must(c, Message{order.Phone, "Parcel " + parcel.Number + " is on its way"})
	return invoice, nil
})

// Order is the input of ProcessOrder.
type Order struct {
	ID    string `json:"id"`
	Phone string `json:"phone"`
	Cents int    `json:"cents"`
}

// Invoice is its result.
type Invoice struct {
	Number string `json:"number"`
	Cents  int    `json:"cents"`
}

// Parcel is the payload of the signal "fulfilled".
type Parcel struct{ Number string }

// Message is a text for a customer.
type Message struct{ Phone, Text string }
