package console

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/web"
)

func accessRoutes() []route {
	return []route{
		{path: "sign-in", public: true, get: showSignIn, post: postSignIn},
		{path: "sign-out", public: true, post: signOut},
	}
}

// signInChoices says how a browser can sign in. It is the data of the sign-in page.
type signInChoices struct {
	Error       string   `json:"error,omitempty"`       // of the last attempt
	Methods     []method `json:"methods,omitempty"`     // with credentials
	Link        bool     `json:"link"`                  // a link would work
	Unavailable string   `json:"unavailable,omitempty"` // why neither works
}

// signInView is what the sign-in page needs in addition to the choices.
type signInView struct {
	Forms         []signInForm
	Next          string
	InBroker      bool
	CanPrint      bool
	Printed       bool
	Error, WhyNot string // as sentences
	LinkMinutes   int
}

// A signInForm asks for one kind of credentials.
type signInForm struct {
	Kind, Title, UserLabel, SecretLabel string
	Methods                             []method
	Next                                string
	Tried                               bool // the last attempt used this form
	Method, User                        string
}

// signedIn is the result of a sign-in or sign-out with format=json.
type signedIn struct {
	SignedIn bool   `json:"signedIn"`
	User     string `json:"user,omitempty"`
}

// showSignIn shows the ways to sign in, or starts a session with the token of a link.
func showSignIn(r *request) (*page, error) {
	var err error
	if token := r.param("token"); token != "" && r.http.Method == http.MethodGet { // programs that check links send HEAD
		if err = r.useLink(token); err == nil {
			return r.afterSignIn("")
		}
	}
	if s, _ := r.currentSession(); s != nil && r.mayUse(s.identity) == nil { // the page says why a sign-in is unavailable
		return r.afterSignIn(s.user)
	}
	return r.signInPage(err), nil
}

func (r *request) useLink(token string) error {
	restore, ok := r.console.links.take(token)
	if !ok {
		return errorf(http.StatusUnauthorized, "this link has expired or has already been used")
	}
	who, err := r.console.linkIdentity(web.BrowserOf(r.http))
	if err == nil {
		err = r.startSession(who)
	}
	if err != nil && web.Confidential(r.http) { // otherwise the token may have been read on the network
		restore()
	}
	return err
}

// postSignIn starts a session with credentials, or has a new link printed.
func postSignIn(r *request) (*page, error) {
	forgive, err := r.console.attempts.Begin(r.http)
	if err != nil {
		r.w.Header().Set("Retry-After", web.LimitError{}.RetryAfter())
		return r.signInPage(&statusError{err, http.StatusTooManyRequests}), nil
	}
	if show := r.console.options.PrintLink; show != nil && r.http.PostForm.Has("print") {
		show()
		return r.signInPage(nil), nil
	}
	who, err := r.startPostedSession()
	if admin.Unauthenticated(err) {
		r.console.options.Logger.Info("console sign-in failed: authentication failed", "client", r.http.RemoteAddr) // the name may be a mistyped password
		err = errorf(http.StatusUnauthorized, "the broker rejected these credentials")
	}
	if err != nil {
		return r.signInPage(err), nil
	}
	forgive()
	return r.afterSignIn(who.user)
}

// startPostedSession starts a session with the posted credentials. It ignores the query, because URLs end up in logs. Unless
// the form names a method, it tries each one, because a user need not know for which mechanism a password was set.
func (r *request) startPostedSession() (who identity, err error) {
	form := r.http.PostForm
	kind, name := cmp.Or(form.Get("kind"), byPassword), form.Get("method")
	err = errorf(http.StatusForbidden, "this way to sign in is not available")
	for _, m := range r.signInChoices().Methods {
		if m.Kind != kind || name != "" && m.Name != name {
			continue
		}
		if who, err = m.identity(r.console.options.Node, form.Get("user"), form.Get("password")); err == nil {
			err = r.startSession(who)
		}
		if !admin.Unauthenticated(err) {
			break
		}
	}
	return who, err
}

func (r *request) afterSignIn(user string) (*page, error) {
	if r.format == formatJSON {
		return &page{Data: signedIn{true, user}}, nil
	}
	return nil, redirect(r.next())
}

// next returns the page to show after sign-in. It is built from a route's path, so it cannot lead to another site.
func (r *request) next() string {
	path, rawQuery, _ := strings.Cut(r.param("next"), "?")
	query, err := url.ParseQuery(rawQuery)
	profile, path := cutProfile(path)
	profile, _ = url.PathUnescape(profile)
	if to := r.console.routes()[path]; err == nil && to.get != nil && !to.public {
		return strings.TrimSuffix(profilePath(profile)+to.path+"?"+query.Encode(), "?")
	}
	return "./"
}

func (r *request) signInChoices() (c signInChoices) {
	from := web.BrowserOf(r.http)
	who, err := r.console.linkIdentity(from)
	if err == nil {
		err = r.checkTransport(who)
	}
	c.Link = err == nil
	if node := r.console.options.Node; node != nil {
		var listeners []web.ClientListener
		if listeners, err = node.Listeners(from); err == nil {
			err = r.checkTransport(identity{})
		}
		if err == nil {
			c.Methods, err = methodsOf(listeners), errors.New("this broker accepts only Kerberos, and a browser cannot pass on its ticket")
		}
	}
	if !c.Link && c.Methods == nil {
		c.Unavailable = err.Error()
	}
	return c
}

// signInPage returns the sign-in page, with the error of the last attempt if there is one.
func (r *request) signInPage(err error) *page {
	o, choices, posted := r.console.options, r.signInChoices(), r.http.PostForm
	p := &page{template: "sign-in", Title: "Sign in", status: http.StatusOK}
	if err != nil {
		choices.Error, p.status = err.Error(), statusOf(err)
	}
	view := signInView{
		Next: r.next(), InBroker: o.Node != nil, CanPrint: o.PrintLink != nil, Printed: o.PrintLink != nil && err == nil && posted.Has("print"),
		Error: asSentence(choices.Error), WhyNot: asSentence(choices.Unavailable), LinkMinutes: int(LinkLifetime.Minutes()),
	}
	for _, form := range []signInForm{
		{Kind: byPassword, Title: "a password", UserLabel: "User name", SecretLabel: "Password"},
		{Kind: byDelegationToken, Title: "a delegation token", UserLabel: "Token ID", SecretLabel: "HMAC"},
		{Kind: byBearerToken, Title: "an OAuth token", SecretLabel: "Access token"},
	} {
		form.Methods = slices.DeleteFunc(slices.Clone(choices.Methods), func(m method) bool { return m.Kind != form.Kind })
		if form.Next, form.Tried = view.Next, posted.Get("kind") == form.Kind; form.Tried {
			form.Method, form.User = posted.Get("method"), posted.Get("user")
		}
		if len(form.Methods) > 0 {
			view.Forms = append(view.Forms, form)
		}
	}
	p.Data, p.View = choices, view
	return p
}

// asSentence capitalizes an error message, and adds a period.
func asSentence(message string) string {
	first, size := utf8.DecodeRuneInString(message)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + message[size:] + "."
}

func signOut(r *request) (*page, error) {
	if err := r.forgetCookies(); err != nil {
		return nil, errorf(http.StatusInternalServerError, "cannot sign out: %w", err)
	}
	if s := r.cookieSession(); s != nil {
		s.end(errors.New("signed out"))
	}
	cookie := r.cookie("")
	cookie.MaxAge = -1
	http.SetCookie(r.w, cookie)
	if r.format == formatJSON {
		return &page{Data: signedIn{}}, nil
	}
	return nil, redirect("sign-in")
}
