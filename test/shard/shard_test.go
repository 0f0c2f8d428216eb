package shard

import "testing"

func TestShardsCoverEveryItemOnce(t *testing.T) {
	items := []byte("abcdefg")
	if got := Select(Shard{}, items); string(got) != string(items) {
		t.Errorf("the zero value selects %q, want %q", got, items)
	}
	for text, want := range map[string]string{"1/3": "adg", "2/3": "be", "3/3": "cf"} {
		var s Shard
		if err := s.Set(text); err != nil || string(Select(s, items)) != want || s.String() != text {
			t.Errorf("%s: shard %s selects %q (%v), want %q", text, &s, Select(s, items), err, want)
		}
	}
}

func TestInvalidShardsAreRejected(t *testing.T) {
	for _, text := range []string{"", "1", "0/3", "4/3", "1/0", "1/3x"} {
		if err := new(Shard).Set(text); err == nil {
			t.Errorf("%q was accepted, want an error", text)
		}
	}
}
