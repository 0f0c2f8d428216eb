package scheduler

import (
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// pump hands leases to a stream's channel, so that a slow worker never holds up the
// host.
type pump struct {
	wake chan struct{} // of capacity 1
	stop chan struct{} // closed at the end

	mu    sync.Mutex
	queue []fsm.Leased // bounded by the slots of the stream
	room  []fsm.Leased // where queue begins anew when it is empty
	head  fsm.Leased   // the lease that run is sending, or the zero value
}

func newPump() *pump {
	return &pump{wake: make(chan struct{}, 1), stop: make(chan struct{})}
}

func (p *pump) push(l fsm.Leased) {
	p.mu.Lock()
	if len(p.queue) == 0 {
		p.queue = p.room
	}
	grows := len(p.queue) == cap(p.queue)
	if p.queue = append(p.queue, l); grows {
		p.room = p.queue[:0]
	}
	p.mu.Unlock()
	syncx.Notify(p.wake)
}

func (p *pump) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// end stops the pump and gives what it has not begun to hand over.
func (p *pump) end() []fsm.Leased {
	close(p.stop)
	return p.takeQueue()
}

// undelivered returns a copy of the leases that the sink has not received.
func (p *pump) undelivered() []fsm.Leased {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Clone(p.queue)
	if p.head.Lease != 0 {
		all = append(all, p.head)
	}
	return all
}

// takeQueue removes and returns the leases that run has not begun to send.
func (p *pump) takeQueue() []fsm.Leased {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queue
	p.queue, p.room = nil, nil
	return q
}

func (p *pump) pop() (l fsm.Leased, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		p.head = fsm.Leased{}
		return l, false
	}
	l, p.queue[0] = p.queue[0], fsm.Leased{}
	p.head, p.queue = l, p.queue[1:]
	return l, true
}

// run moves leases to sink until end is called, then closes sink. A lease that is
// not taken any more goes to back.
func (p *pump) run(sink chan<- fsm.Leased, back func(fsm.Leased)) {
	defer close(sink)
	for {
		l, ok := p.pop()
		if !ok {
			select {
			case <-p.wake:
				continue
			case <-p.stop:
				return
			}
		}
		select {
		case sink <- l:
		case <-p.stop:
			back(l)
			return
		}
	}
}
