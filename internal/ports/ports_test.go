package ports

import "testing"

// Without reservations, 600 random ports contain a duplicate with a probability above 99.99 %.
func TestAddressesOfServersThatHaveNotStartedAreNotReturnedAgain(t *testing.T) {
	seen := map[string]bool{}
	for range 600 {
		addrs, err := Free(1)
		if err != nil {
			t.Fatal(err)
		}
		if seen[addrs[0]] {
			t.Fatalf("%s was returned twice", addrs[0])
		}
		seen[addrs[0]] = true
	}
}
