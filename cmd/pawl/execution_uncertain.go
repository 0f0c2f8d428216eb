package main

import (
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxShownUncertain keeps the uncertain calls of a large batch from hiding the rest of the execution.
const maxShownUncertain = 10

var uncertaintyTexts = map[apiv1.UncertainCall_Kind]string{
	apiv1.UncertainCall_UNKNOWN_OUTCOME:  "may have had its effect, but the function did not receive its result",
	apiv1.UncertainCall_ASSUMED_RETRY:    "was treated as a retry of an earlier, equal call",
	apiv1.UncertainCall_DIFFERENT_INPUT:  "joined an execution that was started with another input",
	apiv1.UncertainCall_REMAINING_EFFECT: "was called by a method that did not commit its state",
	apiv1.UncertainCall_UNDELIVERED:      "had no effect, because its target was unavailable or its key was already used",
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
		line := c.Ref + " " + uncertaintyTexts[c.Kind] + effectOutcomeTexts[c.Outcome]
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
