package console

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/web"
)

// cookie returns the session cookie with a value. Its name has the port, because browsers share cookies among the ports
// of a host. It has no Path, so the browser limits it to the directory of the sign-in page, including a proxy's prefix.
func (r *request) cookie(value string) *http.Cookie {
	name := strings.TrimSuffix("gregor-console-"+(&url.URL{Host: r.http.Host}).Port(), "-")
	return &http.Cookie{Name: name, Value: value, HttpOnly: true, Secure: web.OverTLS(r.http), SameSite: http.SameSiteLaxMode}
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
	s, err := r.currentSession()
	switch {
	case err != nil:
		return nil, err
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
	return s.use(web.BrowserOf(r.http)), nil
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
	previous := r.cookieSession()
	cookie, err := r.addSession(who, "")
	if err != nil {
		return err
	}
	if previous != nil {
		previous.end(errors.New("signed in again"))
	}
	c := r.console
	err = r.forgetCookies()
	if c.remembers(who) {
		err = errors.Join(err, c.remembered.add(cookie))
	}
	if err != nil {
		c.options.Logger.Warn("cannot store a sign-in to the console, so a restart may end it", "err", err)
	}
	http.SetCookie(r.w, r.cookie(cookie))
	return nil
}

// addSession connects to the cluster, and returns the cookie of the new session. resumed is a remembered cookie, or "".
func (r *request) addSession(who identity, resumed string) (cookie string, _ error) {
	c := r.console
	client, err := admin.Connect(r.ctx, who.brokers)
	if err != nil {
		return "", err
	}
	if err = r.mayUse(who); err == nil { // after authentication, because the error says something about the user's ACLs
		cookie, err = c.sessions.add(newSession(who, client), resumed, func(from web.Browser) error { return c.admit(who, from) })
	}
	if err != nil {
		client.Close()
		return "", err
	}
	c.options.Logger.Info("console session started", "user", who.user, "client", r.http.RemoteAddr)
	return cookie, nil
}

// remembers reports whether the sessions of an identity outlast the process. Credentials are never stored.
func (c *Console) remembers(who identity) bool {
	return c.remembered != nil && who.brokers.Credentials == nil
}

// currentSession returns the session of the request's cookie, or nil. For a remembered cookie without a session, it starts one
// under the rules that now apply to a link.
func (r *request) currentSession() (*session, error) {
	c := r.console
	if s := r.cookieSession(); s != nil || c.remembered == nil {
		return s, nil
	}
	cookies := r.http.CookiesNamed(r.cookie("").Name)
	i := slices.IndexFunc(cookies, func(cookie *http.Cookie) bool { return c.remembered.has(cookie.Value) })
	if i < 0 {
		return nil, nil
	}
	who, err := c.linkIdentity(web.BrowserOf(r.http))
	if err == nil {
		_, err = r.addSession(who, cookies[i].Value)
	}
	switch {
	case err != nil && statusOf(err) == http.StatusForbidden: // the user may still have credentials to sign in with
		return nil, nil
	case err != nil && !errors.Is(err, errResumed):
		return nil, err
	}
	s := r.cookieSession()
	if signedOut := !c.remembered.has(cookies[i].Value); signedOut && s != nil { // while this request was connecting
		s.end(errors.New("signed out"))
		return nil, nil
	}
	return s, nil
}

// forgetCookies keeps the request's cookies from starting another session.
func (r *request) forgetCookies() (err error) {
	for _, cookie := range r.http.CookiesNamed(r.cookie("").Name) {
		err = errors.Join(err, r.console.remembered.remove(cookie.Value))
	}
	return err
}
