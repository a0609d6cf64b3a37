package envconfig

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// OmittedSecret ends the comment that stands for a secret setting in a printed configuration.
const OmittedSecret = " is left out, because it may be a secret\n"

// OmitsSecrets reports whether a file is a printed configuration that is incomplete without the variables. It does not
// read a pipe, whose contents the startup needs.
func OmitsSecrets(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	text, _ := textfile.ReadProperties(name) // the startup reports the error
	return strings.Contains(string(text), OmittedSecret)
}

// applyEdits applies the settings that were added to the file of Confluent's configure script, or changed in it. Kafka
// starts from that file, so scripts edit it, and the file takes precedence over the variables.
func (t *translation) applyEdits() {
	if !t.inImage {
		return
	}
	data, err := t.readFile(confluentConfigFile)
	if err == nil {
		data, err = textfile.DecodeProperties(data)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			t.fail(confluentConfigFile, "%v", err)
		}
		return
	}
	last := map[string]string{}
	for e, err := range config.ParseProperties(string(data)) {
		if err != nil {
			t.fail(confluentConfigFile, "%v", err)
			return
		}
		if config.MayBeFragment(e) {
			t.warn(confluentConfigFile, "line %d: unknown configuration key, ignored", e.Line)
			continue
		}
		last[e.Key] = strings.TrimSpace(e.Value)
	}
	for key, value := range last {
		if current, ok := t.lookup(key); !ok || current != value {
			t.set(key, value, confluentConfigFile)
		}
	}
}
