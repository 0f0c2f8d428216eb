//go:build unix

package conformance_test

import (
	"fmt"
	"net/http"
	"strings"
)

const submit = `["step","a",["handle"]]`

// A callback during the submitting step is received (inngest/inngest#1433). Only the first POST has an effect.
func caseCallbackDuringStep(r *run) {
	r.useStable()
	r.hold("b") // This plain call keeps the submitting step running.
	r.publishIn("a", `["step","b",0]`)
	x := r.start(`["list",["callback",0,` + submit + `],["try",["wait","callback",1]]]`)
	url := x.callbackURL("callback")
	r.expectResponse(r.fetch(http.MethodGet, url+"?n=0", "", ""), http.StatusOK, "*<form*")
	r.expectPost(url[:len(url)-8]+"AAAAAAAA", `{"n":0}`, http.StatusNotFound, "*")
	r.expectPost(url, `{"n":1}`, http.StatusNoContent, "")
	r.expectPost(url, `{"n":1}`, http.StatusNoContent, "")
	status, text := byRules(r, http.StatusNoContent, http.StatusConflict), byRules(r, "", "*another response*")
	r.expectPost(url, `{"n":2}`, status, text)
	r.release("b")
	x.awaitArchived()
	r.expectPost(url, `{"n":3}`, status, text)
	x.expectResult(`[{"n":1},{"caught":"TimedOut"}]`)
}

// A failed submitter fails the function, and its URL gives 410 (aws/aws-durable-execution-sdk-js#199). So does the URL of
// a callback that has lost a race or was canceled.
func caseCallbackGone(r *run) {
	r.publishIn("a")
	r.publishIn("b", declined)
	failed := r.start(`["callback",0,["step","b",["handle"]]]`)
	failed.expectOutcome("FAILED *no funds*")
	r.expectPost(failed.callbackURL("callback"), "{}", http.StatusGone, "*")

	x := r.start(`["do",["race",["callback",0,` + submit + `],["wait","s",0]],["callback",0,` + submit + `]]`)
	lost := x.callbackURL("callback")
	x.signal("s", "0")
	open := x.callbackURL("callback__2")
	r.expectPost(lost, "{}", http.StatusGone, "*")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.expectOutcome("TERMINATED*")
	r.expectPost(open, "{}", http.StatusGone, "*")

	r.start(`["try",["callback",1,0]]`).expectOutcome(`COMPLETED {"caught":"TimedOut"}`)
}

// A body that does not fit is rejected with the field, even before the function waits for it. The URL of an earlier
// attempt stays valid, and no record contains a token.
func caseCallbackBadPayload(r *run) {
	r.repeats = true
	r.replyWith("a", func(s start) string {
		publish := `["publish",` + toJSON(s.Arg) + `]`
		return firstRuns(s, 1, `["do",`+publish+`,["error","busy"]]`, publish)
	})
	x := r.start(`["callback_sample",0,["do",["step","echo",` + submit + `],["wait","go",0]]]`)
	url := x.callbackURL("callback")
	x.await(1, "signal go OPEN")
	r.expectPost(url, badSample, http.StatusBadRequest, "*pair*")
	r.expectPost(url, sampleJSON, http.StatusNoContent, "")
	x.replayOnce()
	x.expectResult(`[2026,3,"seven"]`)
	stored := fmt.Sprint(x.read())
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, url := range r.urls {
		if token := url[strings.LastIndex(url, ".")+1:]; strings.Contains(stored, token) {
			r.Errorf("the execution contains the token %s", token)
		}
	}
}

// Each of several concurrent callbacks receives the body that was posted to its own URL.
func caseCallbacksInParallel(r *run) {
	r.publishIn("a")
	x := r.start(`["each",3,0,["callback",0,` + submit + `]]`)
	for _, ref := range []string{"callback__3", "callback", "callback__2"} {
		r.expectPost(x.callbackURL(ref), `{"ref":"`+ref+`"}`, http.StatusNoContent, "")
	}
	x.expectResult(`[{"ref":"callback"},{"ref":"callback__2"},{"ref":"callback__3"}]`)
}
