package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/web"
)

// cookie returns the session cookie with a value. Its name has the port, because browsers share cookies among the ports
// of a host. It has no Path, so the browser limits it to the directory of the sign-in page, including a proxy's prefix.
func (r *request) cookie(value string) *http.Cookie {
	name := strings.TrimSuffix("gregor-console-"+(&url.URL{Host: r.http.Host}).Port(), "-")
	return &http.Cookie{Name: name, Value: value, HttpOnly: true, Secure: r.overTLS(), SameSite: http.SameSiteLaxMode}
}

// cookieSession returns the session that the request's cookie names, or nil.
func (r *request) cookieSession() *session {
	for _, cookie := range r.http.CookiesNamed(r.cookie("").Name) {
		if s := r.console.sessions.find(cookie.Value); s != nil {
			return s
		}
	}
	return nil
}

// authenticate sets the session of a request. The caller must call release at the end of the request.
func (c *Console) authenticate(r *request) (release func(), err error) {
	s, from := r.cookieSession(), web.BrowserOf(r.http)
	switch {
	case s != nil:
	case r.http.Method == http.MethodPost || r.format == formatJSON || r.format == formatEvents:
		return nil, errorf(http.StatusUnauthorized, "you are not signed in, or your session has ended")
	case r.profile == "" && r.path == "./" && len(r.query) == 0:
		return nil, redirect("sign-in")
	default:
		return nil, redirect(r.root() + urlOf("sign-in", "next", strings.TrimSuffix(profilePath(r.profile)+r.path+"?"+r.query.Encode(), "?")))
	}
	if err := r.mayUse(s.identity); err != nil {
		return nil, err
	}
	r.session, r.client, r.brokers = s, s.client, s.brokers
	return s.use(from), nil
}

// mayUse returns an error unless the sender of a request may act with an identity, given its address and its transport.
func (r *request) mayUse(who identity) error {
	if err := r.console.admit(who, web.BrowserOf(r.http)); err != nil {
		return err
	}
	return r.checkTransport(who)
}

// startSession connects to the cluster and sets the cookie. It ends the browser's previous session.
func (r *request) startSession(who identity) error {
	c := r.console
	client, err := admin.Connect(r.ctx, who.brokers)
	if err != nil {
		return err
	}
	var cookie string
	previous := r.cookieSession()
	if err = r.mayUse(who); err == nil { // after authentication, because the error says something about the user's ACLs
		cookie, err = c.sessions.add(newSession(who, client), func(from web.Browser) error { return c.admit(who, from) })
	}
	if err != nil {
		client.Close()
		return err
	}
	if previous != nil {
		previous.end(errors.New("signed in again"))
	}
	http.SetCookie(r.w, r.cookie(cookie))
	c.options.Logger.Info("console session started", "user", who.user, "client", r.http.RemoteAddr)
	return nil
}
