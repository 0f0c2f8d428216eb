package pawl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"time"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxTriggers is the cluster's limit for one function.
const maxTriggers = 20

// shortName matches the names of triggers, requests, entities and methods.
var shortName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// trigger is a schedule or an event handler that a function declares.
type trigger struct {
	message  *apiv1.Trigger
	location string // of the declaration, as FILE:LINE
	err      error  // of the first invalid option
}

// Cron starts the function at the times of a cron expression, such as "0 2 * * *". The request context of each
// execution has the keys pawl.trigger and pawl.scheduledTime (RFC 3339).
//
// When a worker starts, it creates or updates the schedule FUNCTION.NAME, and deletes the triggers that the function no
// longer declares. Only the function's highest version counts, and an operator's edit or pause takes precedence. A
// worker without the permission execution.start logs a warning instead; see Register.
//
// name has 1 to 64 letters, digits, underscores and hyphens. NewFunction panics if a name is invalid or repeated, or if
// there are more than 20 triggers. Worker.Run returns an error if the cluster rejects the expression or an option.
func Cron(name, expression string, opts ...CronOption) FunctionOption {
	cron := &apiv1.CronTrigger{Expression: expression}
	t := trigger{message: &apiv1.Trigger{Name: name, Kind: &apiv1.Trigger_Cron{Cron: cron}}, location: declarationLocation()}
	for _, opt := range opts {
		t.err = cmp.Or(t.err, opt(cron))
	}
	return t.addTo
}

// CronOption configures a trigger from Cron.
type CronOption func(*apiv1.CronTrigger) error

// CronZone sets the IANA time zone of the expression, such as "Europe/Paris". The default is UTC.
func CronZone(zone string) CronOption {
	return func(c *apiv1.CronTrigger) error { c.Zone = zone; return nil }
}

// CronInput sets the input of each execution. The default is the zero value of the function's input type.
// NewFunction panics if the JSON of in does not fit that type.
func CronInput(in any) CronOption {
	return func(c *apiv1.CronTrigger) (err error) {
		c.Input, err = encodeValue(in, true)
		return err
	}
}

// CronOverlap sets the policy for a run that is due while an earlier one is still running: "ALLOW" (the default),
// "SKIP", "BUFFER_ONE" or "CANCEL_PREVIOUS".
func CronOverlap(policy string) CronOption {
	return func(c *apiv1.CronTrigger) error { c.Overlap = policy; return nil }
}

// CronCatchup selects which missed runs start after an outage of the cluster: "LATEST" (the default), "ALL", or "ONCE"
// for the oldest.
func CronCatchup(policy string) CronOption {
	return func(c *apiv1.CronTrigger) error { c.Catchup = policy; return nil }
}

// CronJitter delays each run by up to d. The default is 0. NewFunction panics unless d is a number of whole seconds.
func CronJitter(d time.Duration) CronOption {
	return func(c *apiv1.CronTrigger) (err error) {
		c.JitterSeconds, err = wholeSeconds("CronJitter", d, 0)
		return err
	}
}

// OnEvent starts the function for each message of an event, such as "webhook:shop", with the message as its input. It
// creates the event handler FUNCTION.NAME, which needs the permission definition.write. The other rules of Cron apply.
func OnEvent(name, event string, opts ...EventOption) FunctionOption {
	e := &apiv1.EventTrigger{Event: event}
	for _, opt := range opts {
		opt(e)
	}
	return trigger{message: &apiv1.Trigger{Name: name, Kind: &apiv1.Trigger_Event{Event: e}}, location: declarationLocation()}.addTo
}

// EventOption configures a trigger from OnEvent.
type EventOption func(*apiv1.EventTrigger)

// EventCondition selects messages with a JavaScript expression, such as "$.total >= 100". By default, all messages match.
func EventCondition(expression string) EventOption {
	return func(e *apiv1.EventTrigger) { e.Condition = expression }
}

// EventKey sets a template for the execution key, such as "${order}". A message with a repeated key starts nothing.
// By default, the executions have no key.
func EventKey(template string) EventOption { return func(e *apiv1.EventTrigger) { e.Key = template } }

func (t trigger) addTo(f *functionCode) {
	t.message = proto.CloneOf(t.message) // Functions with different input types may share the option.
	f.triggers = append(f.triggers, t)
}

// prepareTriggers sets the default inputs of a function's triggers. It panics if a trigger is invalid.
func prepareTriggers[In any](f *functionCode) {
	seen := make(map[string]bool)
	for i, t := range f.triggers {
		name, cron, err := t.message.Name, t.message.GetCron(), t.err
		var in In
		switch {
		case err != nil:
		case !shortName.MatchString(name):
			err = errInvalidName
		case seen[name]:
			err = errors.New("the name is used twice; give each trigger its own name")
		case i == maxTriggers:
			err = fmt.Errorf("a function can have at most %d triggers; apply the others as schedules or event handlers", maxTriggers)
		case cron != nil && cron.Input == "":
			cron.Input, err = encodeValue(in, true)
		case cron != nil:
			if err = checkKnownFields[In](cron.Input); err != nil {
				err = fmt.Errorf("pass a value of type %T to CronInput: %w", in, err)
			}
		}
		if err != nil {
			panic(fmt.Sprintf("pawl: %s: trigger %q of function %s: %v", t.location, name, f.name, err))
		}
		seen[name] = true
	}
}
