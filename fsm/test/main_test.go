// These tests apply whole entries to the state machine, so one harness serves all its packages.
package fsm_test

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The random tests retain little memory, and would spend a third of their time collecting garbage.
	m.Run()
}
