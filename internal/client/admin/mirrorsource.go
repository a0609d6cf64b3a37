package admin

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A MirrorSource is a client properties file in the form in which brokers may store it.
type MirrorSource struct {
	Properties map[string]string // for mirroring.Definition; no value is a secret
	Bootstrap  []string          // bootstrap.servers, if the file has it

	Secrets []string // the keys whose values were replaced by references to the file
	Files   []string // the absolute paths of the files that every broker needs
}

var providerReference = lazy.Regexp(`\$\{(env|file|dir|directory):[^}]*\}`)

// ReadMirrorSource reads the client properties file for the source of a mirror. It keeps the keys that apply to a mirror, replaces
// each secret by a reference to the file, and makes the paths of stores absolute. As in Kafka, a relative path starts at the working
// directory.
func ReadMirrorSource(file string) (*MirrorSource, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	data, err := textfile.ReadProperties(path)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for p, err := range config.ParseProperties(string(data)) {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all[p.Key] = strings.TrimSpace(p.Value)
	}
	s := &MirrorSource{
		Properties: map[string]string{},
		Bootstrap:  strings.FieldsFunc(all["bootstrap.servers"], func(r rune) bool { return r == ',' || r == ' ' }),
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		value := all[key]
		switch {
		case !mirroring.Applies(key), value == "" && config.IsSecretKey(key):
			continue
		case value == "" || mirroring.IsReference(value):
		case providerReference().MatchString(value):
			return nil, fmt.Errorf("%s: %s has a reference that a mirror cannot resolve: the whole value must be ${file:PATH:KEY} or ${directory:DIR:FILE}", file, key)
		case config.IsSecret(key, value):
			value = "${file:" + path + ":" + key + "}"
			if !mirroring.IsReference(value) {
				return nil, fmt.Errorf("%s has the secret %s, but its path cannot be part of a reference: move the file to a path without braces", path, key)
			}
			s.Secrets, s.Files = append(s.Secrets, key), append(s.Files, path)
		case strings.HasSuffix(key, "store.location"):
			if value, err = filepath.Abs(value); err != nil {
				return nil, err
			}
			s.Files = append(s.Files, value)
		}
		s.Properties[key] = value
	}
	slices.Sort(s.Files)
	s.Files = slices.Compact(s.Files)
	return s, nil
}
