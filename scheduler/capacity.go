package scheduler

import "github.com/pawlhq/pawl/fsm"

// Capacity returns one Worker for each stream in the cluster whose first queue matches. It sets only Name, Queues and
// Free. A follower returns none. match must not block.
func (s *Scheduler) Capacity(match func(fsm.Queue) bool) (streams []Worker) {
	s.books.mu.Lock()
	defer s.books.mu.Unlock()
	for _, node := range s.books.nodes {
		for _, g := range node.groups {
			if g.shut || g.closed || g.away || len(g.members) == 0 || !match(g.members[0].q.name) {
				continue
			}
			w := Worker{Name: g.worker, Free: len(g.free)}
			for i := range g.members {
				w.Queues = append(w.Queues, g.members[i].q.name)
			}
			streams = append(streams, w)
		}
	}
	return streams
}
