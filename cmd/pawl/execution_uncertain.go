package main

import (
	"cmp"
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxShownUncertain keeps the uncertain calls of a large batch from hiding the rest of the execution.
const maxShownUncertain = 10

var uncertaintyTexts = map[apiv1.UncertainCall_Kind]string{
	apiv1.UncertainCall_UNKNOWN_OUTCOME:  "may have had its effect, but the function did not receive its result",
	apiv1.UncertainCall_ASSUMED_RETRY:    "was treated as a retry of an earlier, equal call",
	apiv1.UncertainCall_DIFFERENT_INPUT:  "used a key that belongs to another input",
	apiv1.UncertainCall_IGNORED_REPEAT:   "was sent again with another body, which was ignored",
	apiv1.UncertainCall_REFUSED_REPEAT:   "was sent again with another body, which was refused",
	apiv1.UncertainCall_UNREAD_CALLBACK:  "received a body that the function did not read",
	apiv1.UncertainCall_REMAINING_EFFECT: "was called by a method that did not commit its state",
	apiv1.UncertainCall_UNDELIVERED:      "had no effect, because its target was unavailable or its key was already used",
	apiv1.UncertainCall_DISCARDED:        "was never delivered, because the method did not complete",
}

var effectOutcomeTexts = map[apiv1.UncertainCall_Outcome]string{
	apiv1.UncertainCall_COMPLETED:       "; its effect remains",
	apiv1.UncertainCall_UNKNOWN:         "; it may have had its effect",
	apiv1.UncertainCall_POSSIBLY_UNDONE: "; a registered compensation may have undone it",
}

// uncertainCallsText describes the newest uncertain calls of an execution, one on each line, or returns "".
func uncertainCallsText(e *apiv1.Execution) string {
	var lines []string
	for _, c := range e.UncertainCalls[max(0, len(e.UncertainCalls)-maxShownUncertain):] {
		line := cmp.Or(c.Ref, c.Name, "a signal") + " " + uncertaintyTexts[c.Kind] + effectOutcomeTexts[c.Outcome]
		if c.IdempotencyKey != "" {
			line += " (key " + keyText(c.IdempotencyKey) + ")"
		}
		lines = append(lines, line)
	}
	if int(e.UnknownOutcomes+e.AssumedRetries+e.DifferentInputs+e.RemainingEffects+e.UndeliveredCalls) > len(lines) {
		lines = append(lines, fmt.Sprintf("in total: unknown outcomes %d, assumed retries %d, different inputs %d, remaining effects %d, undelivered calls %d; --json lists up to 100 calls",
			e.UnknownOutcomes, e.AssumedRetries, e.DifferentInputs, e.RemainingEffects, e.UndeliveredCalls))
	}
	return strings.Join(lines, "\n")
}
