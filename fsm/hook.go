package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A WAIT_FOR_WEBHOOK record stands under the paths of its matches and a sum of what they
// have to lead to. A delivery is looked at once for each set of paths that somebody waits
// with, and so finds those that it is for without asking the others.

const (
	// maxMatches bounds the paths that one record looks at.
	maxMatches = 32
	// webhookEvent begins the event of what a webhook brings; its name follows.
	webhookEvent = "webhook:"
)

// hookKey is the row of a record that waits. Its value is the number of the last message
// before it began to: what came until then is not for it.
type hookKey struct {
	paths string // as subscription has them
	sum   uint64 // of the values
	task  TaskID
}

func compareHook(a, b hookKey) int {
	return cmp.Or(strings.Compare(a.paths, b.paths), cmp.Compare(a.sum, b.sum), a.task.Compare(b.task))
}

func hookFields(f *store.Codec, k *hookKey, since *uint64) {
	store.Str(f, 1, &k.paths)
	store.Num(f, 2, &k.sum)
	taskID(f, 3, &k.task)
	store.Num(f, 4, since)
}

// subscription is what a record wants to find in a delivery.
type subscription struct {
	paths  string // a JSON list, sorted; empty when it looks for nothing
	values string // what they lead to, one after the other, as appendAlike writes it
}

func (l *subscription) key(id TaskID) hookKey {
	return hookKey{paths: l.paths, sum: store.HashPayload([]byte(l.values)), task: id}
}

// lookoutOf reads the matches of a record's input. A failure says what is wrong with them.
func lookoutOf(input []byte) (l subscription, failure string) {
	matches, ok := expr.Get(input, "matches")
	if !ok || expr.KindOf(matches) == expr.Null || expr.KindOf(matches) == expr.Map && expr.Count(matches) == 0 {
		return subscription{}, ""
	}
	if expr.KindOf(matches) != expr.Map {
		return subscription{}, "matches: found no object, allowed is one of paths into the message and the values that they must have"
	}
	if n := expr.Count(matches); n > maxMatches {
		return subscription{}, join("matches: found ", itoa(int64(n)), " paths, allowed are ", itoa(maxMatches))
	}
	var list []match
	for path, v := range expr.Members(matches) {
		p, err := expr.ParsePath(path)
		if err != nil {
			return subscription{}, cut(join("matches: ", path, ": ", err.Error()))
		}
		if p.Newer() {
			return subscription{}, cut(join("matches: ", path, ": its operators and functions are not known here"))
		}
		list = append(list, match{path, v})
	}
	slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
	paths, values := []byte{'['}, []byte(nil)
	for i, m := range list {
		if i > 0 {
			paths = append(paths, ',')
		}
		paths = expr.AppendString(paths, m.path)
		values = append(appendAlike(values, m.value), '\n')
	}
	return subscription{paths: string(append(paths, ']')), values: string(values)}, ""
}

type match struct {
	path  string
	value []byte
}

// leadTo gives what paths lead to in a payload. It is empty, which no subscription wants, when
// that takes more than one evaluation may.
func (s *State) leadTo(paths string, payload []byte) string {
	var values []byte
	budget := expr.Budget{Steps: expr.MaxEvalSteps}
	defer func() { s.spend(1 + (expr.MaxEvalSteps-budget.Steps)/1024 + len(values)/payloadUnit) }()
	for quoted := range expr.Elements([]byte(paths)) {
		text, _ := expr.Unquote(quoted)
		path, err := expr.ParsePath(text)
		if err != nil {
			return ""
		}
		v, err := path.Eval(expr.Raw(payload), &budget)
		if err != nil {
			return ""
		}
		values = append(appendAlike(values, v.AppendJSON(nil)), '\n')
	}
	return string(values)
}

// appendAlike writes a value so that two are equal when their texts are: 7 is "7" and 7.0,
// which senders do not tell apart, and an object is the same in any order.
func appendAlike(dst, v []byte) []byte {
	switch expr.KindOf(v) {
	case expr.Map:
		var list []match
		for key, value := range expr.Members(v) {
			list = append(list, match{key, value})
		}
		slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
		dst = append(dst, '{')
		for _, m := range list {
			dst = appendAlike(append(expr.AppendString(dst, m.path), ':'), m.value)
		}
		return append(dst, '}')
	case expr.Array:
		dst = append(dst, '[')
		for e := range expr.Elements(v) {
			dst = append(appendAlike(dst, e), ',')
		}
		return append(dst, ']')
	case expr.String:
		text, _ := expr.Unquote(v)
		return expr.AppendString(dst, text)
	case expr.Number:
		text := string(v)
		if strings.ContainsAny(text, ".eE") {
			f, _ := strconv.ParseFloat(text, 64)
			text = expr.FormatNumber(f)
		}
		return expr.AppendString(dst, text)
	case expr.Bool:
		return expr.AppendString(dst, string(v))
	}
	return append(dst, "null"...)
}

