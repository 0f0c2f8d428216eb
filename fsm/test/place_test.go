package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
)

func TestQueuesThatComeUpTogetherGetTheSameNumbersEverywhere(t *testing.T) {
	e := &command.Entry{}
	for i := range command.MaxSeen {
		e.Seen = append(e.Seen, command.Queue(fmt.Sprintf("d%d:a", i)))
	}
	newTwin(t).apply(e) // checks that two state machines have the same digest
}
