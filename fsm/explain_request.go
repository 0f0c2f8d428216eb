package fsm

import "github.com/pawlhq/pawl/fsm/def"

// The kinds of reasons for requests and callbacks.
const (
	WhyRequest     = "request"      // a function waits for a request, or a request waits for its function
	WhyCallbackURL = "callback_url" // a function waits for a POST to a callback URL
)

// request explains the step of a request.
func (x *explainer) request(e *execution, t *task) {
	k, p, delivered := x.s.pendingRow(e)
	switch {
	case !delivered && x.s.held.Has(heldKey{exec: e.id, list: heldExpand, serial: t.id.Serial}):
		x.say(WhyHeld, "The request will be delivered when it is resumed.")
		return
	case !delivered:
		x.say(WhyAgenda, "The request is about to be delivered.")
		return
	}
	target, _ := x.s.executions.Get(k.exec)
	name := join("execution ", k.exec.String(), " of function ", quote(x.s.planOf(e).RequestTo), ", which is ", target.status.String())
	r := Reason{Kind: WhyRequest, Of: []TaskID{{Exec: k.exec}}, Text: join("The request has been read, and is waiting for the reply of ", name, ".")}
	if p.wait == 0 {
		r.Count = x.s.inbox.Rank(k) - x.s.inbox.Rank(messageKey(k.exec, 0))
		r.Text = join("The request is unread at position ", itoa(int64(r.Count)+1), " in the inbox of ", name, ".")
	}
	if target.delayed() {
		r.Text = join(r.Text, " That execution is waiting for the end of its start delay.")
	}
	if e.parent.Exec == k.exec {
		r.Text = join(r.Text, " That execution has sent the request itself, so only another of its branches can answer.")
	}
	x.add(r)
}

// reception explains a function's wait for a request or a callback.
func (x *explainer) reception(t *task, n *def.Node) {
	r := Reason{Kind: WhyRequest, Until: t.ready, Names: []string{n.Name},
		Text: join("The function is waiting for the request ", quote(n.Name), ". Send it with `pawl execution request`.")}
	if c := x.s.callOf(t).call.reception; n.Called == def.CallCallback {
		r.Kind, r.Names, r.Count = WhyCallbackURL, []string{t.ref}, len(c.tokens)
		r.Text = join("The function is waiting for a POST to a callback URL; ", plural(r.Count, "URL was", "URLs were"),
			" issued. To complete it manually, use `pawl execution signal --ref ", t.ref, "`.")
		if last := len(c.rejections) - 1; last >= 0 {
			r.Text = join(r.Text, " The last body was rejected: ", c.rejections[last].reason, ".")
		}
	}
	if t.ready == 0 {
		x.add(r)
		return
	}
	r.Text = join(r.Text, " The wait times out", x.in(t.ready), ".")
	x.add(r)
	x.due(t.ready)
}
