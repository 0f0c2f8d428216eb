package pawl

import (
	"reflect"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// triggerMetadata lists the members that schedules and event handlers add to an input.
var triggerMetadata = []string{
	"_startedByScheduler", "_scheduledTime", "_executedTime", "_executionId", "_schedulerCron",
	"conductor.event.messageId", "conductor.event.name",
}

// decodeInput decodes the input of a function or a method. It keeps the trigger metadata if T accepts it,
// except that an interface type receives the value of a wrapped input. The rules of 0.3 do not have that exception.
func decodeInput[T any](text string, rules apiv1.FunctionRules, into *T) error {
	t := reflect.TypeFor[T]()
	err := decodeReceived(text, into)
	if err == nil && (t.Kind() != reflect.Interface || rules == rules03) {
		return nil
	}
	stripped := withoutTriggerMetadata(text)
	if stripped == text || err == nil && unwrap(stripped, t) == stripped {
		return err
	}
	*into = *new(T) // Discard the result of the first attempt.
	return decodeReceived(stripped, into)
}

// withoutTriggerMetadata removes the trigger metadata and the type hints from an input that has such metadata.
func withoutTriggerMetadata(text string) string {
	if !slices.ContainsFunc(triggerMetadata, func(name string) bool { return strings.Contains(text, name) }) {
		return text
	}
	members := parseObject(text)
	delete(members, typeHintsKey)
	for _, name := range triggerMetadata {
		delete(members, name)
	}
	return members.String()
}
