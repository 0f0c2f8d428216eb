package main

import "testing"

func TestPackageVersionsHaveNoHyphen(t *testing.T) {
	for version, want := range map[string]string{
		"1.2.3":               "1.2.3",
		"1.2.3-rc.1":          "1.2.3~rc.1",
		"1.2.3-rc.1-dirty":    "1.2.3~rc.1.dirty",
		"1.2.3+dev.abc-dirty": "1.2.3+dev.abc.dirty",
	} {
		if got := packageVersion(version); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
