package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	// maxStreams limits the event streams of all users, because each holds one of the HTTP server's connections.
	maxStreams = 16

	writeTimeout = 30 * time.Second // for each write to a browser
)

// An eventStream is a response of server-sent events. It is not safe for concurrent use.
type eventStream struct{ r *request }

// A patch is the data of an event that changes a page. console.js applies it.
type patch struct {
	Target string `json:"target"`         // the ID of an element
	Mode   string `json:"mode,omitempty"` // "prepend" or "append"; by default, HTML replaces the element's content
	Keep   int    `json:"keep,omitempty"` // the largest number of children that the element keeps; 0 for all
	HTML   string `json:"html"`

	Freshness *freshness `json:"freshness,omitempty"` // of the whole page, once the patch is applied
}

// stream turns the response into an event stream, and runs f. If f returns nil, the browser is told not to reconnect.
func (r *request) stream(f func(*eventStream) error) error {
	select {
	case r.console.streams <- struct{}{}:
		defer func() { <-r.console.streams }()
	default:
		return errorf(http.StatusTooManyRequests, "%d live views are already open: close one, or try again later", maxStreams)
	}
	r.w.Header().Set("Content-Type", "text/event-stream")
	r.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	r.streaming = &eventStream{r}
	if err := r.streaming.keepAlive(); err != nil || r.http.Method == http.MethodHead {
		return err
	}
	if err := f(r.streaming); err != nil {
		return err
	}
	return r.streaming.event("done", "", nil)
}

// patch renders the template with a name from a page's file, and sends it to the element that p names.
func (s *eventStream) patch(p patch, file, name string, data any) error {
	html, err := s.r.console.renderer.render(file, name, data)
	if err != nil {
		return err
	}
	p.HTML = string(html)
	return s.event("patch", "", p)
}

// A pendingPatch is a patch, together with the template and the data of its HTML.
type pendingPatch struct {
	patch
	name string
	data any
}

// advance sends patches as one event, so that the browser applies all of them or none. After a pause or a lost
// connection, resumePoint returns the point of the last event that the browser has applied. A point has no line breaks.
func (s *eventStream) advance(point, file string, pending ...pendingPatch) error {
	patches := []patch{}
	for _, p := range pending {
		html, err := s.r.console.renderer.render(file, p.name, p.data)
		if err != nil {
			return err
		}
		p.HTML = string(html)
		patches = append(patches, p.patch)
	}
	return s.event("patch", point, patches)
}

// resumePoint returns the point after which a stream continues, or "" for a new stream. The browser sends the header
// when it reconnects, and console.js adds the parameter after a pause.
func (r *request) resumePoint() string {
	return cmp.Or(r.http.Header.Get("Last-Event-ID"), r.param("resume"))
}

// keepAlive sends a comment, so that proxies keep an idle stream open.
func (s *eventStream) keepAlive() error { return s.r.send([]byte(":\n\n")) }

// fail ends the stream with a message for the user. It tells the browser to try again if the cluster is at fault,
// or if the session can be resumed after a restart.
func (s *eventStream) fail(err error) {
	session := s.r.session
	resumable := s.r.console.remembers(session.identity) && errors.Is(context.Cause(session.ctx), errShutdown)
	retry := resumable || session.ctx.Err() == nil && statusOf(err) >= http.StatusInternalServerError
	_ = s.event("failure", "", struct { // the browser may be gone
		failure
		Retry bool `json:"retry,omitempty"`
	}{failure{Error: s.r.interruption(err).Error()}, retry})
}

// interruption returns why a long response has stopped: the end of the session, or else err.
func (r *request) interruption(err error) error {
	if r.session != nil && r.session.ctx.Err() != nil {
		return fmt.Errorf("the session has ended: %w", context.Cause(r.session.ctx))
	}
	return err
}

func (s *eventStream) event(name, id string, data any) error {
	var b bytes.Buffer
	if id != "" {
		fmt.Fprintf(&b, "id: %s\n", id)
	}
	fmt.Fprintf(&b, "event: %s\ndata: ", name)
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(data); err != nil {
		return err
	}
	return s.r.send(append(b.Bytes(), '\n'))
}

// send writes a part of the response at once. A client that stops reading loses its connection.
func (r *request) send(data []byte) error {
	c := http.NewResponseController(r.w)
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout)) // not all writers have deadlines
	defer c.SetWriteDeadline(time.Time{})
	if _, err := r.w.Write(data); err != nil {
		return err
	}
	return c.Flush()
}
