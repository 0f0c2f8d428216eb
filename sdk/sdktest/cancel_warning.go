package sdktest

import (
	"fmt"
	"os"
	"sync"
)

// reportedCancels holds the locations that have had a warning, because every replay finds them again.
var reportedCancels sync.Map

// WarnOfIgnoredCancel implements testhook.Kit. Like warnOfClock, it writes to standard error.
func (*workerSet) WarnOfIgnoredCancel(function, location string) {
	if _, reported := reportedCancels.LoadOrStore(location, true); !reported {
		fmt.Fprintf(os.Stderr, "sdktest: warning: function %s receives a cancellation at %s, and continues without testing for it; "+
			"handle only the errors that match pawl.CallFailed, put a clean-up in pawl.Shield, or test for pawl.ErrCanceled\n", function, location)
	}
}
