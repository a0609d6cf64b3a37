package launch

import (
	"os"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// unreadVariables returns the names of the variables that Kafka's container images would turn into settings, unless the
// configuration has them already: an entry point may have copied them, or a config provider may refer to them.
func unreadVariables(o gregor.Options, environment []string) (names []string) {
	if o.Environment != nil {
		return nil
	}
	var written map[string]string
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		key, ok := envconfig.KeyOf(name, value)
		if !ok {
			continue
		}
		if written == nil {
			written = WrittenSettings(o)
		}
		read := written[key] == strings.TrimSpace(value)
		for _, text := range written {
			read = read || strings.Contains(text, ":"+name+"}")
		}
		if !read {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// WrittenSettings returns the settings of the process's defaults, the configuration file, the variables and o.Set, as they
// are written. It leaves it to the startup to report problems, and does not read a pipe, whose contents the startup
// needs.
func WrittenSettings(o gregor.Options) map[string]string {
	settings := map[string]string{}
	add := func(list []string) {
		for _, setting := range list {
			key, value, _ := strings.Cut(setting, "=")
			settings[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	if o.Process != nil {
		add(o.Process.Defaults)
	}
	if info, err := os.Stat(o.ConfigFile); err == nil && info.Mode().IsRegular() {
		text, _ := textfile.ReadProperties(o.ConfigFile)
		for e, err := range properties.ParseText(string(text)) {
			if err == nil {
				settings[e.Key] = strings.TrimSpace(e.Value)
			}
		}
	}
	for _, variable := range o.Environment {
		name, value, _ := strings.Cut(variable, "=")
		if key, ok := envconfig.KeyOf(name, value); ok {
			settings[key] = strings.TrimSpace(value)
		}
	}
	add(o.Set)
	return settings
}
