package metadata

import (
	"encoding/json"
	"strings"
)

// A Table holds state of gregor's own as JSON, in the configs of an invented broker whose keys have one prefix. Kafka and earlier
// releases keep such configs. Brokers check each changed entry with Unreadable, and report and hold what depends on it.
type Table[T any] struct {
	Resource ConfigResource
	Prefix   string
}

// Get returns the entry with a key, which includes the prefix, or nil. An unreadable entry still exists, so it is not nil.
func (t Table[T]) Get(img *Image, key string) *T {
	text := img.Configs(t.Resource)[key]
	if text == "" {
		return nil
	}
	v := new(T)
	_ = json.Unmarshal([]byte(text), v) // see Unreadable
	return v
}

// Unreadable returns the keys of the entries in after that cannot be decoded. It skips those that are equal in before, which may be nil.
func (t Table[T]) Unreadable(before, after *Image) (keys []string) {
	var checked map[string]string
	if before != nil {
		checked = before.Configs(t.Resource)
	}
	for key, text := range after.Configs(t.Resource) {
		if strings.HasPrefix(key, t.Prefix) && text != checked[key] && json.Unmarshal([]byte(text), new(T)) != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// AnyTable is a Table of any type.
type AnyTable interface {
	Unreadable(before, after *Image) []string
}
