package extension

import (
	"cmp"
	"slices"
)

// A Kind says where an extension appears.
type Kind int8

const (
	TaggedField  Kind = iota // in a request or response of one of Kafka's APIs
	PrivateAPI               // an API key that ApiVersions does not advertise
	StoredTag                // a tagged field of a record in an internal topic or in the metadata log
	Feature                  // in a node's registration; it is never finalized, so Kafka's controllers store and ignore it
	StoredConfig             // a config in the metadata log that no request can read or change
	RecordHeader             // of a record in an internal topic
	RecordType               // the number at the start of a key in a coordinator's topic; Kafka skips unknown ones
)

// An Entry describes one extension.
type Entry struct {
	Kind       Kind
	In         string // the API or record that carries it; for a PrivateAPI, its own name
	Number     int    // the tag, the API key or the record type
	Name       string // of a Feature, a StoredConfig or a RecordHeader
	Permission string // what a request needs; empty for the kinds that are not requests
	Codec      string // the encoding of the value
	Purpose    string
}

// The permissions that several entries share.
const (
	clusterAction   = "ClusterAction on the cluster"
	describeCluster = "Describe on the cluster"
	alterCluster    = "Alter on the cluster"
)

var entries []Entry

// declare adds entries to the table during package initialization. It has a result so that a declaration can call it.
func declare(list ...Entry) struct{} {
	entries = append(entries, list...)
	return struct{}{}
}

// All returns every extension, sorted by kind, carrier, number and name.
func All() []Entry {
	return slices.SortedFunc(slices.Values(entries), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.In, b.In), cmp.Compare(a.Number, b.Number), cmp.Compare(a.Name, b.Name))
	})
}

// Find returns the value of a tag among the unknown tagged fields of a message, such as &req.UnknownTags.
func Find(tags interface{ Each(func(uint32, []byte)) }, tag uint32) (value []byte, found bool) {
	tags.Each(func(t uint32, b []byte) {
		if t == tag {
			value, found = b, true
		}
	})
	return value, found
}
