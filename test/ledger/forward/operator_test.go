package forward

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestBulkItemMayFailDuringAnElection(t *testing.T) {
	for _, c := range []struct {
		code                 string
		mayHaveEffect, fails bool
	}{
		{"no_leader", true, false},
		{"unknown_outcome", true, false},
		{"conflict", false, false},
		{"internal", true, true},
	} {
		r := &run{}
		got := r.accepted("bulk cancel", "id", bulkError(&apiv1.ErrorDetail{Code: c.code}))
		if got != c.mayHaveEffect || (r.err != nil) != c.fails {
			t.Errorf("%+v: accepted returned %t, and the scenario's error is %v", c, got, r.err)
		}
	}
}
