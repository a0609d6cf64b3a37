package undelete

import (
	"reflect"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/undelete/state"
)

// A list has the deleted topics of an image. It is never modified.
type list struct {
	configs map[string]string // from which it was decoded
	topics  []*state.Topic    // in the order of their deletion
	byName  map[string][]*state.Topic
}

// listOf returns the list of an image. Images share the map of the configs until one of those changes, so the last list is
// reused while the map is the same.
func (k *Keeper) listOf(img *metadata.Image) *list {
	configs, l := img.Configs(state.Resource), k.listed.Load()
	if l != nil && reflect.ValueOf(l.configs).UnsafePointer() == reflect.ValueOf(configs).UnsafePointer() {
		return l
	}
	l = &list{configs: configs, topics: state.Topics(img), byName: map[string][]*state.Topic{}}
	for _, t := range l.topics {
		l.byName[t.Name] = append(l.byName[t.Name], t)
	}
	k.listed.Store(l)
	return l
}
