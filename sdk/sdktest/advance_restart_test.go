package sdktest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// A node can be killed after it has responded to Advance, and before Advance reads its time. A second cluster
// responds here, so that this happens every time.
func TestAdvanceSkipsNoTimeWhileTheNodeIsDown(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c, responder := sdktest.Start(t, 1), sdktest.Start(t, 1)
	c.Kill(0)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	index, ended := responder.Inner().View().Index(), make(chan error, 1)
	go func() {
		ended <- testcluster.Skipper{Cluster: c.Inner(), Client: responder.Client}.Advance(ctx, time.Hour)
	}()
	testwait.Until(t, "Advance to ask again", func() bool { return len(ended) > 0 || responder.Inner().View().Index() > index+10 })
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want Advance to wait for the node", err)
	}
	c.Restart(0)
	c.Advance(0)
	if ahead := time.Until(time.UnixMilli(int64(c.Inner().View().Time()))); ahead > time.Minute {
		t.Errorf("cluster time is %v ahead", ahead)
	}
}
