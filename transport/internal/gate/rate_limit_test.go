package gate

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestBucketTableIsBoundedAndRefills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newBucketTable(1, time.Minute)
		for i := range maxBuckets + 1 {
			table.take(strconv.Itoa(i), 0)
		}
		if wait := table.take("one more", 0); len(table.buckets) != maxBuckets || wait.Round(time.Second) != time.Minute {
			t.Errorf("got %d buckets and a wait of %v, want %d and the shared bucket's minute", len(table.buckets), wait, maxBuckets)
		}
		time.Sleep(time.Minute + time.Second)
		if wait := table.take("one more", 0); len(table.buckets) != 1 || wait != 0 {
			t.Errorf("got %d buckets and a wait of %v, want the idle ones deleted", len(table.buckets), wait)
		}
	})
	if a, b := sourceKey("2001:db8::1"), sourceKey("2001:db8::2"); a != b || sourceKey("192.0.2.1") == sourceKey("192.0.2.2") {
		t.Errorf("got the keys %q and %q, want one for each IPv6 network and one for each IPv4 address", a, b)
	}
}
