package transport

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// callbackBody returns the payload of a request to a callback URL, encoded like that of a signal. If the request has
// no body, the payload is its query.
func callbackBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		return nil, bodyError(err)
	}
	field, mustBeJSON := "body", strings.Contains(strings.ToLower(r.Header.Get("Content-Type")), "json")
	switch query := r.URL.Query(); {
	case len(body) > 0:
		if body, err = delivered(r.Header, body); err != nil {
			return nil, err
		}
	case query.Has("json"):
		field, mustBeJSON, body = "json", true, []byte(query.Get("json"))
	default:
		f := form{}
		f.readPairs(r.URL.RawQuery, "text/plain")
		body = f.document()
	}
	if err := expr.Check(body); err != nil && mustBeJSON {
		return nil, badField(field, "must be valid JSON: "+err.Error())
	} else if err != nil {
		body = expr.AppendString(nil, validText(string(body)))
	}
	body = bytes.TrimSpace(body)
	if _, hasResult := expr.Get(body, "result"); expr.KindOf(body) != expr.Map || hasResult && expr.Count(body) == 1 {
		body = fmt.Appendf(nil, `{"result":%s}`, body)
	}
	return body, nil
}

const callbackPage = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>Confirmation</title>
<style>body{font:1.1rem/1.5 system-ui,sans-serif;max-width:36rem;margin:4rem auto;padding:0 1rem}
pre{white-space:pre-wrap;overflow-wrap:anywhere}button{font:inherit;padding:.5rem 1.5rem}</style>
<main>%s</main></html>
`

// writeCallbackResponse writes a page for a browser, and plain text for other senders. The status 200 selects the page
// with the button, and its message is the payload that the button sends.
func writeCallbackResponse(w http.ResponseWriter, r *http.Request, res callbackResponse) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Robots-Tag", "noindex")
	// Some HTTP libraries accept HTML by default, so the request must also be a form.
	fromButton := strings.Contains(r.Header.Get("Accept"), "text/html") && strings.Contains(r.Header.Get("Content-Type"), "form")
	if r.Method == http.MethodPost && !fromButton {
		if res.status == http.StatusNoContent {
			w.WriteHeader(res.status)
		} else {
			http.Error(w, res.message, res.status)
		}
		return
	}
	content := "<p>" + html.EscapeString(res.message) + "</p>"
	switch res.status {
	case http.StatusOK:
		content = "<h1>Send this response?</h1><pre>" + html.EscapeString(res.message) + `</pre><form method="post"><button>Confirm</button></form>`
	case http.StatusNoContent:
		res.status = http.StatusOK
	}
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	w.WriteHeader(res.status)
	_, _ = fmt.Fprintf(w, callbackPage, content) // The client may have disconnected.
}
