package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// The browser remembers the formats and the columns of each topic in one cookie, so they outlast a session and need no
// state in the console. The cookie is a list of query strings, with the most recently changed topic first.
const (
	memorySeparator = "|"  // a query string has it only in escaped form
	memoryBytesMax  = 3000 // browsers accept 4,096 bytes for a cookie, and proxies little more for all of them
	memoryAge       = 365 * 24 * time.Hour
)

func rememberedParameters() []string { return []string{"key-format", "value-format", "columns"} }

func (r *request) memoryCookie(value string) *http.Cookie {
	cookie := r.cookie(value)
	cookie.Name, cookie.MaxAge = cookie.Name+"-topics", int(memoryAge/time.Second)
	return cookie
}

// usesMemory reports whether the request is for a page. The result of JSON, a download, a stream or a later page of a
// search depends only on its URL.
func (r *request) usesMemory() bool {
	return r.format == "" && r.route.path != "download" && r.param("cursor") == ""
}

// memory returns the entry of a topic, and those of the other topics.
func (r *request) memory(topic string) (own url.Values, others []string) {
	cookie, err := r.http.Cookie(r.memoryCookie("").Name)
	if err != nil {
		return nil, nil
	}
	for entry := range strings.SplitSeq(cookie.Value, memorySeparator) {
		switch values, err := url.ParseQuery(entry); {
		case err != nil || !values.Has("topic"):
		case values.Get("topic") == topic:
			own = values
		default:
			others = append(others, entry)
		}
	}
	return own, others
}

// recall adds the remembered parameters that the request lacks, so that the links of the page have them too. It ignores
// those that have become invalid, such as the format of a schema file that was removed.
func (r *request) recall(topic string) {
	if !r.usesMemory() {
		return
	}
	own, _ := r.memory(topic)
	for _, name := range rememberedParameters() {
		value := own.Get(name)
		valid := slices.Contains(r.catalog().Formats(), value)
		if name == "columns" {
			fields, _ := parseColumns(value)
			valid = len(fields) > 0
		}
		if valid && !r.query.Has(name) {
			r.query.Set(name, value)
			r.http.Form.Set(name, value)
		}
	}
}

// remember stores the parameters of a valid form if they have changed. The topics that no longer fit are forgotten.
func (r *request) remember(topic string) {
	entry := url.Values{}
	for _, name := range rememberedParameters() {
		if value := r.param(name); value != "" && value != "auto" {
			entry.Set(name, value)
		}
	}
	own, entries := r.memory(topic)
	own.Del("topic")
	if !r.usesMemory() || entry.Encode() == own.Encode() {
		return
	}
	if len(entry) > 0 {
		entry.Set("topic", topic)
		if text := entry.Encode(); len(text) <= memoryBytesMax {
			entries = slices.Insert(entries, 0, text)
		}
	}
	for len(strings.Join(entries, memorySeparator)) > memoryBytesMax {
		entries = entries[:len(entries)-1]
	}
	http.SetCookie(r.w, r.memoryCookie(strings.Join(entries, memorySeparator)))
}
