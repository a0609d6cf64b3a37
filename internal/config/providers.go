package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const (
	providersKey    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// A provider resolves a variable of the form ${name:path:key} or ${name:key}. (Kafka interface ConfigProvider; KIP-421,
// KIP-887, KIP-993.)
type provider func(path, key string) (readings, error)

// provide replaces variables in the operator's static settings. Values that clients send never reach it
// (CVE-2024-31141). As in Kafka, a variable of an unlisted provider stays plain text, and substituted values are not
// expanded again. Unlike in Kafka, a variable without a value is an error, because its literal text could otherwise
// become a password.
func (r *Report) provide() {
	providers := r.newProviders()
	if len(providers) == 0 {
		return
	}
	variable := regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)
	for i := range r.settings {
		s := &r.settings[i]
		var undecoded []string // the replacements, in order
		s.value = variable.ReplaceAllStringFunc(s.value, func(name string) string {
			found := r.resolve(s, variable.FindStringSubmatch(name), providers)
			undecoded = append(undecoded, found.undecoded)
			return found.value
		})
		s.undecoded = variable.ReplaceAllStringFunc(s.undecoded, func(name string) string {
			if len(undecoded) > 0 {
				name, undecoded = undecoded[0], undecoded[1:]
			}
			return name
		})
	}
}

// resolve returns the replacement of a variable. m holds the whole variable, its provider, its path and its key.
func (r *Report) resolve(s *setting, m []string, providers map[string]provider) readings {
	p, listed := providers[m[1]]
	if p == nil {
		s.invalid = s.invalid || listed // newProviders has reported the error
		return readings{m[0], m[0]}
	}
	found, err := p(m[2], m[3])
	if _, notText := errors.AsType[*textfile.LineError](err); notText && s.isTokenKey() {
		err = nil // the key is used as bytes, and stored tokens depend on them
	}
	if err != nil {
		s.invalid = true
		r.add(s.problem(SeverityError, fmt.Errorf("%s: %s: %w", s.name, m[0], err)))
	}
	s.provided = true
	return found
}

// newProviders returns the providers by name. A provider that cannot be created is nil.
func (r *Report) newProviders() map[string]provider {
	providers := map[string]provider{}
	for _, name := range SplitList(r.settings.value(providersKey)) {
		if name == "" {
			continue
		}
		var err error
		providers[name], err = r.newProvider(providersKey + "." + name)
		if wrong, ok := errors.AsType[*ValueError](err); ok {
			r.add(cmp.Or(r.settings.find(wrong.Key), r.settings.find(providersKey)).problem(SeverityError, err))
		}
	}
	return providers
}

func (r *Report) newProvider(prefix string) (provider, error) {
	paths := allowedPaths(SplitList(r.settings.value(prefix + ".param.allowed.paths")))
	switch class := r.settings.value(prefix + ".class"); trim(class) {
	case providerPackage + "FileConfigProvider":
		return paths.property, nil
	case providerPackage + "DirectoryConfigProvider":
		return paths.file, nil
	case providerPackage + "EnvVarConfigProvider":
		key, pattern := prefix+".param.allowlist.pattern", ".*"
		if s := r.settings.find(key); s != nil {
			pattern = s.value
		}
		allowed, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil {
			return nil, &ValueError{Key: key, Value: pattern, Want: "a regular expression"}
		}
		return environment(allowed), nil
	default:
		want := providerPackage + "FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider: gregor cannot load Java classes"
		return nil, &ValueError{Key: prefix + ".class", Value: class, Want: want}
	}
}

func environment(allowed *regexp.Regexp) provider {
	return func(path, key string) (readings, error) {
		value, ok := os.LookupEnv(key)
		switch {
		case path != "":
			return readings{}, errors.New("the environment provider does not accept a path")
		case !allowed.MatchString(key):
			return readings{}, errors.New("the variable is not in allowlist.pattern")
		case !ok:
			return readings{}, errors.New("the variable is not in the environment")
		}
		return readings{value, value}, nil
	}
}

// allowedPaths lists the files and directories that a provider may read. An empty list allows all.
type allowedPaths []string

// property returns one value of a properties file.
func (a allowedPaths) property(path, key string) (readings, error) {
	data, err := a.read(filepath.Clean(path))
	if err != nil {
		return readings{}, err
	}
	var file Report
	file.readFile(data, path)
	if file.Err() != nil {
		return readings{}, file.Err() // a syntax error quotes no value
	}
	if s := lastOfEach(file.settings).find(key); s != nil {
		return s.readings, nil
	}
	return readings{}, errors.New("not a properties file with that key")
}

// file returns the contents of one file in a directory. If they are not text, it returns them with a *textfile.LineError.
func (a allowedPaths) file(dir, name string) (readings, error) {
	if dir == "" || name != filepath.Base(name) {
		return readings{}, errors.New("want a directory and the name of a file in it")
	}
	data, err := a.read(filepath.Join(dir, name))
	if err != nil {
		return readings{}, err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		text = data
	}
	return readings{string(text), string(data)}, err
}

func (a allowedPaths) read(path string) ([]byte, error) {
	contains := func(allowed string) bool {
		below, err := filepath.Rel(allowed, path)
		return err == nil && filepath.IsLocal(below)
	}
	if len(a) > 0 && !slices.ContainsFunc(a, contains) {
		return nil, errors.New("the path is not in allowed.paths")
	}
	return textfile.ReadFileBytes(path)
}
