package audit

import (
	"encoding/json"
	"iter"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Filter selects changes. An empty field selects all.
type Filter struct {
	Topic string             `json:"topic,omitempty"`
	Group string             `json:"group,omitempty"`
	User  security.Principal `json:"user,omitempty"` // has made the change, or is concerned by it
}

// An Event is a change with its time and author.
type Event struct {
	Time time.Time `json:"time"`
	Author
	Change
}

// A History is the response to a Filter.
type History struct {
	Since  time.Time `json:"since,omitzero"` // of the oldest change that is kept, even if it is not selected
	Events []Event   `json:"changes"`        // oldest first

	// These say why Events may be incomplete.
	Denied     bool `json:"denied,omitempty"`     // the caller may not see some changes
	Omitted    int  `json:"omitted,omitempty"`    // see Entry.Omitted
	Unreadable int  `json:"unreadable,omitempty"` // entries that cannot be decoded
	Stale      bool `json:"stale,omitempty"`      // the broker could not confirm that it has the latest metadata
}

// Select returns the changes in stored entries that match f and are visible. Denied does not depend on f, or else it
// would tell whether a hidden topic exists.
func Select(stored iter.Seq[string], f Filter, visible func(*Change) bool) History {
	h := History{Events: []Event{}}
	for text := range stored {
		var e Entry
		if json.Unmarshal([]byte(text), &e) != nil {
			h.Unreadable++
			continue
		}
		if h.Since.IsZero() {
			h.Since = e.Time
		}
		h.Omitted += e.Omitted
		for _, c := range e.Changes {
			switch {
			case !visible(&c):
				h.Denied = true
			case f.matches(e.Author, &c):
				h.Events = append(h.Events, Event{e.Time, e.Author, c})
			}
		}
	}
	return h
}

func (f *Filter) matches(by Author, c *Change) bool {
	ofUser := f.User == "" || f.User == by.Principal || f.User == c.User
	return ofUser && covers(c.Topic, f.Topic) && covers(c.Group, f.Group)
}

// covers reports whether the topic or group of a change includes the wanted one.
func covers(changed, wanted string) bool {
	prefix, isPattern := strings.CutSuffix(changed, "*")
	includes := isPattern && strings.HasPrefix(wanted, prefix)
	return wanted == "" || changed == wanted || includes
}

// Name returns the author's principal without the usual type.
func (a Author) Name() string { return strings.TrimPrefix(string(a.Principal), "User:") }

// Host returns the author's address, or "" if it is unknown.
func (a Author) Host() string {
	if !a.Address.IsValid() {
		return ""
	}
	return a.Address.String()
}

// Outcome returns the action, and says if it is unconfirmed.
func (c *Change) Outcome() string {
	if c.Unconfirmed {
		return c.Action + " (unconfirmed)"
	}
	return c.Action
}

// Subject names what a change concerns, such as "topic orders, retention.ms".
func (c *Change) Subject() string {
	var parts []string
	add := func(label, name string) {
		if name != "" {
			parts = append(parts, label+name)
		}
	}
	add("user ", strings.TrimPrefix(string(c.User), "User:"))
	add("group ", c.Group)
	add("topic ", c.Topic)
	add("subject ", c.Schema)
	add("", c.Item)
	return strings.Join(parts, ", ")
}
