package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/web"
)

// This file lets one console show several clusters. Only the URL selects the cluster: the pages of a profile are below
// @NAME/, and all links and forms are relative. No cookie or session has a current cluster, so switching in one tab cannot
// redirect the changes of another.

// A Profile is a further cluster that each signed-in browser can open. Its fields replace those of Options.
type Profile struct {
	Name    string
	Brokers admin.Brokers
	Changes bool
	Schemas *decode.Catalog
}

// profileMark starts the path element that names a profile.
const profileMark = "@"

// addProfiles creates a Console for each profile. They share c's sessions and limits.
func (c *Console) addProfiles(o Options) {
	c.profiles = map[string]*Console{}
	if o.Profile != "" {
		c.profiles[o.Profile], c.options.Logger = c, o.Logger.With("profile", o.Profile)
	}
	for _, p := range o.Profiles {
		own := o
		own.Profile, own.Brokers, own.Changes, own.Schemas, own.Logger = p.Name, p.Brokers, p.Changes, p.Schemas, o.Logger.With("profile", p.Name)
		c.profiles[p.Name] = &Console{own, c.shared}
	}
}

// cutProfile splits a path that is relative to the console's prefix. profile is "" for the console's first cluster.
func cutProfile(path string) (profile, rest string) {
	if first, rest, ok := strings.Cut(path, "/"); ok && len(first) > len(profileMark) && strings.HasPrefix(first, profileMark) {
		return first[len(profileMark):], rest
	}
	return "", path
}

// profilePath returns the escaped prefix of a profile's pages.
func profilePath(profile string) string {
	if profile == "" {
		return ""
	}
	return profileMark + url.PathEscape(profile) + "/"
}

// enterProfile replaces the console and the session of an authenticated request with those of the profile that its path
// names. The caller must call release at the end of the request.
func (r *request) enterProfile() (release func(), err error) {
	switch c := r.console.profiles[r.profile]; {
	case r.profile == "" || c == r.console:
		return func() {}, nil
	case c == nil:
		r.session = nil // the navigation would stay below the unknown profile
		return nil, errorf(http.StatusNotFound, "this console has no profile %.100q", r.profile)
	default:
		r.console = c
	}
	s, err := stateOf[profileSessions](r.session).of(r.ctx, r.session, r.console)
	if err != nil {
		return nil, fmt.Errorf("profile %s: %w", r.profile, err)
	}
	r.session, r.client, r.brokers = s, s.client, s.brokers
	return s.use(web.BrowserOf(r.http)), nil
}

// profileSessions holds the further sessions of a signed-in browser. Each has its own connections, caches and previews.
type profileSessions struct {
	mu struct {
		sync.Mutex                       // taken before the lock of a session; not held while connecting
		open       map[*Console]*session // a session that has ended stays until it is replaced
	}
}

// of returns the session for a profile, and connects if there is none. The session ends with its parent at the latest.
func (all *profileSessions) of(ctx context.Context, parent *session, c *Console) (*session, error) {
	usable := func() *session {
		if s := all.mu.open[c]; s != nil && s.ctx.Err() == nil {
			return s
		}
		return nil
	}
	all.mu.Lock()
	s := usable()
	all.mu.Unlock()
	if s != nil {
		return s, nil
	}
	client, err := admin.Connect(ctx, c.options.Brokers)
	if err != nil {
		return nil, err
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if s := usable(); s != nil { // a concurrent request was faster
		client.Close()
		return s, nil
	}
	s = newSession(identity{brokers: c.options.Brokers}, client)
	started := parent.background(func(ctx context.Context) {
		defer context.AfterFunc(ctx, func() { s.end(context.Cause(ctx)) })()
		c.sessions.watch(s, func(web.Browser) error { return nil }) // the parent checks the browsers
		s.running.Wait()
		client.Close()
	})
	if !started {
		client.Close()
		return nil, errorf(http.StatusUnauthorized, "your session has ended")
	}
	if all.mu.open == nil {
		all.mu.open = map[*Console]*session{}
	}
	all.mu.open[c] = s
	return s, nil
}

// clusterLinks returns a link to the request's section for each cluster, or nil if the console has only one.
func (r *request) clusterLinks() (links []link) {
	first := r.console.first
	if len(first.options.Profiles) == 0 {
		return nil
	}
	add := func(c *Console) {
		links = append(links, link{Label: c.clusterName(), URL: r.root() + profilePath(c.options.Profile) + r.route.section, Current: c == r.console})
	}
	add(first)
	for _, p := range first.options.Profiles {
		add(first.profiles[p.Name])
	}
	return links
}

// clusterName returns the name of the profile, or else the bootstrap servers.
func (c *Console) clusterName() string {
	if c.options.Profile != "" {
		return c.options.Profile
	}
	return strings.Join(c.options.Brokers.Addresses, ",")
}
