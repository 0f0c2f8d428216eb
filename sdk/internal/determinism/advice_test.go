package determinism

import "testing"

// The module does not depend on these libraries, so the test of pawlvet cannot import them.
func TestMapHelpersOfLibrariesAreRecognized(t *testing.T) {
	for name, want := range map[string]bool{
		"github.com/samber/lo.Keys": true, "github.com/samber/lo.MapToSlice": true, "golang.org/x/exp/maps.Values": true,
		"github.com/samber/lo.MapKeys": false, "golang.org/x/exp/maps.Clone": false, "maps.Keys": false,
	} {
		if got := mapHelpers.MatchString(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
