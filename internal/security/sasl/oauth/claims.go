package oauth

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"strings"
	"time"
)

// claims are the payload or the header of a JWT.
type claims map[string]any

// peek takes a JWT apart and checks nothing. What is not JSON is nil.
func peek(token string) (header, payload claims, signature string) {
	parts := strings.SplitN(token, ".", 3)
	if len(parts) < 3 {
		return nil, nil, ""
	}
	decode := func(part string) (c claims) {
		if text, err := base64.RawURLEncoding.DecodeString(part); err != nil || json.Unmarshal(text, &c) != nil {
			return nil
		}
		return c
	}
	return decode(parts[0]), decode(parts[1]), parts[2]
}

// time reads seconds since 1970 with their fraction. A missing claim is zero and ok.
func (c claims) time(name string) (t time.Time, ok bool) {
	seconds, ok := c[name].(float64)
	if !ok {
		return t, c[name] == nil
	}
	const secondsMax = math.MaxInt64 / int64(time.Second) // 2262: a time beyond has no UnixNano
	return time.UnixMilli(int64(math.Round(1000 * min(max(seconds, 0), float64(secondsMax))))), true
}

// list reads a string or a list of them. A missing claim is empty and ok.
func (c claims) list(name string) (list []string, ok bool) {
	items, ok := c[name].([]any)
	if !ok && c[name] != nil {
		items = []any{c[name]}
	}
	for _, item := range items {
		text, ok := item.(string)
		if !ok {
			return nil, false
		}
		list = append(list, text)
	}
	return list, true
}
