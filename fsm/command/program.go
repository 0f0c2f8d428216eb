package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// Program lists the functions and steps of a worker without a build. Unless the worker names its application, these
// lists are all that identifies its code.
type Program struct {
	// Functions has queue names such as checkout.v1. Both lists are sorted, and their names have no domain.
	Functions, Steps []string
	// InDomain means that the worker has a domain. Such a program owns no name.
	InDomain bool
	// Polls means that the worker has no stream, so it may serve further steps in other requests.
	Polls bool
	// Worker is the name of one worker of the program.
	Worker string
	// Application is empty for an unnamed program.
	Application string
}

// Fields encodes or decodes the program.
func (p *Program) Fields(f *store.Codec) {
	store.Each(f, 1, &p.Functions, store.Str)
	store.Each(f, 2, &p.Steps, store.Str)
	f.Flag(3, &p.InDomain)
	f.Flag(4, &p.Polls)
	store.Str(f, 5, &p.Worker)
	store.Str(f, 6, &p.Application)
}

// ID returns the key of the program in State, which does not depend on Worker. Programs with functions have the lower
// keys, so a search for them does not read the others.
func (p *Program) ID() uint64 {
	anonymous, f := *p, store.Write(nil)
	anonymous.Worker = ""
	anonymous.Fields(&f)
	id := store.HashPayload(f.Written()) >> 1
	if len(p.Functions) == 0 {
		id |= 1 << 63
	}
	return id
}

// RecordProgram records that a worker of a program is connected. Only nodes propose it. Result.Ignored means that State
// has no space for another program.
type RecordProgram struct {
	Program
	// Connects means that the worker has just connected. If its program was replaced, that is a rollback.
	Connects bool
}

func (c *RecordProgram) feature() *Feature {
	if c.Application != "" {
		return featureApplications
	}
	return featurePrograms
}

func (c *RecordProgram) fields(f *store.Codec) {
	c.Fields(f)
	f.Flag(20, &c.Connects)
}

func (c *RecordProgram) validate() *Rejection {
	const maxNames = 2 * MaxQueuesPerWorker // A stream also lists the functions of its worker's other streams.
	if n := len(c.Functions) + len(c.Steps); n == 0 || n > maxNames || !slices.IsSorted(c.Functions) || !slices.IsSorted(c.Steps) {
		return BadField("functions", "a program must have sorted lists with 1 to ", Itoa(maxNames), " functions and steps")
	}
	rej := FirstRejection(CheckName("worker", c.Worker, false), checkOptionalApplication(c.Application))
	for _, name := range slices.Concat(c.Functions, c.Steps) {
		rej = FirstRejection(rej, CheckName("name", name, true))
	}
	return rej
}
