package fsm

import (
	"fmt"
	"testing"
)

func TestQueuesThatComeUpTogetherGetTheSameNumbersEverywhere(t *testing.T) {
	e := &Entry{}
	for i := range MaxSeen {
		e.Seen = append(e.Seen, Queue(fmt.Sprintf("d%d:a", i)))
	}
	newTwin(t).apply(e) // checks that two state machines have the same digest
}
