package oidc

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
)

// MaxRequestBytes limits the body of a login route. The largest body contains a provider's authorization code.
const MaxRequestBytes = 32 << 10

// Error is the JSON response of a login route that has failed. Any other error has the status 401.
type Error struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

func forbidden(format string, args ...any) *Error {
	return &Error{http.StatusForbidden, "permission_denied", fmt.Sprintf(format, args...)}
}

// readJSON decodes the body of a request. A page of another site cannot send the required media type
// without a CORS preflight, which the server never approves.
func readJSON(r *http.Request, request any) error {
	if mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); mediaType != "application/json" {
		return &Error{http.StatusBadRequest, "malformed", "Content-Type: must be application/json"}
	}
	if json.NewDecoder(io.LimitReader(r.Body, MaxRequestBytes)).Decode(request) != nil {
		return &Error{http.StatusBadRequest, "malformed", fmt.Sprintf("the body must be a JSON object of strings, with at most %d bytes", MaxRequestBytes)}
	}
	return nil
}

func writeError(w http.ResponseWriter, err error) {
	e := &Error{http.StatusUnauthorized, "unauthenticated", err.Error()}
	if !errors.As(err, &e) && errors.Is(err, ErrUnavailable) {
		e.Status, e.Code = http.StatusServiceUnavailable, "busy"
	}
	writeJSON(w, e.Status, e)
}

func writeJSON(w http.ResponseWriter, status int, response any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(response) // an error means that the client has disconnected
}

// redirect keeps the URLs of a login, which contain codes, out of caches and Referer headers.
func redirect(w http.ResponseWriter, r *http.Request, location string) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer")
	http.Redirect(w, r, location, http.StatusSeeOther)
}
