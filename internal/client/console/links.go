package console

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	// LinkLifetime is short, because links are printed to terminals and container logs, which others may read later.
	LinkLifetime = 15 * time.Minute
	maxLinks     = 1024
)

// links holds the tokens of the links that have not been used. The zero value is ready for use.
type links struct {
	mu struct {
		sync.Mutex
		unused []unusedLink // oldest first
	}
}

type unusedLink struct {
	token   digest
	expires time.Time
}

// NewLink implements web.Console.
func (c *Console) NewLink(base string) web.ConsoleLink {
	token, expires := rand.Text(), time.Now().Add(LinkLifetime)
	l := &c.links
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.unused = append(l.mu.unused[max(len(l.mu.unused)+1-maxLinks, 0):], unusedLink{digestOf(token), expires})
	return web.ConsoleLink{URL: base + web.ConsolePath + urlOf("sign-in", "token", token), Expires: expires}
}

// take invalidates a token. If the token was valid, it returns a function that makes it valid again.
func (l *links) take(token string) (restore func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	want := digestOf(token)
	i := slices.IndexFunc(l.mu.unused, func(u unusedLink) bool { return u.token == want && time.Now().Before(u.expires) })
	if i < 0 {
		return nil, false
	}
	taken := l.mu.unused[i]
	l.mu.unused = slices.Delete(l.mu.unused, i, i+1)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.unused = append(l.mu.unused, taken)
	}, true
}
