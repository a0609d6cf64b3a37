package web

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// This file is the interface between a broker and the web console. The broker does not import the console, so that
// programs that embed a broker do not link it.

// ConsolePath is the prefix of the console's pages.
const ConsolePath = "/console/"

// consoleLinkPath returns a new link. It takes a POST, so only the Unix socket serves it.
const consoleLinkPath = "/console-link"

// A Console serves the paths below ConsolePath, without that prefix. It authenticates its users itself.
type Console interface {
	http.Handler
	// NewLink returns a link that starts one session without a password. base is the scheme and host of the server.
	NewLink(base string) ConsoleLink
	// Close ends all sessions.
	Close()
}

// A ConsoleLink opens the console.
type ConsoleLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires,omitzero"` // zero if the link has no token
}

// ErrNotServing is returned by a ConsoleNode that does not serve clients yet, or no longer.
var ErrNotServing = errors.New("the broker is starting or shutting down")

// A ConsoleNode is the broker that a console runs in. It provides no credentials. Its errors are for the browser's user.
type ConsoleNode interface {
	// Config returns the configuration at startup.
	Config() *config.Broker
	Logger() *slog.Logger
	// Addr returns the host:port that the HTTP listener is bound to.
	Addr() string
	// URL returns the scheme and host at which a browser on the broker's machine finds the HTTP listener.
	URL() string
	// Hosts returns the host names of the broker's listeners.
	Hosts() []string
	// Anonymous reports whether some client listeners accept clients without authentication, and whether all do.
	Anonymous() (some, all bool)

	// Listeners returns the listeners that a browser's user could also reach with a Kafka client. It returns an error
	// instead of an empty list.
	Listeners(Browser) ([]ClientListener, error)
	// CheckAddress returns an error if connecting from the broker's address could give a principal a permission that it
	// lacks at the browser's address. An empty principal stands for any.
	CheckAddress(Browser, security.Principal) error
	// TokenOwner returns the owner of a delegation token, or "".
	TokenOwner(id string) security.Principal
}

// A ClientListener is a listener that the console can connect to for a user.
type ClientListener struct {
	Name             string
	Protocol         security.Protocol
	Mechanisms       []string // of SASL
	DelegationTokens bool
	SubjectClaim     string // names the user in an OAUTHBEARER token

	// GroupOf is sasl.Server.GroupOf. It is nil without SASL.
	GroupOf func(mechanism, user string, byToken bool) *sessions.Group

	Address string                                                               // the bootstrap server
	Dial    func(ctx context.Context, network, address string) (net.Conn, error) // includes TLS, without a client certificate
}

// MountConsole makes ServeTCP, which must be called later, serve a console. The bearer token does not apply to it.
func (s *Server) MountConsole(c Console, node ConsoleNode) {
	s.console = c
	s.Handle("POST "+consoleLinkPath, JSON(func(*http.Request) (any, error) {
		if some, _ := node.Anonymous(); !some {
			return ConsoleLink{URL: node.URL() + ConsolePath}, nil
		}
		return c.NewLink(node.URL()), nil
	}))
}

// ConsoleLink returns a new link to the broker's console. It works only on the Unix socket.
func (c *Client) ConsoleLink(ctx context.Context) (link ConsoleLink, err error) {
	err = c.Post(ctx, consoleLinkPath, nil, &link)
	return link, err
}

// WithConsole returns a handler that passes the paths below ConsolePath to console, and all others to rest.
func WithConsole(console, rest http.Handler) http.Handler {
	console = http.StripPrefix(strings.TrimSuffix(ConsolePath, "/"), console)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, ConsolePath):
			if r.ContentLength != 0 { // net/http clears the deadline at the end of the body
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(consoleBodyTimeout)) // not all writers have deadlines
			}
			console.ServeHTTP(w, r)
		case r.URL.Path+"/" == ConsolePath:
			RedirectToConsole(w, r)
		default:
			rest.ServeHTTP(w, r)
		}
	})
}

// consoleBodyTimeout limits the time in which a browser must send a form.
const consoleBodyTimeout = 30 * time.Second

// RedirectToConsole redirects from / or /console. The location is relative, so that it keeps a proxy's path prefix.
func RedirectToConsole(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Location", strings.TrimPrefix(ConsolePath, "/"))
	w.Header().Set("Connection", "close")
	w.WriteHeader(http.StatusFound)
}

// LocalURL returns the URL at which a browser on this machine reaches a listener.
func LocalURL(scheme, address string) string {
	if host, port, _ := net.SplitHostPort(address); host == "" || net.ParseIP(host).IsUnspecified() {
		address = net.JoinHostPort("localhost", port)
	}
	return (&url.URL{Scheme: scheme, Host: address}).String() // escapes an IPv6 zone
}
