// These tests check the source of the whole repository against the rules of STYLE.md.
package rules_test

import (
	"log"
	"os"
	"testing"
)

// TestMain changes to the root of the repository, so that all paths in tests and failures are relative to it.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}
