package audit

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Author is the client that has made a change.
type Author struct {
	Principal security.Principal `json:"by"`
	Address   netip.Addr         `json:"address,omitzero"`
	ClientID  string             `json:"clientId,omitempty"`
}

// AuthorOf returns the author for a request that has no client ID.
func AuthorOf(c security.Caller) Author { return Author{Principal: c.Principal, Address: c.Addr} }

// A Change is one thing that a request has done. It never holds a secret, or the key or value of a record.
type Change struct {
	Action string `json:"action"` // in the past tense, such as "topic created"

	// What it concerns. For an ACL, Topic and Group end with "*" if they stand for all names with that prefix.
	Topic  string             `json:"topic,omitempty"`
	Group  string             `json:"group,omitempty"`
	User   security.Principal `json:"user,omitempty"`
	Schema string             `json:"schema,omitempty"` // a subject of the schema registry
	Item   string             `json:"item,omitempty"`   // anything else, or a part of the above, such as a config's key

	// Old and New are empty if there was or is no value, and Unknown if it was not looked up.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`

	// Unconfirmed means that the request was interrupted, and may or may not have taken effect.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// The actions that decide how a change is treated.
const (
	ConfigChanged  = "config changed"
	QuotaChanged   = "quota changed"
	RecordsDeleted = "records deleted"
)

// Values that stand for another.
const (
	Hidden  = "[hidden]"
	Unknown = "[unknown]"
)

// An Entry has the changes of one request.
type Entry struct {
	Time time.Time `json:"time"`
	Author
	Changes []Change `json:"changes"`
	Omitted int      `json:"omitted,omitempty"` // further changes, which only the node's log has
}

// A Recorder logs changes that were made outside the metadata, and adds them to the history.
type Recorder func(ctx context.Context, by Author, changes ...Change)

// Log writes a line for each change.
func (e *Entry) Log(logger *slog.Logger) {
	for _, c := range e.Changes {
		attrs := slices.DeleteFunc([]slog.Attr{
			slog.String("topic", c.Topic),
			slog.String("group", c.Group),
			slog.String("user", string(c.User)),
			slog.String("subject", c.Schema),
			slog.String("item", c.Item),
			slog.String("old", c.Old),
			slog.String("new", c.New),
			slog.String("by", string(e.Principal)),
			slog.String("host", e.Host()),
			slog.String("client", clip(e.ClientID)),
		}, func(a slog.Attr) bool { return a.Value.String() == "" })
		if c.Unconfirmed {
			attrs = append(attrs, slog.Bool("unconfirmed", true))
		}
		logger.LogAttrs(context.Background(), slog.LevelInfo, c.Action, append(attrs, slog.Bool("audit", true))...)
	}
}

// These limits keep one request from displacing the whole history.
const (
	textMax       = 1000
	entryBytesMax = 256 << 10
)

// ForHistory returns the part of the entry that the history keeps, which shares no memory with a request. ok is false
// if there is none.
func (e *Entry) ForHistory() (kept Entry, ok bool) {
	kept = Entry{Time: e.Time.UTC().Truncate(time.Millisecond), Author: e.Author}
	kept.Principal = clip(e.Principal)
	kept.ClientID = clip(e.ClientID)
	size := 0
	for _, c := range e.Changes {
		if c.isRoutine() {
			continue
		}
		c = c.clipped()
		encoded, _ := json.Marshal(c) // its types cannot fail
		size += len(encoded)
		if size > entryBytesMax {
			kept.Omitted++
		} else {
			kept.Changes = append(kept.Changes, c)
		}
	}
	return kept, len(kept.Changes) > 0
}

// isRoutine reports whether a program makes such a change every minute, so that it would displace all others.
func (c *Change) isRoutine() bool {
	byStreams := c.Action == RecordsDeleted && topic.OfStreams(c.Topic)
	byProbe := probetopic.Named(c.Topic) || strings.HasPrefix(c.Group, probetopic.Prefix)
	return byStreams || byProbe
}

func (c Change) clipped() Change {
	c.Topic = clip(c.Topic)
	c.Group = clip(c.Group)
	c.User = clip(c.User)
	c.Schema = clip(c.Schema)
	c.Item = clip(c.Item)
	c.Old = clip(c.Old)
	c.New = clip(c.New)
	return c
}

// clip returns a copy of the start of a text.
func clip[T ~string](text T) T {
	if len(text) <= textMax {
		return T(strings.Clone(string(text)))
	}
	return T(strings.ToValidUTF8(string(text[:textMax]), "") + "…")
}
