// Package profile stores the connection settings of clusters under names, for the gregor command.
//
// A directory holds one properties file per profile, NAME.properties, with the keys bootstrap.servers and command.config,
// and with client properties under the prefix "property.".
// The file "current" holds the name of the profile that applies when a command names none.
package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const (
	extension   = ".properties"
	currentFile = "current"
	brokersKey  = "bootstrap.servers"
	configKey   = "command.config"

	propertyPrefix = "property."
)

// A Profile says how to connect to one cluster.
type Profile struct {
	Name          string   `json:"name"`
	Brokers       []string `json:"brokers"`
	CommandConfig string   `json:"commandConfig,omitempty"` // path of a Kafka client properties file
	Current       bool     `json:"current"`

	Properties map[string]string `json:"properties,omitempty"` // override CommandConfig, and have no secrets
}

func pathOf(dir, name string) (string, error) {
	invalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	switch {
	case name == "" || strings.ContainsFunc(name, invalid):
		return "", fmt.Errorf("invalid profile name %q: want letters, digits, '.', '_' and '-'", name)
	case dir == "":
		return "", errors.New("there is no home directory to keep profiles in: set GREGOR_PROFILE_DIR")
	}
	return filepath.Join(dir, name+extension), nil
}

func load(dir, name string) (*Profile, error) {
	path, err := pathOf(dir, name)
	if err != nil {
		return nil, err
	}
	data, err := textfile.ReadProperties(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("profile %q does not exist; \"gregor profiles list\" shows those that do", name)
	} else if err != nil {
		return nil, err
	}
	p := &Profile{Name: name}
	for property, err := range config.ParseProperties(string(data)) {
		value := strings.TrimSpace(property.Value)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", path, err)
		case property.Key == brokersKey:
			p.Brokers = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
		case strings.HasPrefix(property.Key, propertyPrefix):
			if p.Properties == nil {
				p.Properties = map[string]string{}
			}
			p.Properties[strings.TrimPrefix(property.Key, propertyPrefix)] = value
		case property.Key != configKey && config.MayBeFragment(property):
			return nil, fmt.Errorf("%s:%d: unknown key: want %s, or %s with the path of a client properties file", path, property.Line, brokersKey, configKey)
		case property.Key != configKey:
			return nil, fmt.Errorf("%s: unknown key %s: want %s, or %s with the path of a client properties file", path, property.Key, brokersKey, configKey)
		case value == "" || filepath.IsAbs(value):
			p.CommandConfig = value
		default:
			p.CommandConfig = filepath.Join(dir, value)
		}
	}
	if len(p.Brokers) == 0 {
		return nil, fmt.Errorf("%s: %s is not set", path, brokersKey)
	}
	return p, nil
}

// current returns the name of the current profile, or "". A directory that the user may not read, as under sudo or in a
// container, has no current profile.
func current(dir string) string {
	if dir == "" {
		return ""
	}
	data, _ := textfile.ReadFile(filepath.Join(dir, currentFile))
	return strings.TrimSpace(string(data))
}

// Select returns the named profile, or the current one if name is empty. It returns nil if there is no current profile.
func Select(dir, name string) (*Profile, error) {
	if name == "" {
		if name = current(dir); name == "" {
			return nil, nil
		}
	}
	return load(dir, name)
}

// List returns the profiles, sorted by file name.
func List(dir string) (list []Profile, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	inUse := current(dir)
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry.Name(), extension); ok {
			p, invalid := load(dir, name)
			err = errors.Join(err, invalid)
			if p != nil {
				p.Current = name == inUse
				list = append(list, *p)
			}
		}
	}
	return list, err
}

// CheckUnused returns an error unless Save can store a new profile of that name.
func CheckUnused(dir, name string) error {
	path, err := pathOf(dir, name)
	if err != nil {
		return err
	}
	if _, err := os.Stat(path); err == nil {
		return fmt.Errorf("profile %q exists", name)
	}
	return nil
}

// Save stores a profile. It fails if one of that name exists, unless replace is set.
func Save(dir string, p Profile, replace bool) error {
	path, err := pathOf(dir, p.Name)
	if err != nil {
		return err
	}
	if err := CheckUnused(dir, p.Name); err != nil && !replace {
		return fmt.Errorf("%w; add --replace to overwrite it", err)
	}
	var text strings.Builder
	text.WriteString(brokersKey + "=" + properties.Escape(strings.Join(p.Brokers, ",")) + "\n")
	if p.CommandConfig != "" {
		if _, err := os.Stat(p.CommandConfig); err != nil {
			return fmt.Errorf("--command-config: %w", err)
		}
		absolute, err := filepath.Abs(p.CommandConfig)
		if err != nil {
			return err
		}
		text.WriteString(configKey + "=" + properties.Escape(absolute) + "\n")
	}
	for _, key := range slices.Sorted(maps.Keys(p.Properties)) {
		text.WriteString(propertyPrefix + key + "=" + properties.Escape(p.Properties[key]) + "\n")
	}
	return WriteFile(path, text.String())
}

// Use makes a profile the current one. With an empty name, no profile is current.
func Use(dir, name string) error {
	if name == "" {
		if current(dir) == "" {
			return nil
		}
		return os.Remove(filepath.Join(dir, currentFile))
	}
	if _, err := load(dir, name); err != nil {
		return err
	}
	return WriteFile(filepath.Join(dir, currentFile), name+"\n")
}

// ErrNotExist is the error of Remove for an unknown profile.
var ErrNotExist = errors.New("does not exist")

// Remove deletes a profile, but not the client properties file that it names.
func Remove(dir, name string) error {
	path, err := pathOf(dir, name)
	if err != nil {
		return err
	}
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("profile %q %w", name, ErrNotExist)
	} else if err != nil || current(dir) != name {
		return err
	}
	return Use(dir, "")
}

// WriteFile writes a file that only its owner can read. It renames a temporary one, so that no reader sees half of it.
func WriteFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".tmp-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
