package console

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/web"
)

// pageTimeout limits the time that a page waits for the cluster.
const pageTimeout = 30 * time.Second

// Options configure a Console.
type Options struct {
	// Brokers is the cluster, with the credentials that each holder of a link gets. It is not used if Node is set.
	Brokers admin.Brokers
	// Profile is the name of the profile that Brokers comes from, or "".
	Profile string
	// Profiles are further clusters, whose credentials each holder of a link gets too. Their names differ from Profile.
	Profiles []Profile
	// PrintLink, if set, shows a new link to the person who has started the console. Any visitor can request that.
	PrintLink func()

	// Node, if set, is the broker that the console runs in. Users sign in to one of its listeners.
	Node web.ConsoleNode

	// SignInFile, if set, lets the sessions of links outlast the console. It is the path of the file that remembers them.
	SignInFile string

	AllowedHosts []string // host names that browsers may use, in addition to localhost and IP addresses

	Changes bool            // lets users change the cluster
	Logger  *slog.Logger    // receives the audit lines
	Schemas *decode.Catalog // nil for none; without a registry in it, the console uses the cluster's built-in one
}

// A Console is an http.Handler for the paths below the console's prefix, which the caller removes.
type Console struct {
	options Options
	*shared
}

// shared is the state that the Consoles of all profiles have in common.
type shared struct {
	first       *Console            // the one that New has returned
	profiles    map[string]*Console // by name; set by New
	routes      func() map[string]route
	renderer    renderer
	sessions    *sessions
	remembered  *rememberedSignIns // nil without Options.SignInFile
	links       links
	attempts    web.Attempts
	reads       readLimiter   // the searches, downloads and tails of all sessions
	readQuota   readQuota     // for reads
	resultBytes int           // see search.Query
	streams     chan struct{} // one element for each open event stream
}

// New returns a Console. It contacts no broker. The caller must close it.
func New(o Options) *Console {
	c := &Console{o, &shared{routes: sync.OnceValue(routeTable), sessions: newSessions(o.Logger), streams: make(chan struct{}, maxStreams)}}
	c.first = c
	c.readQuota, c.resultBytes = readLimitsFor(memlimit.Heap())
	if o.SignInFile != "" {
		c.remembered = &rememberedSignIns{path: o.SignInFile}
	}
	c.addProfiles(o)
	return c
}

// Close ends all sessions, and waits for their goroutines.
func (c *Console) Close() { c.sessions.close() }

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, h *http.Request) {
	r := newRequest(c, w, h)
	setSecurityHeaders(w.Header())
	if err := c.checkHost(h.Host); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden) // a page could not load its style sheet
		return
	}
	p, err := c.serve(r)
	switch {
	case err != nil:
		r.fail(err)
	case p != nil:
		r.respond(p)
	}
}

// serve applies the rules that hold for all routes, and then calls the route's handler.
func (c *Console) serve(r *request) (*page, error) {
	if err := c.checkSender(r); err != nil {
		return nil, err
	}
	handler, err := c.handlerOf(r)
	if err != nil {
		return nil, err
	}
	if !r.route.public {
		release, err := c.authenticate(r)
		if err != nil {
			return nil, err
		}
		defer release()
		leave, err := r.enterProfile()
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	if r.route.changes && !r.console.options.Changes {
		flags := "--allow-changes"
		if r.console != c {
			flags += " --profiles " + r.profile
		}
		return nil, errorf(http.StatusForbidden, "this console is read-only: %s", c.setting("start it with "+flags, "set gregor.console.changes.enable=true"))
	}
	if err := r.parse(); err != nil {
		return nil, err
	}
	if r.session != nil {
		defer r.endWith(r.session.ctx)()
	}
	if r.format == formatEvents && r.route.live {
		return nil, r.streamPage(handler)
	}
	return r.call(handler)
}

// setting returns the advice that applies to this console: the one about a flag of gregor console, or the one about a
// key of the broker.
func (c *Console) setting(flag, key string) string {
	if c.options.Node != nil {
		return key
	}
	return flag
}

// handlerOf sets r.route, and returns its handler for the request's method.
func (c *Console) handlerOf(r *request) (handler, error) {
	var ok bool
	if r.route, ok = c.routes()[r.path]; !ok || r.route.public && r.profile != "" {
		return nil, errorf(http.StatusNotFound, "the console has no page %q", r.path)
	}
	switch method := r.http.Method; {
	case (method == http.MethodGet || method == http.MethodHead) && r.route.get != nil:
		return r.route.get, nil
	case method == http.MethodPost && r.route.post != nil:
		return r.route.post, nil
	}
	r.w.Header().Set("Allow", r.route.methods())
	return nil, errorf(http.StatusMethodNotAllowed, "this page accepts only %s", r.route.methods())
}

// call runs a handler within pageTimeout, unless its route limits its own time.
func (r *request) call(h handler) (*page, error) {
	if r.route.long {
		return h(r)
	}
	outer := r.ctx
	ctx, cancel := context.WithTimeout(outer, pageTimeout)
	defer func() { cancel(); r.ctx = outer }()
	r.ctx = ctx
	return h(r)
}
