package config

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/vfs"
)

// Input is the static configuration of a node, before it is validated.
type Input struct {
	Text      io.Reader // server.properties in any form that package textfile reads, or nil
	Source    string    // the name of that file, for messages
	Overrides []string  // each key=value; they take precedence over Text
	Defaults  []string  // each key=value; they apply to keys that are not set
	FS        vfs.FS    // holds the log directories; nil stands for the operating system's

	// Variables take precedence over Text, and Overrides over them.
	Variables []Variable
	// VariableOf returns the name of the environment variable that sets a key. It is nil if variables are not read.
	VariableOf func(key string) string
}

// NodeDefaults returns the defaults of a node that differ from Kafka's, for Input.Defaults.
func NodeDefaults() []string {
	return []string{"log.dirs=" + DefaultDataDir, "listeners=PLAINTEXT://127.0.0.1:9092"}
}

// DefaultDataDir is the log directory of a node that has none configured.
const DefaultDataDir = "gregor-data"

// Load validates a configuration and returns all its problems. If they include errors, the Broker lacks the invalid
// values and must not be used to start a node. Load changes no file. It inspects a path only if its spelling is
// ambiguous, or if Kafka's keys for tiered storage are set.
func Load(in Input) (*Broker, *Report) {
	r := &Report{variableOf: in.VariableOf}
	b := &Broker{static: make(map[string]string)}
	if in.FS == nil {
		in.FS = vfs.OS
	}
	if readable := r.read(in); !readable {
		b.resolveTopics()
		return b, r
	}
	for i := range r.settings {
		s := &r.settings[i]
		if s.invalid {
			continue
		}
		r.resolveEncoding(s, in)
		if canon, ok := r.check(s); ok {
			b.static[s.name] = canon
			r.checkSpelling(s, in.FS)
		}
	}
	b.copyNodeID()
	r.loadTier(b, in.FS)
	b.resolveTopics()
	r.checkOptionalClasses(b)
	for _, err := range slices.Concat(b.combinationErrors(), b.staticErrors()) {
		r.AddError(err)
	}
	return b, r
}

// Warnings are messages for the operator about settings that probably do not have the intended effect.
type Warnings []string

// Parse is Load for callers that need only the warnings and the errors. An error gives the location, the key, its value
// and the allowed values.
func Parse(text io.Reader, source string, overrides []string) (*Broker, Warnings, error) {
	b, r := Load(Input{Text: text, Source: source, Overrides: overrides})
	return b, r.Summary(SeverityWarning), r.Err()
}

// LoadFile is Load with the contents of the file in.Source as in.Text. An empty in.Source stands for no file. If
// in.Text is set, it is used instead.
func LoadFile(in Input) (*Broker, *Report, error) {
	if in.Source != "" && in.Text == nil {
		data, err := textfile.ReadFileBytes(in.Source)
		if err != nil {
			return nil, nil, err
		}
		in.Text = bytes.NewReader(data)
	}
	b, r := Load(in)
	return b, r, nil
}

// check validates a setting and returns its canonical value. Unknown and removed keys keep their value unchanged.
func (r *Report) check(s *setting) (canon string, ok bool) {
	k, known := Lookup(ScopeBroker, s.name)
	switch {
	case strings.HasPrefix(s.name, providersKey+"."), !known && r.isPluginKey(s.name):
		return s.value, true
	case r.rejectTypo(s):
		return "", false
	case s.fragment:
		r.addFragment(s)
		return "", false
	case !known:
		r.addUnknown(s)
		return s.value, true
	case k.Name == oldTokenKey:
	case k.Old():
		r.addIgnored(s, k)
		return s.value, true
	}
	canon, err := k.canonical(s.value)
	if wrong, ok := errors.AsType[*ValueError](err); ok {
		wrong.Key = s.name
		if s.provided {
			wrong.Value = providedValue
		}
		s.invalid = true
		r.add(s.problem(SeverityError, withCause(s, err)))
		return "", false
	}
	if k.Ignored != nil && s.name != oldTokenKey {
		r.addIgnored(s, k)
	}
	return canon, true
}

// copyNodeID makes node.id and broker.id each the default of the other.
func (b *Broker) copyNodeID() {
	node, hasNode := b.static["node.id"]
	broker, hasBroker := b.static["broker.id"]
	switch {
	case hasNode && !hasBroker:
		b.static["broker.id"] = node
	case hasBroker && !hasNode && !strings.HasPrefix(broker, "-"):
		b.static["node.id"] = broker
	}
}

// WithNodeID returns a copy of b with the node ID that was read from the log directories. The ID is described as if it
// came from server.properties, where Kafka requires it.
func (b *Broker) WithNodeID(id int32) *Broker {
	next := *b
	next.static = maps.Clone(b.static)
	for _, name := range []string{"node.id", "broker.id"} {
		next.static[name] = strconv.Itoa(int(id))
	}
	return &next
}

// LogDirs is log.dirs, or log.dir.
func (b *Broker) LogDirs() []string {
	if dirs := b.List("log.dirs"); len(dirs) > 0 {
		return dirs
	}
	return b.List("log.dir")
}

const cordonedKey = "cordoned.log.dirs"

// CordonedDirs returns the entries of LogDirs that accept no new partitions (KIP-1066). The key may name a directory by
// a relative or an absolute path, or all directories by *.
func (b *Broker) CordonedDirs() []string {
	names := b.List(cordonedKey)
	return slices.DeleteFunc(slices.Clone(b.LogDirs()), func(dir string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return name == "*" || sameDir(name, dir) })
	})
}

// checkCordoned rejects unknown directories, except those that are already stored, because a cordon outlasts a retired disk.
func (b *Broker) checkCordoned(stored []string) error {
	dirs := b.LogDirs()
	for _, name := range b.List(cordonedKey) {
		known := name == "*" || slices.ContainsFunc(dirs, func(dir string) bool { return sameDir(name, dir) })
		if !known && !slices.Contains(stored, name) {
			return &ValueError{Key: cordonedKey, Value: name, Want: "directories from log.dirs (" + strings.Join(dirs, ", ") + "), or * for all"}
		}
	}
	return nil
}

// sameDir reports whether two paths are equal once they are made absolute.
func sameDir(a, b string) bool {
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && absA == absB
}

// MetadataLogDir returns the log directory that holds __cluster_metadata-0.
func (b *Broker) MetadataLogDir() string {
	if dir := b.String("metadata.log.dir"); dir != "" {
		return dir
	}
	return b.LogDirs()[0]
}
