package scheduler

import "github.com/pawlhq/pawl/fsm"

// Queues with a policy backlog compete for permits. State assigns the permits, and needs to know which of these queues
// have workers.

// pollReportEvery is the minimum interval between two reported polls of a queue.
const pollReportEvery = fsm.PollLifetime / 5

// trackBacklogLocked applies fsm.QueueReady.PolicyBacklog. pollsLocked removes a queue from the list again.
func (b *books) trackBacklogLocked(q *queue, backlog bool) {
	if q.backlog = backlog; backlog && !q.tracked {
		q.tracked = true
		b.backlogs = append(b.backlogs, q)
	}
}

// pollsLocked returns the polls for the next entry. A poll needs no entry of its own, because it only matters in an
// entry that leases a task. Each call continues with the queues that the previous one did not reach.
func (b *books) pollsLocked(now fsm.Millis) (polls []fsm.Poll) {
	for range min(len(b.backlogs), fsm.MaxPolls) {
		q := b.backlogs[0]
		if b.backlogs = b.backlogs[1:]; !q.backlog {
			q.tracked = false
			b.pruneLocked(q)
			continue
		}
		if b.backlogs = append(b.backlogs, q); q.reportDue(q.head() != nil, now) {
			polls = append(polls, fsm.Poll{Queue: q.name, At: q.freeAt})
		}
		for _, c := range q.callers {
			if len(polls) < fsm.MaxPolls && c.Caller != 0 && c.reportDue(q.hasSlotFor(c), now) {
				polls = append(polls, fsm.Poll{Queue: q.name, At: c.freeAt, Caller: c.Caller})
			}
		}
		if len(polls) == fsm.MaxPolls {
			break
		}
	}
	return polls
}

// pollTimes records when a worker last had a free slot during a policy backlog, and the last reported value.
type pollTimes struct{ freeAt, reportedAt fsm.Millis }

// reportDue updates the times, and returns true if the caller must report freeAt.
func (p *pollTimes) reportDue(hasSlot bool, now fsm.Millis) bool {
	if hasSlot {
		p.freeAt = now
	}
	due := p.freeAt > 0 && (p.reportedAt == 0 || p.freeAt-p.reportedAt >= pollReportEvery)
	if due {
		p.reportedAt = p.freeAt
	}
	return due
}
