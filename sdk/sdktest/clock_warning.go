package sdktest

import (
	"fmt"
	"os"
	"sync"

	"github.com/pawlhq/pawl/sdk/internal/clockscan"
)

// The tests of a package usually serve the same functions, so each is scanned once, and each line is reported once.
var (
	scannedFunctions sync.Map // The keys are of the type clockscan.Function.
	reportedReads    sync.Map // The keys are locations.
)

// warnOfClock reports the lines at which the functions read the system clock. It writes to standard error, because
// go test shows the log of a test that passes only with -v.
func warnOfClock(functions []clockscan.Function) {
	var unscanned []clockscan.Function
	for _, f := range functions {
		if _, scanned := scannedFunctions.LoadOrStore(f, true); !scanned {
			unscanned = append(unscanned, f)
		}
	}
	for _, read := range clockscan.Scan(unscanned) {
		if _, reported := reportedReads.LoadOrStore(read.Location, true); !reported {
			fmt.Fprintf(os.Stderr, "sdktest: warning: function %s reads the system clock at %s, and %s\n",
				read.Function, read.Location, clockscan.Advice)
		}
	}
}
