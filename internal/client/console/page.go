package console

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// A page is the result of a handler, and the argument of its templates.
type page struct {
	template string // the name of a file in templates, which defines "content" and may define "actions" and "live"
	status   int    // 0 for 200

	Title   string
	Parents []link
	Tabs    []link
	Notes   []string // say what the page lacks, and why

	Data any // what format=json returns
	View any // what only the template needs

	loaded time.Time // see loadedAt
	stale  error

	// The rest is set by complete.
	Changes    bool // the console lets users change the cluster
	SignedIn   bool
	User       string // "" for a session that a link has started
	Theme      string
	Navigation [][]link
	Cluster    string // the name of the page's cluster; "" if the console has only one, and that has no profile
	Profile    string // of that cluster, or ""
	Clusters   []link
	Root       string // leads from the request's path back to the console's prefix
	JSON       string // the URL of the page's data
	Events     string // the URL of the page's updates
	Freshness  *freshness
}

// note adds an error that made the page incomplete. It does nothing if err is nil.
func (p *page) note(what string, err error) {
	if err != nil {
		p.Notes = append(p.Notes, what+": "+admin.ErrorText(err))
	}
}

// complete fills in what the layout needs.
func (r *request) complete(p *page) *page {
	p.Changes, p.Navigation = r.console.options.Changes, navigation(r.route.section)
	p.Root = r.root()
	if r.session != nil {
		p.SignedIn, p.User, p.Clusters = true, r.session.user, r.clusterLinks()
		p.Profile = r.console.options.Profile
		if p.Clusters != nil || p.Profile != "" {
			p.Cluster = r.console.clusterName()
		}
	}
	if cookie, err := r.http.Cookie("gregor-theme"); err == nil && (cookie.Value == "light" || cookie.Value == "dark") {
		p.Theme = cookie.Value
	}
	if p.status == 0 && p.Data != nil && r.http.Method != http.MethodPost {
		p.JSON = r.urlWith("format", formatJSON)
		if r.route.live {
			p.Events, p.Freshness = r.urlWith("format", formatEvents), p.freshness()
		}
	}
	return p
}

// respond sends a page as HTML or JSON.
func (r *request) respond(p *page) {
	var body []byte
	var err error
	contentType := "text/html; charset=utf-8"
	if r.format == formatJSON {
		var b bytes.Buffer
		err = render.WriteJSON(&b, p.Data)
		body, contentType = b.Bytes(), "application/json"
		for _, note := range p.Notes {
			r.w.Header().Add("Gregor-Warning", strconv.QuoteToASCII(note[:min(len(note), 1000)]))
		}
	} else {
		body, err = r.console.renderer.render(p.template, "layout", r.complete(p))
	}
	if err != nil {
		r.console.options.Logger.Error("cannot render a page of the console", "page", r.route.path, "err", err)
		http.Error(r.w, "cannot render the page; the console's log has the reason", http.StatusInternalServerError)
		return
	}
	r.write(cmp.Or(p.status, http.StatusOK), contentType, body)
}

// write sends a response, compressed if possible. A request from another site gets an uncompressed response, because
// the compressed size would tell that site how much of its query occurs in the page.
func (r *request) write(status int, contentType string, body []byte) {
	header := r.w.Header()
	header.Set("Content-Type", contentType)
	header.Set("Vary", "Accept-Encoding")
	site := r.http.Header.Get("Sec-Fetch-Site")
	if len(body) > 1024 && strings.Contains(r.http.Header.Get("Accept-Encoding"), "gzip") && site != "cross-site" && site != "same-site" {
		var b bytes.Buffer
		z, _ := gzip.NewWriterLevel(&b, gzip.StatelessCompression) // the level is valid, and a buffer does not fail
		z.Write(body)
		z.Close()
		body = b.Bytes()
		header.Set("Content-Encoding", "gzip")
	}
	header.Set("Content-Length", strconv.Itoa(len(body)))
	r.w.WriteHeader(status)
	r.send(body) // fails only if the client has disconnected or stopped reading
}