// awaitWebhook lets a new record wait for a delivery that fits its matches. One without
// any waits for an update.
func (s *State) awaitWebhook(r *run, t *task) {
	l, failure := lookoutOf(t.input.bytes())
	switch {
	case failure != "":
		s.failInline(r, t, TaskStatusFailedTerminal, failure)
	case l.paths != "":
		s.hooks.Put(l.key(t.id), s.nextMessage)
	}
}

// dropHook takes the row of a record away that does not wait any more.
func (s *State) dropHook(t *task) {
	if s.hooks.Len() == 0 || s.nodeOf(s.execOf(t), t.node).Kind != def.AwaitWebhook {
		return
	}
	if l, _ := lookoutOf(t.input.bytes()); l.paths != "" {
		s.hooks.Drop(l.key(t.id))
	}
}

func (s *State) nextHook(from hookKey) (hookKey, uint64, bool) {
	for k, since := range s.hooks.From(from) {
		return k, since, true
	}
	return hookKey{}, 0, false
}

// wakeMore ends the records that a delivery is for, one set of paths after the other. The
// item has how far it is: the paths, and of those that fit the last. It reports whether
// all are through.
func (s *State) wakeMore(d *delivery, i *item) (done bool) {
	for s.scratch.steps > 0 {
		k, _, ok := s.nextHook(hookKey{paths: i.cursor})
		if !ok {
			return true
		}
		if k.paths != i.cursor {
			i.cursor, i.exec, i.serial = k.paths, ExecID{}, 0
		}
		if s.wakeAll(d, i) {
			i.cursor = join(k.paths, "\x00") // the least behind it
		}
	}
	return false
}

// wakeAll does so for the paths at hand.
func (s *State) wakeAll(d *delivery, i *item) (done bool) {
	l := subscription{paths: i.cursor, values: s.leadTo(i.cursor, d.plain())}
	for s.scratch.steps > 0 {
		from := l.key(TaskID{Exec: i.exec, Serial: i.serial + 1})
		k, since, ok := s.nextHook(from)
		if !ok || k.paths != from.paths || k.sum != from.sum {
			return true
		}
		i.exec, i.serial = k.task.Exec, k.task.Serial
		s.spend(1)
		if since < d.number {
			s.wake(d, k.task, l.values)
		}
	}
	return false
}

// wake ends one record with a delivery, if it is for it. Its sum says so already, but sums
// can be made to be equal.
func (s *State) wake(d *delivery, id TaskID, values string) {
	t, _ := s.tasks.Get(id)
	e := s.execOf(t)
	if l, _ := lookoutOf(t.input.bytes()); l.values != values || e.over(t) || !s.receives(d, e) {
		return
	}
	output := d.plain()
	if expr.KindOf(output) != expr.Map {
		output = append(append([]byte(`{"body":`), output...), '}')
	}
	s.actForSender(&d.published)
	defer s.clearCaller()
	_, fault := s.guarded(func() *Rejection {
		p := report{status: TaskStatusCompleted, output: output, unfenced: true}
		if s.askOutput(t, &p, false) {
			return nil
		}
		_, rej := s.report(t, p)
		return rej
	})
	if fault {
		s.quarantine(e.id)
	}
}

// receives says whether what a webhook brings is for executions of a definition.
func (s *State) receives(d *delivery, e *execution) bool {
	x, ok := s.receivers.Get(receiverKey{list: receiveWebhook, name: strings.TrimPrefix(d.event, webhookEvent)})
	p := s.planOf(e)
	return !ok || x.webhook.Receives(p.Name, p.Version)
}

// verifyHook checks that a record that waits for a delivery is found by one.
func (s *State) verifyHook(t *task) error {
	l, failure := lookoutOf(t.input.bytes())
	if failure == "" && l.paths != "" && !s.hooks.Has(l.key(t.id)) {
		return broken(t.id.String(), ": waits for a webhook and is not found by one")
	}
	return nil
}
