package wire

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// TestPageOfErrorsHasEveryCode compares docs/codes.md with the mapping of errors to wire codes.
func TestPageOfErrorsHasEveryCode(t *testing.T) {
	page, err := os.ReadFile("../../../docs/codes.md")
	if err != nil {
		t.Fatal(err)
	}
	said := map[fsm.Code]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)` (\\| \\d+ \\| \\w+ \\|) \\S").FindAllStringSubmatch(string(page), -1) {
		said[fsm.Code(m[1])] = m[2]
	}
	for _, code := range slices.Sorted(maps.Keys(table)) {
		if want := fmt.Sprintf("| %d | %s |", table[code].http, table[code].Connect); said[code] != want {
			t.Errorf("docs/codes.md says %q of %s, want %q", said[code], code, want)
		}
		delete(said, code)
	}
	for code := range said {
		t.Errorf("docs/codes.md has %s, which is no code", code)
	}
}

func TestAPIReferenceListsEveryCode(t *testing.T) {
	reference, err := os.ReadFile("../../../proto/api/v1/common.proto")
	if err != nil {
		t.Fatal(err)
	}
	list := regexp.MustCompile(`(?s)message ErrorDetail \{.*?string code`).Find(reference)
	for code := range table {
		if !regexp.MustCompile(`\b` + string(code) + `\b`).Match(list) {
			t.Errorf("the comment of ErrorDetail.code does not list %s", code)
		}
	}
}
