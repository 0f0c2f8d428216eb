package transport

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// callbackBody returns the payload of a request to a callback URL, encoded like that of a signal. If the request has
// no body, the payload is its query. Otherwise the query is ignored, unless withQuery is set.
func callbackBody(r *http.Request, withQuery bool) ([]byte, error) {
	body, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		return nil, bodyError(err)
	}
	if len(body) == 0 {
		body, err = queryValue(r.URL)
	} else if body, err = bodyValue(r.Header, body); err == nil && withQuery {
		body, err = addQuery(body, r.URL)
	}
	if err != nil {
		return nil, err
	}
	if _, hasResult := expr.Get(body, "result"); expr.KindOf(body) != expr.Map || hasResult && expr.Count(body) == 1 {
		body = fmt.Appendf(nil, `{"result":%s}`, body)
	}
	return body, nil
}

func bodyValue(h http.Header, body []byte) ([]byte, error) {
	body, err := delivered(h, body)
	if err != nil {
		return nil, err
	}
	return jsonOrText("body", body, strings.Contains(strings.ToLower(h.Get("Content-Type")), "json"))
}

func queryValue(u *url.URL) ([]byte, error) {
	if query := u.Query(); query.Has("json") {
		return jsonOrText("json", []byte(query.Get("json")), true)
	}
	f := form{}
	f.readPairs(u.RawQuery, "text/plain")
	return jsonOrText("query", f.document(), false)
}

func jsonOrText(field string, text []byte, mustBeJSON bool) ([]byte, error) {
	if err := expr.Check(text); err != nil && mustBeJSON {
		return nil, badField(field, "must be valid JSON: "+err.Error())
	} else if err != nil {
		return expr.AppendString(nil, validText(string(text))), nil
	}
	return bytes.TrimSpace(text), nil
}

// addQuery adds the query parameters to a body. A body that is not an object becomes the member "result".
func addQuery(body []byte, u *url.URL) ([]byte, error) {
	query, err := queryValue(u)
	if err != nil {
		return nil, err
	}
	if expr.KindOf(query) != expr.Map {
		return nil, badField("query", "must describe a JSON object if the request has a body")
	}
	if expr.KindOf(body) != expr.Map {
		body = fmt.Appendf(nil, `{"result":%s}`, body)
	}
	parameters := maps.Collect(expr.Members(expr.AppendAlike(nil, query)))
	for name, value := range expr.Members(body) {
		if other, ok := parameters[name]; ok && !bytes.Equal(other, expr.AppendAlike(nil, value)) {
			return nil, badField("query", fmt.Sprintf("the parameter %.64q has another value in the body; rename the parameter", name))
		}
	}
	return expr.Merge(body, query), nil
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
