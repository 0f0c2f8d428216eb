package orders

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// The quick start is a command in its own module, so this package has a copy of its function.
func TestFunctionIsThatOfTheQuickStart(t *testing.T) {
	copied, err := os.ReadFile("process_order.go")
	original, originalErr := os.ReadFile("../../examples/quickstart/go/process_order.go")
	if err := errors.Join(err, originalErr); err != nil {
		t.Fatal(err)
	}
	if string(copied) != strings.Replace(string(original), "package main", "package orders", 1) {
		t.Error("process_order.go differs from the file in examples/quickstart/go; copy it, and change the package name")
	}
}
