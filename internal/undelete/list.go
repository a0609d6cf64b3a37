package undelete

import (
	"reflect"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
)

// A list has the deleted topics of an image. It is never modified.
type list struct {
	configs map[string]string      // from which it was decoded
	topics  []*undeletestate.Topic // in the order of their deletion
	byName  map[string][]*undeletestate.Topic
}

// listOf returns the list of an image. Images share the map of the configs until one of those changes, so the last list is
// reused while the map is the same.
func (k *Keeper) listOf(img *metadata.Image) *list {
	configs, l := img.Configs(undeletestate.Resource), k.listed.Load()
	if l != nil && reflect.ValueOf(l.configs).UnsafePointer() == reflect.ValueOf(configs).UnsafePointer() {
		return l
	}
	l = &list{configs: configs, topics: undeletestate.Topics(img), byName: map[string][]*undeletestate.Topic{}}
	for _, t := range l.topics {
		l.byName[t.Name] = append(l.byName[t.Name], t)
	}
	k.listed.Store(l)
	return l
}
