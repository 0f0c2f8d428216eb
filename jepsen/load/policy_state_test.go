package load

import "testing"

func TestSmallTenantIsLeasedBeforeTheBacklog(t *testing.T) {
	got, err := measureFairness(t.Context(), 5_000)
	if err != nil || got.Leases < got.Tasks || got.Leases > 21 {
		t.Errorf("got %+v and %v, want the ten tasks among the next 21 leases", got, err)
	}
}

func TestExpiredKeysLeaveNoRows(t *testing.T) {
	got, err := measureChurn(t.Context(), 5_000)
	if t.Logf("%+v", got); err != nil || got.KeysLeft != 0 || got.RowsLeft != 0 {
		t.Errorf("got %+v and %v, want no keys and no rows for them", got, err)
	}
}

func TestActiveKeyTakesAtMost600Bytes(t *testing.T) {
	got, err := measureKeyMemory(t.Context(), 10_000)
	if t.Logf("%+v", got); err != nil || min(got.QueuedBytes, got.RunningBytes) <= 0 || max(got.QueuedBytes, got.RunningBytes) > 600 {
		t.Errorf("got %+v and %v, want 1 to 600 bytes for each key", got, err)
	}
}
