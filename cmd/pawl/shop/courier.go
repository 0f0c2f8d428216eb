package shop

import (
	"context"
	"errors"
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// courierSwitch is the variable that simulates an outage of the courier while its value is "off".
const courierSwitch = "example_courier"

type outageReport struct {
	Retried int `json:"retried"`
}

// endOutage repairs the simulated courier, and then retries the stalled purchases. The console has a button for it.
var endOutage = pawl.NewDurable("example_end_outage", func(c *pawl.Context, none struct{}) (outageReport, error) {
	if _, err := repairCourier.Call(c, none); err != nil {
		return outageReport{}, err
	}
	return retryPurchases.Call(c, none)
}, pawl.Description("Ends the courier's outage and retries the stalled purchases"))

var (
	repairCourier  = pawl.NewMethodStep("example_repair_courier", (*Shop).switchCourierOn)
	retryPurchases = pawl.NewMethodStep("example_retry_purchases", (*Shop).retryStalledPurchases)
)

// requestCourier simulates the courier's API, and returns a tracking number.
func (s *Shop) requestCourier(ctx context.Context, p purchaseRequest) (string, error) {
	if err := spend(ctx, 50*time.Millisecond, 100*time.Millisecond); err != nil {
		return "", err
	}
	off, err := s.isOff(ctx, courierSwitch)
	if err != nil {
		return "", err
	}
	if off {
		return "", errors.New("POST https://courier.example/v1/bookings: 503 Service Unavailable")
	}
	return fmt.Sprintf("CR%08d", p.Order), nil
}

func (s *Shop) switchCourierOn(ctx context.Context, none struct{}) (struct{}, error) {
	return none, s.setSwitch(ctx, courierSwitch, "on")
}

// retryStalledPurchases has the effect of "pawl execution retry" with a query.
func (s *Shop) retryStalledPurchases(ctx context.Context, _ struct{}) (outageReport, error) {
	var report outageReport
	query := fmt.Sprintf("def = %s AND stalledAt = %s", purchases.Name, bookCourier.Queue())
	for e, err := range s.client.Search(ctx, pawl.Search{Query: query}) {
		if err != nil {
			return report, err
		}
		switch err := purchases.Execution(s.client, e.Id).Retry(ctx); {
		case err == nil:
			report.Retried++
		case !errors.Is(err, pawl.ErrConflict): // A conflict means that the purchase has continued since the search.
			return report, err
		}
	}
	return report, nil
}
