package worker

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestLeaseTimeOutsideItsRangeIsRejected(t *testing.T) {
	for millis, valid := range map[int64]bool{-1: false, 0: true, 999: false, 1000: true, 3_600_000: true, 3_600_001: false, 1<<32 + 2000: false} {
		_, err := helloSpec(&apiv1.WorkRequest{Hello: &apiv1.Hello{Queues: []string{"mail"}, LeaseMillis: millis}})
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "hello.leaseMillis") {
			t.Errorf("%d ms: got %v, want valid: %t", millis, err, valid)
		}
	}
}
