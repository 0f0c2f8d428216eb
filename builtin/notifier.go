package builtin

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// Bounds of the delivery to sinks.
const (
	// maxRounds bounds the sinks that are served at a time; others follow when some have
	// heard everything.
	maxRounds = 256
	// maxLoad bounds the notices that are delivered before the machine is told.
	maxLoad = 100
	// deliverWithin bounds one delivery, so that a sink that hangs is retried.
	deliverWithin = 30 * time.Second
	// patience is how often a notice is tried before its sink is asked whether it takes
	// others: about half a minute.
	patience = 10
	// patienceProven is the same while the sink is known to take a later one.
	patienceProven = 2
)

// Deliver takes one notice to its sink, which v can tell more of. When it fails the
// notice is delivered again, so a sink may have it twice, under the same id.
type Deliver func(ctx context.Context, v fsm.View, sink string, n *fsm.Notice) error

// Notifier is the duty of telling sinks what State has noted for them: in order, at
// least once, and each at its own pace.
type Notifier struct {
	views    LeaderViews
	proposer Proposer
	deliver  Deliver
	log      *slog.Logger
	running  sync.WaitGroup

	mu     sync.Mutex
	term   context.Context // of the rounds; another one has its own
	rounds map[string]*round
}

// NewNotifier makes the duty.
func NewNotifier(views LeaderViews, proposer Proposer, deliver Deliver, log *slog.Logger) *Notifier {
	return &Notifier{views: views, proposer: proposer, deliver: deliver, log: log}
}

// Duty is what the leader has to do.
func (c *Notifier) Duty() Duty {
	return Duty{Name: "tell listeners", Asked: func(a *fsm.Applied) bool { return a.Noted }, Do: c.send}
}

// Wait returns when nothing is being delivered, after the duty has ended.
func (c *Notifier) Wait() { c.running.Wait() }

// send sees that every sink with notices is served.
func (c *Notifier) send(ctx context.Context, v fsm.View) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term != ctx {
		c.term, c.rounds = ctx, map[string]*round{}
	}
	at := fsm.Position{Incarnation: v.Incarnation(), Index: v.Index()}
	waiting := 0
	for sink := range v.Sinks() {
		r, serving := c.rounds[sink]
		switch {
		case serving:
			r.at = at
		case len(c.rounds) < maxRounds:
			r = &round{Notifier: c, sink: sink, at: at}
			c.rounds[sink] = r
			c.running.Go(func() { r.run(ctx) })
		default:
			waiting++
		}
	}
	if waiting > 0 { // the duty is asked again
		return fmt.Errorf("%d sinks are waiting because %d are already being served", waiting, maxRounds)
	}
	return nil
}

// round is the way to one sink.
type round struct {
	*Notifier
	sink string
	at   fsm.Position // guarded by Notifier.mu: what is to be delivered at least
	done fsm.NoticeID // delivered up to here
	told fsm.NoticeID // which the machine knows up to here

	failing fsm.NoticeID // the notice that was refused last
	tries   int          // how often it was
	proof   fsm.NoticeID // a later one that the sink has taken meanwhile
	missing int          // notices that were left out since one was delivered
}

// run delivers until the sink has heard everything.
func (r *round) run(ctx context.Context) {
	wait := dutyPause
	for ctx.Err() == nil {
		r.mu.Lock()
		at := r.at
		r.mu.Unlock()
		left, err := r.load(ctx, at)
		switch {
		case err != nil && ctx.Err() == nil:
			r.log.Warn("failed to notify a sink", "sink", r.sink, "err", err)
			syncx.Sleep(ctx, wait)
			wait = min(2*wait, dutyPauseMax)
		case !left && r.leave(ctx, at):
			return
		default:
			wait = dutyPause
		}
	}
}

// leave ends the round unless there is more to deliver than at.
func (r *round) leave(ctx context.Context, at fsm.Position) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.at != at {
		return false
	}
	if r.term == ctx {
		delete(r.rounds, r.sink)
	}
	return true
}

// load delivers some notices and has the machine forget them. It says whether more may
// be left.
func (r *round) load(ctx context.Context, at fsm.Position) (left bool, err error) {
	v, err := r.views.AtLeast(ctx, at)
	if err != nil {
		return true, err
	}
	count := 0
	for n := range v.Notices(r.sink) {
		if !after(n.ID, r.done) {
			continue
		}
		if count++; count > maxLoad {
			left = true
			break
		}
		n.Lost += r.missing
		if err = r.hand(ctx, v, &n); err == nil {
			r.missing = 0
		} else if !r.onlyThis(ctx, v, &n) {
			break
		} else if err = r.hand(ctx, v, &n); err != nil {
			r.log.Warn("skipped a notification that its sink keeps rejecting", "sink", r.sink, "id", n.ID.String(), "err", err)
			r.missing, err = n.Lost+1, nil
		}
		r.done = n.ID
	}
	if r.told == r.done {
		return left, err
	}
	if failed := ask(ctx, r.proposer, &fsm.ForgetNotices{Sink: r.sink, To: r.done}); failed != nil {
		return true, failed
	}
	r.told = r.done
	return left, err
}

// onlyThis says whether the sink takes another notice after it has refused n for long: n
// would hold up all behind it for ever. The other comes again in its turn.
func (r *round) onlyThis(ctx context.Context, v fsm.View, n *fsm.Notice) bool {
	if r.failing != n.ID {
		r.failing, r.tries = n.ID, 0
	}
	r.tries++
	proven := after(r.proof, n.ID)
	if r.tries < patience && !(proven && r.tries >= patienceProven) {
		return false
	}
	skip := r.tries % maxLoad // each time another one, since several may be refused
	var other *fsm.Notice
	for x := range v.Notices(r.sink) {
		if !after(x.ID, n.ID) || x.Dropped || proven && x.ID != r.proof {
			continue
		}
		other = &x
		if skip--; skip < 0 {
			break
		}
	}
	if other == nil || r.hand(ctx, v, other) != nil {
		return false
	}
	r.proof = other.ID
	return true
}

func (r *round) hand(ctx context.Context, v fsm.View, n *fsm.Notice) error {
	if n.Dropped {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, deliverWithin)
	defer cancel()
	return r.deliver(ctx, v, r.sink, n)
}

func after(a, b fsm.NoticeID) bool { return a.Index > b.Index || a.Index == b.Index && a.N > b.N }
