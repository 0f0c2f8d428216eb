package fsm

const (
	// maxDryRelatives limits the executions that a dry run reads in addition to the requested ones.
	maxDryRelatives = 1000
	// maxDryRounds limits how often a dry run runs background work and retries busy executions, as a server would.
	maxDryRounds = 16
)

// DryRun returns the result that a valid Bulk, retry, rerun, restart or build command would have as of a View. It applies the
// operation to a copy, so the rejections are those of the real operation. Errors come from past, which may be nil.
func DryRun(v View, past Past, b Body) (Result, error) {
	x := v.Shelf()
	switch c := b.(type) {
	case *Bulk:
		if err := x.layFamilies(past, c.IDs); err != nil {
			return Result{}, err
		}
		return x.tryBulk(*c), nil
	case *RegisterBuild, *PromoteBuild, *DeleteBuild:
		return x.try(c), nil
	case *RetryExecution, *RerunExecution, *RestartExecution:
		_, ids := Reopens(c)
		if err := x.layFamilies(past, ids); err != nil {
			return Result{}, err
		}
		return x.try(c), nil
	}
	panic("fsm: a command that has no dry run")
}

// layFamilies adds the archived executions that an operation would restore to the overlay.
func (x *Shelf) layFamilies(past Past, ids []ExecID) error {
	ids = ids[:len(ids):len(ids)]
	seen := map[ExecID]bool{{}: true}
	for n := 0; past != nil && n < min(len(ids), MaxBulk+maxDryRelatives); n++ {
		e, here := stateOf(x.view).find(ids[n])
		if seen[ids[n]] || here && !e.status.Terminal() {
			continue
		}
		seen[ids[n]] = true
		if !here {
			k, err := past.Kept(ids[n])
			if k != nil && err == nil {
				err = x.Lay(k)
			}
			if err != nil {
				return err
			}
		}
		ids = append(ids, x.Relatives(ids[n])...)
	}
	return nil
}

// try applies a command as the next entry would, without timers and leases.
func (x *Shelf) try(b Body) Result {
	s := stateOf(x.view)
	s.begin(s.index+1, &Entry{Work: MaxWork})
	s.scratch.steps, s.scratch.dryRun = MaxSteps, true
	return s.step(&Command{Body: b})
}

func (x *Shelf) tryBulk(c Bulk) Result {
	res := x.try(&c)
	for range maxDryRounds {
		var busy []int
		c.IDs = nil
		for i, item := range res.Items {
			if item.Rejection != nil && item.Rejection.Code == Busy {
				busy, c.IDs = append(busy, i), append(c.IDs, item.Exec)
			}
		}
		if busy == nil {
			break
		}
		stateOf(x.view).runSoon()
		stateOf(x.view).runAgenda()
		for i, item := range x.try(&c).Items {
			res.Items[busy[i]] = item
		}
	}
	return res
}
