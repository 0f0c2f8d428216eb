package shop

import (
	"context"
	"errors"
	"fmt"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// carrierSwitch is the variable that simulates an outage of the parcel carrier while its value is "off". The console
	// has a button for it.
	carrierSwitch = "example_carrier"
	// carrierTimeout is the minimum duration of an attempt during an outage. It is long enough for a user to see a probe.
	carrierTimeout = time.Second
	// The carrier does not respond to the first attempt for one in busyEvery orders.
	busyEvery = 7
	// A cluster accepts policies shortly after its start, when it has switched to the newest State version.
	policyAttempts   = 200
	policyRetryDelay = 50 * time.Millisecond
)

// prepareCarrier switches the carrier on, and applies its policy as a default, which preserves a user's edit.
func (s *Shop) prepareCarrier(ctx context.Context, policy []byte) error {
	if err := s.setSwitch(ctx, carrierSwitch, "on"); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		_, err := s.client.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: string(policy), AsDefault: true})
		if !errors.Is(err, pawl.ErrConflict) || attempt == policyAttempts || spend(ctx, policyRetryDelay, 2*policyRetryDelay) != nil {
			return err
		}
	}
}

func (s *Shop) label(ctx context.Context, t *task) (values, error) {
	s.log(ctx, t, "attempt %d to book a parcel of %d g", t.Attempt, t.Input.Grams)
	// A failed read is ignored, so that a failover does not look like an outage.
	if off, _ := s.isOff(ctx, carrierSwitch); off {
		if err := spend(ctx, carrierTimeout, carrierTimeout*3/2); err != nil {
			return nil, err
		}
		s.log(ctx, t, "the request to the carrier timed out")
		return nil, errors.New("the carrier is down")
	}
	if t.Input.Order%busyEvery == 0 && t.Attempt == 1 {
		s.log(ctx, t, "the carrier answered 503 Service Unavailable")
		return nil, errors.New("the carrier is busy")
	}
	return values{"tracking": fmt.Sprintf("PT%08d", t.Input.Order)}, nil
}
