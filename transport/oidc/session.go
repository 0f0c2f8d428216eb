package oidc

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
)

// SessionCookie is the name of the cookie that holds the console's token.
const SessionCookie = "__Host-pawl"

// Session serves POST /auth/session. It takes {"token"}, and stores a valid token in the session cookie.
func (l *Logins) Session(w http.ResponseWriter, r *http.Request) {
	if err := l.session(w, r); err != nil {
		writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (l *Logins) session(w http.ResponseWriter, r *http.Request) error {
	var request struct{ Token string }
	if err := readJSON(r, &request); err != nil {
		return err
	}
	token := strings.TrimSpace(request.Token)
	if _, ok := access.ParseToken(token); !ok {
		return errors.New(`the token is malformed; a token has the form pawl_ID_SECRET, and "pawl token create" prints one`)
	}
	if err := l.Authenticate(r.Context(), token); err != nil {
		return err
	}
	setCookie(w, SessionCookie, token, LoginLifetime)
	return nil
}

// setCookie sets a cookie that scripts and other hosts cannot read. A lifetime of 0 deletes the cookie.
func setCookie(w http.ResponseWriter, name, value string, lifetime time.Duration) {
	cookie := &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: int(lifetime.Seconds()), Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode}
	if lifetime == 0 {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}
