package s3

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A profile holds the settings of one section of the AWS tools' shared files.
type profile map[string]string

// profiles are indexed by name.
type profiles map[string]profile

// readProfiles reads the configuration file and then the credentials file, whose settings take precedence. It skips unreadable
// files and malformed lines, which minio-go reports when it reads the keys of a profile.
func readProfiles() profiles {
	read := func(variable, name string) string {
		path := os.Getenv(variable)
		if home, err := os.UserHomeDir(); path == "" && err == nil {
			path = filepath.Join(home, ".aws", name)
		}
		data, _ := os.ReadFile(path)
		text, err := textfile.DecodeASCII(data)
		if err != nil {
			return string(data) // a stray byte must not hide a role
		}
		return string(text)
	}
	all := profiles{}
	all.parse(read("AWS_CONFIG_FILE", "config"), "profile ")
	all.parse(read("AWS_SHARED_CREDENTIALS_FILE", "credentials"), "")
	return all
}

// parse adds the section "default", and the sections whose names start with prefix.
func (all profiles) parse(text, prefix string) {
	current := profile{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(withoutComment(line))
		if section, ok := strings.CutPrefix(line, "["); ok {
			section, _, _ = strings.Cut(section, "]")
			current = all.section(strings.TrimSpace(section), prefix)
		} else if i := strings.IndexAny(line, "=:"); i > 0 {
			current[strings.ToLower(strings.TrimSpace(line[:i]))] = unquote(strings.TrimSpace(line[i+1:]))
		}
	}
}

// section returns the profile that a section adds to. For any other section, it returns a profile that is not stored.
func (all profiles) section(section, prefix string) profile {
	name, ok := strings.CutPrefix(section, prefix)
	if !ok && name != "default" {
		return profile{}
	}
	name = strings.TrimSpace(name)
	if all[name] == nil {
		all[name] = profile{}
	}
	return all[name]
}

// withoutComment removes a comment, which starts the line or follows white space.
func withoutComment(line string) string {
	for i, c := range line {
		if (c == '#' || c == ';') && (i == 0 || line[i-1] == ' ' || line[i-1] == '\t') {
			return line[:i]
		}
	}
	return line
}

// unquote removes one pair of quotes that surrounds a whole value.
func unquote(value string) string {
	for _, quote := range []string{`"`, "'"} {
		if strings.Count(value, quote) == 2 && strings.HasPrefix(value, quote) && strings.HasSuffix(value, quote) {
			return value[1 : len(value)-1]
		}
	}
	return value
}
